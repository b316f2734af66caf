#!/usr/bin/env bash
# bed: the balancer fails open, keeps slow requests, logs them, and a push reports or undoes what visitors cannot reach
# needs: root ip nsenter cgroup2 curl openssl python3 bare
# tier: all
# all: testing
# needs@testing: root ip nsenter cgroup2 curl openssl python3 bare-testing
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"

[ "${BED_VARIANT-}" != testing ] || BM_DIR=$TOOLS/bare-testing
machines edge box
grid 0 init "$B/fresh"
mkdir -p "$MESH/app"
cat >"$MESH/app/server.pl" <<'END'
use IO::Socket;
my ($version, $fault) = split " ", `cat version`;
my $pid_file = $ARGV[0];
die "A server is already running. Check $pid_file.\n" if -s $pid_file && kill 0, 0 + `cat $pid_file`;
system "echo $$ >$pid_file";
$SIG{CHLD} = "IGNORE";
my $address = $fault eq "loopback" ? "127.0.0.1" : "0.0.0.0";
my $listener = IO::Socket::INET->new(LocalAddr => "$address:$ENV{PORT}", Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  next if fork;
  close $listener;
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  read $client, my $body, $1 if $head =~ /content-length: (\d+)/i;
  my ($path, $status) = ((split " ", $head)[1], 200);
  $status = $path ne "/health%20check" ? 404 : open(STATUS, "/srv/health") ? 0 + <STATUS> : 200 if $path =~ /health/;
  $status = 403 if $fault eq "private" && $client->peerhost ne "127.0.0.1";
  $status = 425, system "echo once >>/srv/early" if $path eq "/early";
  exit if $path =~ /crash/;
  print $client "HTTP/1.1 $status -\r\ncontent-length: ", length $version, "\r\n\r\n";
  if ($path eq "/stream") { system "touch /srv/streaming"; sleep 1 while -e "/srv/streaming" }
  print $client $version;
  exit;
}
END
issue() { # NAME ISSUER OPTION...
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -keyout "$B/$1.key" \
    -out "$B/$1.pem" ${2:+-CA "$B/$2.pem" -CAkey "$B/$2.key"} "${@:3}" 2>"$OUT"
}
issue root "" -addext keyUsage=keyCertSign
issue intermediate root -addext keyUsage=keyCertSign
leaf=(-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:shop.example)
issue private intermediate "${leaf[@]}"
issue public intermediate "${leaf[@]}" -addext "authorityInfoAccess=caIssuers;URI:http://ca.example/intermediate"
at edge sh -c 'mkdir -p /usr/local/share/ca-certificates; cat >/usr/local/share/ca-certificates/root.crt' <"$B/root.pem"

# --- helpers

# shellcheck disable=SC2016
servers='"box"' pid_file='$PORT.pid'
declare_site() { # FURTHER KEYS OF `web`
  cat >"$MESH/mesh.toml" <<END
[mesh]
name = "shop"
[defaults]
firewall = false
[nodes]
edge = { address = "$(address edge)", user = "root" }
box = { address = "$(address box)", user = "root" }
[secrets]
chain = { command = ["cat", "$B/chain"] }
key = { command = ["cat", "$B/key"] }
[services.app]
nodes = [$servers]
files = [{ path = ".", source = "app/" }]
run.web = ["sh", "-c", "exec perl server.pl /srv/$pid_file"]
check = { http = "/health%20check" }
limits = { check = "15s" }
web = { domains = ["shop.example"], on = "edge", certificate = "chain", key = "key"${1:+, $1} }
END
}
declare_chain() { cp "$B/$1.key" "$B/key" && for name; do cat "$B/$name.pem"; done >"$B/chain"; }
release() { echo "$*" >"$MESH/app/version"; }
fetch() { # PATH CURL_OPTION...
  curl --noproxy '*' -sS --max-time 400 --cacert "$B/root.pem" --connect-to "::$(address edge):" "${@:2}" \
    "https://shop.example$1"
}
status_of() { fetch "$@" -o /dev/null -w '%{http_code}'; }
ask() { echo "$2" | at "$1" socat - /run/grid-balancer/admin.sock; }
# The state of a server, and the status of its last health check.
server() { ask "$1" "show stat" | grep "^shop.app[.a-z]*,$2," | cut -d, -f18,38; }
set_health() { at "$1" sh -c "echo $2 >/srv/health"; }
worker() { ask edge "show info" | sed -n 's/^Pid: //p'; }
start_load() {
  rm -f "$B/stop" "$B/requests"
  python3 "$BEDS/support/web_load.py" "$(address edge)" shop.example "$B/root.pem" "$B/stop" >"$B/requests" &
  load=$!
  within 30 test -s "$B/requests"
}
survived() {
  touch "$B/stop" && wait "$load"
  ! grep FAILED "$B/requests" >"$OUT" || fail "$1, but requests failed"
  seen "$1: none of $(wc -l <"$B/requests") requests failed"
}
is_drained() { [[ $(server "$@") == DRAIN* ]]; }
# Keeps a response silent until 70 s after the drain has begun, which is beyond every default.
deploy_during_stream() { # VERSION BALANCER SERVER
  local before stream push late
  before=$(fetch /)
  fetch /stream >"$B/stream" 2>&1 &
  stream=$!
  within 30 at box test -e /srv/streaming
  release "$1"
  grid 0 push --behind &
  push=$!
  within 120 is_drained "$2" "$3"
  fetch / >"$B/late" 2>&1 &
  late=$!
  sleep 70
  at box rm /srv/streaming
  wait $stream $late || :
  wait $push
  expect "$before" cat "$B/stream"
  expect "$1" cat "$B/late"
}

test_chains() {
  release v1
  declare_site
  declare_chain private
  grid 0 push --all
  matches "^warning: app-web on edge: the declared chain lacks the intermediate"
  declare_chain public
  grid 4 push --behind
  says "append it from http://ca.example/intermediate"
  declare_chain public intermediate
  grid 0 push --behind
  silent warning:
  expect v1 fetch /
  local file=/var/lib/grid-balancer/routes/shop.app/certificate.pem
  ask edge "set ssl cert $file <<"$'\n'"$(cat "$B"/private.{pem,key})"$'\n' >/dev/null
  ask edge "commit ssl cert $file" >/dev/null
  grid 6 status --probe --exit-code
  says "presents other certificates for shop.example"
  grid 0 push edge
  expect v1 fetch /
  seen "$(at edge haproxy -v | cut -d' ' -f1,3 | sed -n 1p): incomplete and foreign chains are reported and replaced"
}

test_requests() {
  local cookies version
  declare_site "proxies = [\"$BM_NET.1\"]"
  grid 0 push --behind
  expect v1 fetch / -H 'Host: shop.example.:443'
  cookies=$(for number in $(seq 160); do printf 'c%s=%0100d; ' "$number" 0; done)
  for version in 1.1 2; do expect v1 fetch / --http$version -H "Cookie: $cookies"; done
  expect 308 get edge / -H 'Host: shop.example' -H 'X-Forwarded-Proto: http' -w '%{http_code}'
  expect v1 get edge / -H 'Host: shop.example' -H 'X-Forwarded-Proto: https'
  expect 502 status_of '/crash?token=private' --http1.1
  at edge journalctl --sync
  grid 0 logs app-web
  matches "request shop.app $BM_NET.1 GET shop.example /crash 502 .* box SH"
  silent token
  seen "a final dot, 16 kB of cookies, a proxy's plain request, and a 502 in the access log"
}

test_failing_checks() {
  start_load
  set_health box 429
  within 30 is UP,429 server edge box
  grid 0 status --probe --exit-code
  set_health box 500
  within 30 is DOWN,500 server edge box
  grid 6 status --probe --exit-code
  says "fails open"
  survived "the health check answered 429 and then 500"
  ask edge "set server shop.app/box state drain" >/dev/null
  within 30 is 503 status_of /
  ask edge "set server shop.app/box state ready" >/dev/null
  set_health box 200
  within 30 is UP,200 server edge box
}

test_unreachable_versions() {
  declare_site 'timeout = "10m", drain_timeout = "5m"'
  grid 0 push --behind
  start_load
  release v2 loopback
  grid 4 push --behind
  matches "app-web on edge reached the previous version, but not this one.*refused"
  expect v1 fetch /
  release v3 private
  grid 4 push --behind
  matches "reached the previous version.*403"
  expect v1 fetch /
  survived "rolled back two versions that only their own machine reached"
  deploy_during_stream v4 edge box
  seen "a silent stream outlasted the drain of the only server, while a new request was held"
}

test_overlap() {
  local keys='timeout = "10m", drain_timeout = "5m", overlap = true'
  pid_file=server.pid declare_site "$keys"
  grid 0 push --behind
  expect 425 status_of /early -d order
  expect once at box cat /srv/early
  release v5
  grid 4 push --behind
  says "each instance needs its own pid file"
  declare_site "$keys"
  deploy_during_stream v5 box main
  set_health box 500
  within 30 is DOWN,500 server edge box
  expect v5 fetch /
  set_health box 200
  seen "with overlap: one POST for a 425, a hint for a shared pid file, a long drain, and failing open"
}

test_process() {
  local before keys='overlap = true, haproxy = ["balance static-rr"]'
  declare_site "$keys"
  grid 0 push --behind
  start_load
  # With this algorithm, every version refuses `add server`.
  servers='"box", "edge"' declare_site "$keys"
  grid 0 push --behind
  expect UP,200 server edge edge
  before=$(worker)
  at edge systemctl start grid-balancer-renew
  expect "$before" worker
  at edge sh -c 'cp /usr/sbin/haproxy /usr/sbin/haproxy.new && mv /usr/sbin/haproxy.new /usr/sbin/haproxy'
  at edge systemctl start grid-balancer-renew
  [ "$(worker)" != "$before" ] || fail "the replaced program still runs"
  at edge test "/proc/$(worker)/exe" -ef /usr/sbin/haproxy
  survived "reloaded for a refused server and for a replaced program"
}

test_firewall() {
  install_on edge ufw
  at edge sh -ec 'ufw logging off; ufw allow 22,80/tcp; ufw --force enable' >"$OUT" 2>&1 || fail "ufw did not start"
  grid 0 push edge
  matches "^warning: .*cannot connect to port 443 .*ufw allow 443/tcp"
  at edge ufw allow 443/tcp >/dev/null
  grid 0 status --probe --exit-code
  silent warning:
  seen "a port that ufw blocks gets a warning, whose command opens it"
}

test_retained_balancer() {
  declare_site
  grid 0 push --behind
  sed -i 's/on = "edge"/on = "box"/' "$MESH/mesh.toml"
  grid 0 push --behind
  expect 200 status_of /
  grid 0 logs app-web edge
  says shop.app
  release v6 loopback
  grid 4 push --behind
  says "app-web on edge: shop.app/box is down"
  silent "rolled back"
  grid 6 status --probe --exit-code
  release v1
  declare_site
  grid 0 push --behind
  grid 0 push --retire-balancer box
  expect v1 fetch /
  seen "a version that a retained balancer cannot reach fails the push, and is not rolled back"
}

# --- steps

test_chains
test_retained_balancer
test_requests
test_failing_checks
test_unreachable_versions
test_overlap
test_process
[ "${BED_VARIANT-}" = testing ] || test_firewall
