#!/usr/bin/env bash
# bed: one push gives a bare machine an application with PostgreSQL and HTTPS, and no later change fails a request
# needs: root ip nsenter cgroup2 curl openssl python3 bare
# tier: all
# slow
# all: several settings faults
#
# The application takes 10 s to start, also without overlap. `several` has the same on three machines with two
# balancers. `settings` has the other keys and the conflicts, and `faults` killed controllers and reboots.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"

is_variant() { [[ " $* " == *" ${BED_VARIANT:-default} "* ]]; }
if is_variant several; then balancers=(box edge) servers=(web1 web2 web3); else balancers=(box) servers=(box); fi
if is_variant default several; then start_seconds=10; else start_seconds=3; fi
quoted() { printf '"%s",' "$@"; }

declare_site() { # KEYS OF `web`
  {
    printf 'defaults = { user = "root", firewall = false }\n[mesh]\nname = "shop"\n[nodes]\n'
    for name in "${MACHINES[@]:1}"; do echo "$name = { address = \"$(address "$name")\" }"; done
    cat <<END
[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql" }
[services.app]
nodes = [$(quoted "${servers[@]}")]
consumes = ["db"]
packages = ["postgresql-client"]
user = "app"
files = [{ path = ".", source = "app/" }]
run.web = ["perl", "server.pl"]
check = { http = "/health" }
limits = { check = "$((start_seconds + 12))s" }
web = { domains = ["shop.example"], on = [$(quoted "${balancers[@]}")], $1 }
END
  } >"$MESH/mesh.toml"
}
release() { echo "$1 $start_seconds ${2:-works}" >"$MESH/app/version"; }
fetch() { # DOMAIN PATH CURL_OPTION...
  curl --noproxy '*' -sS --max-time 90 --cacert "$B/root.pem" --connect-to "::$(address box):" "${@:3}" "https://$1$2"
}
serves() { [ "$(fetch "${2:-shop.example}" / 2>&1)" = "$1" ]; }
worker() { at box sh -c 'echo "show info" | socat - /run/grid-balancer/admin.sock | grep ^Pid'; }
instances() { at "${servers[0]}" systemctl list-units --plain --no-legend --state active 'grid*.shop.app.*' | cut -d' ' -f1 | xargs; }
start_load() {
  for name in "${balancers[@]}"; do python3 "$BEDS/support/web_load.py" "$(address "$name")" shop.example "$B/root.pem" "$B/stop" >>"$B/requests" & done
  within 30 test -s "$B/requests"
}
survived() { # WHAT VERSION [LONGEST]
  local longest
  serves "$2" || fail "$1, but the site answers $(fetch shop.example / 2>&1)"
  ! grep FAILED "$B/requests" >"$OUT" || fail "$1, but requests failed"
  longest=$(sort -n "$B/requests" | tail -n 1 | cut -d' ' -f1)
  # A request that had waited for a start would have taken this long.
  [ "${longest%.*}" -lt "${3:-$start_seconds}" ] || fail "$1, but a request took $longest s"
  seen "$1: $(wc -l <"$B/requests") requests, the longest $longest s"
  : >"$B/requests"
}
push_in_background() {
  "$GRID" --mesh "$MESH" push --behind --wait >"$B/background" 2>&1 </dev/null &
  controller=$!
}
# With overlap, each machine drains its main instance itself.
is_main_drained() {
  local machine stat=""
  for machine in box "${servers[0]}"; do stat+=$(at "$machine" sh -c 'echo "show stat" | socat - /run/grid-balancer/admin.sock' 2>/dev/null)$'\n'; done
  grep -q '^shop.app.*,DRAIN,' <<<"$stat"
}

mapfile -t names < <(printf '%s\n' "${balancers[@]}" "${servers[@]}" | sort -u)
machines ca "${names[@]}"
start_authority
for name in "${balancers[@]}"; do trust_authority "$name"; done
point shop.example "${balancers[-1]}"
grid 0 init "$B/fresh"
mkdir -p "$MESH/app" "$MESH/env"
cat >"$MESH/app/server.pl" <<'END'
# Starts slowly, and drops its open requests when it stops.
use IO::Socket;
my ($version, $seconds, $state) = split " ", `cat version`;
sleep $seconds;
$SIG{CHLD} = "IGNORE";
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  next if fork;
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  read $client, my $body, $1 if $head =~ /content-length: (\d+)/i;
  if ($head =~ /upgrade: websocket/i) { print $client "HTTP/1.1 101 -\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\nupgraded"; exit }
  my $works = $state eq "works" && ($head !~ /^GET .health/ || $head =~ /host: \S*shop.example/i && `psql -Atc "SELECT 1" "\$DATABASE_URL"` == 1);
  select undef, undef, undef, 0.05;
  my $text = $head =~ /^GET .headers/ ? $head : "$version\n";
  print $client "HTTP/1.1 ", $works ? 200 : 500, " -\r\ncontent-length: ", length $text, "\r\n\r\n$text";
  exit;
}
END
acme="email = \"ops@shop.example\", acme = \"$ACME\""
printf '[mesh]\nname = "staging"\n[services.db]\nnode = "box"\n[services.app]\nconsumes.db.database = "staging"\nweb.domains = ["staging.shop.example"]\n' >"$MESH/env/staging.toml"
release v1
declare_site "$acme, overlap = true"
is_variant several || [ "$(wc -l <"$MESH/mesh.toml")" -le 20 ] || fail "the declaration has more than 20 lines"
grid 0 push --all
start_load
survived "deployed with a valid certificate" v1

if is_variant default several; then
  expect v1 fetch shop.example "/cart?token=private" -H "Host: shop.example." -H "Cookie: a=$(printf %016384d 0)"
  at box journalctl --sync
  grid 0 logs app-web --since 10m
  says "GET shop.example /cart 200"
  silent token=
  process=$(worker) issued=$(served_serial)
  release v2
  grid 0 push --behind
  survived "deployed a version" v2
  release v3 broken
  grid 4 push --behind
  says "answered with status 500"
  release v2
  grid 0 rotate db/app
  grid 0 push --all
  survived "refused a broken version, and rotated" v2
  expect grid.shop.app.web.service instances
  expect "$issued" served_serial
  renews_when_due
  expect "$process" worker
  grid 0 status --probe --exit-code
  says "app-web: certificate expires"
  survived "renewed at a third of the lifetime, without a reload" v2

  grid 4 --env staging push --all
  says "failed to order a certificate for staging.shop.example"
  grid 6 --env staging status --probe --exit-code
  point staging.shop.example box
  for name in "${balancers[@]}"; do at "$name" systemctl start grid-balancer-renew; done
  serves v2 staging.shop.example || fail "staging does not answer"
  survived "added staging, whose failed order the timer repeated" v2
fi

if is_variant default several; then
  grid 0 rollback app
  survived "rolled back" v1
  grid 0 rollback app --end
  for overlap in true false; do
    declare_site "$acme, overlap = $overlap"
    release "overlap-$overlap"
    push_in_background
    within 120 is_main_drained
    # A new route reloads the balancer.
    sed -i "/^web.haproxy/d; \$a web.haproxy = [\"http-response set-header x-overlap $overlap\"]" "$MESH/env/staging.toml"
    mkdir -p "$B/staging" && cp -a "$MESH"/{app,env,mesh.toml} "$B/staging" && ln -sfn "$MESH/.grid" "$B/staging/.grid"
    sed -i 's/overlap = false/overlap = true/' "$B/staging/mesh.toml" && echo "v2 $start_seconds works" >"$B/staging/app/version"
    MESH=$B/staging grid 0 --env staging push --behind
    wait $controller || fail "the push failed: $(cat "$B/background")"
    survived "pushed staging during production's switch, with overlap = $overlap" "overlap-$overlap" "$([ $overlap = true ] && echo 10 || echo 60)"
  done
  release v5 broken
  grid 4 push --behind
  release v6
  grid 0 push --behind
  grid 0 rotate db/app
  grid 0 push --behind
  survived "without overlap, rolled back a broken version, deployed and rotated" v6 60
fi

if is_variant several; then
  process=$(worker)
  grid 0 hold web1 "new disk" --drain
  at web1 systemctl stop grid.shop.app.web
  grid 0 push --behind
  grid 4 unhold web1
  at web1 systemctl start grid.shop.app.web
  sleep $start_seconds
  grid 0 push --behind
  grid 0 status --probe --exit-code
  for list in "web1 web2" "web1 web2 web3"; do
    read -ra servers <<<"$list"
    declare_site "$acme"
    grid 0 push --behind
  done
  expect "$process" worker
  survived "drained a machine for maintenance, retired one and added it, without a reload" v6
fi

if is_variant settings; then
  expect "2 200" fetch shop.example / -o /dev/null -w '%{http_version} %{http_code}'
  expect "308 https://shop.example/a?b" get box '/a?b' -H 'Host: shop.example' -w '%{http_code} %{redirect_url}'
  expect 404 fetch shop.example / -H 'Host: other.example' -o /dev/null -w '%{http_code}'
  fetch shop.example /headers -H 'X-Forwarded-For: forged' -H 'X-Forwarded-Proto: forged' -H 'Forwarded: forged' -H 'X_Forwarded_Host: forged' \
    -H 'X-Grid-Backend: forged' >"$OUT"
  silent forged
  says "x-forwarded-for: $BM_NET.1"
  says "x-forwarded-proto: https"
  fetch shop.example / --http1.1 -i -H 'Connection: upgrade' -H 'Upgrade: websocket' -H 'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==' >"$OUT" 2>&1 || :
  says upgraded
  seen "HTTP/2, WebSockets, the redirect, 404 and headers that cannot be forged"

  declare_site "$acme, overlap = true, haproxy = [\"no-such-directive\"]"
  grid 4 push box
  says "no-such-directive"
  declare_site "$acme, overlap = true, port = 5432"
  grid 4 push box
  says "port 5432 is in use by postgres"
  declare_site "$acme, overlap = true"
  sed -i 's/"staging.shop.example"/"shop.example"/' "$MESH/env/staging.toml"
  grid 4 --env staging push box
  says "shop.example belongs to the service app of the mesh shop"
  survived "refused an invalid directive, a port in use and another mesh's domain" v1

  sed -i 's/"shop.example"/"staging.shop.example"/' "$MESH/env/staging.toml"
  declare_site "https = false, proxies = [\"$BM_NET.1\"]"
  grid 0 --env staging push box
  get box /headers -H 'Host: staging.shop.example' -H 'X-Forwarded-Proto: https' >"$OUT"
  says "x-forwarded-proto: https"
  process=$(worker)
  for subject in shop.example other.example shop.example; do
    openssl req -x509 -newkey rsa:2048 -nodes -subj "/CN=$subject" -addext "subjectAltName=DNS:$subject" -keyout "$B/key.pem" -out "$B/own.pem" 2>/dev/null
    touch "$B/stop"
    declare_site 'certificate = "chain", key = "key", overlap = true'
    printf '[secrets]\nchain = { command = ["cat", "%s"] }\nkey = { command = ["cat", "%s"] }\n' "$B/own.pem" "$B/key.pem" >>"$MESH/mesh.toml"
    grid 0 diff
    silent "PRIVATE KEY"
    if [ "$subject" = other.example ]; then grid 4 push box && says "does not cover shop.example" && process=$(worker) && continue; fi
    grid 0 push box
    expect v1 fetch shop.example / --cacert "$B/own.pem"
  done
  expect "$process" worker
  seen "plain HTTP behind a proxy, and declared certificates, which change without a reload"

  at box systemctl stop grid-balancer
  grid 6 status --probe --exit-code
  # shellcheck disable=SC2016
  at box systemd-run --quiet --unit other perl -MIO::Socket -e 'my $s = IO::Socket::INET->new(LocalPort => 80, Listen => 1, ReuseAddr => 1); sleep'
  grid 4 push box
  says "port 80 is in use by perl"
  at box systemctl stop other
  grid 0 push box
  sed -i '/^\[services.app\]/,/^web = /d' "$MESH/mesh.toml"
  grid 0 push box
  expect v1 get box / -H 'Host: staging.shop.example'
  echo 'name = "staging"' | sed '1i [mesh]' >"$MESH/env/staging.toml"
  grid 0 --env staging push box
  expect "" at box sh -c 'ls -d /var/lib/grid-balancer /etc/systemd/system/grid-balancer* 2>/dev/null'
  seen "a push repairs a stopped balancer, and the last mesh to leave removes it"
fi

if is_variant faults; then
  touch "$B/stop"
  is_starting() { [[ $(instances) == *overlap* ]]; }
  is_switched() { at box grep -qs "^$version " /var/lib/grid/shop/current/services/app/version; }
  is_returning() { is_switched && ! is_main_drained; }
  answers() { fetch shop.example / --fail >/dev/null 2>&1; }
  has_settled() { is grid.shop.app.web.service instances && ! is_main_drained && answers; }
  for overlap in true false; do
    declare_site "$acme, overlap = $overlap"
    grid 0 push --all
    for fault in kill reboot; do
      for phase in is_starting is_main_drained is_switched is_returning; do
        [ $overlap = true ] || [[ $phase == is_main_drained || $phase == is_switched ]] || continue
        version=$overlap-$fault-$phase
        release "$version"
        push_in_background
        within 120 $phase
        if [ $fault = kill ]; then kill -9 $controller 2>/dev/null || :; else bare reboot box; fi
        wait $controller 2>/dev/null || :
        [ $fault = reboot ] || answers || fail "a request failed after $version"
        within 120 has_settled
        grid 0 push --behind
        serves "$version" || fail "the next push did not complete $version"
        seen "overlap = $overlap, $fault when $phase: the site answers"
      done
    done
  done
fi
touch "$B/stop"
wait
