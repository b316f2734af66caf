#!/usr/bin/env bash
# bed: a domain keeps its route and its certificate between services and balancers, and beside a name that fails
# needs: root ip nsenter cgroup2 curl openssl python3 bare
# tier: all
#
# Calls the balancer's script as the receiver does, to reach each order of steps, also with the script of 30900c1.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"

machines ca box
start_authority
# The authority's machine is the second balancer too.
for name in box ca; do trust_authority $name && install_on $name ca-certificates dehydrated haproxy openssl socat; done
openssl genrsa -out "$B/account.pem" 2>/dev/null
at box tee /etc/applications.cfg >/dev/null <<'END'
frontend applications
  mode http
  timeout client 1m
  bind :8001-8003
  http-request return content-type text/plain lf-string %[dst_port]
frontend busy-authority
  mode http
  timeout client 1m
  bind :8004
  http-request return status 503 hdr retry-after 1 content-type application/problem+json string '{"detail": "Busy"}'
END
at box systemd-run --quiet haproxy -f /etc/applications.cfg

# --- steps

released_balancer >"$B/released"
(cd "$REPOSITORY/src/compose/web" &&
  sed -n '/let parts/,/];/s/.*"\(.*\)".*/\1/p' mod.rs | xargs cat ../../shell_library/{prelude,ports}.sh) >"$B/current"
machine=box script=current
step() { # EXIT ACTION KEY [VARIABLE=VALUE]
  local code=0
  at "$machine" env "${@:4}" sh "/srv/$3/balancer" "$2" "$3" >"$OUT" 2>&1 || code=$?
  [ $code = "$1" ] || fail "$2 $3 exited with $code, not $1"
}
add() { # KEY DOMAINS PORT [EXIT]
  local files=$B/routes/$1
  mkdir -p "$files" && cp "$B/account.pem" "$files" && cp "$B/$script" "$files/balancer" && : >"$files/backend"
  echo "domains='$2' tls=acme acme=$ACME email=ops@shop.example" >"$files/route"
  if [ "$3" ]; then echo "box $(address box) $3 check"; fi >"$files/servers"
  tar -cC "$B/routes" "$1" | at "$machine" tar -xC /srv
  step "${4:-0}" add "$1"
}
order() { step "$1" certificate "$2" GRID_ORDER=order; }
fetch() {
  curl --noproxy '*' -sS --max-time 30 --cacert "$B/root.pem" --connect-to "::$(address "$machine"):" "https://$1"
}
serial() {
  openssl s_client -connect "$(address "$machine"):443" -servername "$1" </dev/null 2>/dev/null |
    openssl x509 -noout -serial
}
orders() { at ca journalctl --sync && at ca journalctl --unit pebble | grep -c 'Added order'; }
override() { at box sh -c "cat >/usr/local/bin/$1 && chmod +x /usr/local/bin/$1"; }
renew() { # OFFSET OF THE CLOCK
  override date <<END
#!/bin/sh
[ "\$*" != +%s ] || set -- -d "$1" +%s
exec /usr/bin/date "\$@"
END
  at box env PATH=/usr/local/bin:/usr/bin sh /var/lib/grid-balancer/balancer renew >"$OUT" 2>&1 || :
  at box rm /usr/local/bin/date
}

for domain in shop www; do point $domain.example box; done
script=released add shop.old "shop.example www.example" 8001
order 0 shop.old
issued=$(serial shop.example) count=$(orders)
python3 "$BEDS/support/web_load.py" "$(address box)" shop.example "$B/root.pem" "$B/stop" >"$B/requests" &
load=$!

add shop.new shop.example ""
expect 8001 fetch shop.example
add shop.new shop.example 8002
expect 8002 fetch shop.example
add shop.old "shop.example www.example" 8003
expect 8002 fetch shop.example
expect 8003 fetch www.example
for key in shop.old shop.new; do order 0 $key; done
add other.app shop.example 8001 1
says "of the mesh shop on this machine"
add shop.new shop.example ""
expect 8003 fetch shop.example
add shop.new shop.example 8002
step 0 remove shop.new
expect 8003 fetch shop.example
add shop.new "www.example shop.example" 8002
add shop.new www.example 8002
expect 8003 fetch shop.example
add shop.new "www.example shop.example" 8002
step 0 remove shop.old
expect 8002 fetch shop.example
seen "the latest claim with a server answers, and another mesh is refused"

point other.example box
script=released add other.app other.example 8001
step 0 certificate shop.new
says "an earlier balancer"
order 0 shop.new
silent warning
expect "$count" orders
order 0 other.app
renew now
expect 8001 fetch other.example
step 0 certificate other.app
step 0 remove other.app
add shop.new shop.example 8002
add shop.blog www.example 8001
order 0 shop.blog
step 0 remove shop.blog
add shop.new "shop.example www.example" 8002
for domain in shop www; do expect "$issued" serial $domain.example; done
expect $((count + 1)) orders
seen "the certificate of 30900c1 followed its domains without an order, while both scripts took turns"

add shop.new "absent.example shop.example blocked.example new.example www.example" 8002
point new.example box
point www.example ca
order 1 shop.new
says "failed to order a certificate for absent.example"
matches "failed to order a certificate for blocked.example.*policy"
says "warning failed to renew the certificate for www.example"
expect 8002 fetch new.example
expect "$issued" serial www.example
partial=$(serial shop.example)
add shop.new "absent.example shop.example www.example" 8002
point www.example box
for _ in 2 3 4; do order 1 shop.new; done
count=$(orders)
order 1 shop.new
says "the next attempt waits until"
renew "3 hours"
expect "$count" orders
renew "5 hours"
expect $((count + 1)) orders
expect "$partial" serial shop.example
point www.example ca
renew "5 days"
says "failed to renew the certificate for www.example"
[ "$(serial shop.example)" != "$partial" ] || fail "the certificate was not renewed"
expect "$issued" serial www.example
expect 8002 fetch www.example
seen "failing names are reported, back off and keep their certificates, while the others get and renew theirs"

# The authority gets a nonce that it has not issued, in the middle of the order.
# dehydrated 0.7.2 would repeat that request, whereas Debian 12's leaves it to the balancer.
at box sed -i s/error:badNonce/error:never/ /usr/bin/dehydrated
at box rm -f /tmp/nonces
override curl <<'END'
#!/bin/sh
/usr/bin/curl "$@" || exit
case $* in *nonce*-I) echo >>/tmp/nonces ;; *) exit 0 ;; esac
while [ "$1" != -o ]; do shift; done
[ "$(wc -l </tmp/nonces)" != 3 ] || sed -i 's/^replay-nonce: /&AAAA/I' "$2"
END
for domain in absent www; do point $domain.example box; done
count=$(orders)
renew "7 days"
at box rm /usr/local/bin/curl
expect $((count + 2)) orders
expect 8002 fetch absent.example
step 0 certificate shop.new
silent warning
seen "the names recovered, although the authority rejected a nonce"

# The first request of each of these kinds gets 503.
override curl <<'END'
#!/bin/sh
for argument; do
  shift
  case $argument in
  */dir | */order-plz | */finalize-order/*)
    kind=$(echo "$argument" | cut -d/ -f4)
    ! mkdir "/tmp/busy/$kind" 2>/dev/null || argument=http://127.0.0.1:8004/
    ;;
  esac
  set -- "$@" "$argument"
done
exec /usr/bin/curl "$@"
END
at box mkdir /tmp/busy
point busy.example box
add shop.busy busy.example 8001
step 0 certificate shop.busy GRID_ORDER=order PATH=/usr/local/bin:/usr/sbin:/usr/bin
expect $'dir\nfinalize-order\norder-plz' at box ls /tmp/busy
expect 8001 fetch busy.example
at box rm /usr/local/bin/curl
step 0 remove shop.busy
seen "an order outlasted the answers of a busy authority"

# Each download of a certificate gets 503.
override curl <<'END'
#!/bin/sh
for argument; do
  shift
  case $argument in */certZ/*) echo >>/tmp/downloads && argument=http://127.0.0.1:8004/ ;; esac
  set -- "$@" "$argument"
done
exec /usr/bin/curl "$@"
END
point unfetched.example box
add shop.unfetched unfetched.example 8001
step 1 certificate shop.unfetched GRID_ORDER=order PATH=/usr/local/bin:/usr/sbin:/usr/bin
expect 2 at box grep -c "" /tmp/downloads
at box rm /usr/local/bin/curl
step 0 remove shop.unfetched
seen "an order was repeated only once after its certificate had been issued"

machine=ca add shop.new shop.example 8002
machine=ca order 0 shop.new
machine=ca expect 8002 fetch shop.example
point shop.example ca
issued=$(serial shop.example)
renew "5 days"
[ "$(serial shop.example)" != "$issued" ] || fail "the old balancer did not renew"
step 0 certificate shop.new
seen "a new balancer has its certificate before DNS moves, and the old one renews afterwards"

touch "$B/stop"
wait $load
! grep FAILED "$B/requests" >"$OUT" || fail "requests failed"
seen "none of $(wc -l <"$B/requests") requests failed"

issued=$(serial shop.example)
step 0 remove shop.new
at box test ! -e /var/lib/grid-balancer
add shop.last shop.example 8001
order 0 shop.last
expect "$issued" serial shop.example
seen "the certificate outlasts the removal of the machine's only route"
