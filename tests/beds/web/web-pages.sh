#!/usr/bin/env bash
# bed: a push and the probe warn about a broken home page, and a version that fails one of `web.pages` is rolled back
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

machines box
grid 0 init "$B/fresh"
mkdir -p "$MESH/app"
cat >"$MESH/app/server.pl" <<'END'
use IO::Socket;
my $login_status = 0 + `cat status`;
$SIG{PIPE} = "IGNORE";
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  my $path = (split " ", do { local $/ = "\r\n\r\n"; <$client> })[1];
  my $status = $path eq "/" ? 302 : $path eq "/login" ? $login_status : 200;
  warn "no such table: users, with key $ENV{KEY}\n" if $status == 500;
  print $client "HTTP/1.1 $status -\r\nlocation: http://www.shop.example/login\r\ncontent-length: 3\r\n\r\n$status";
}
END
release() { # STATUS_OF_THE_LOGIN_PAGE [FURTHER KEYS OF `web`]
  echo "$1" >"$MESH/app/status"
  cat >"$MESH/mesh.toml" <<END
[mesh]
name = "shop"
[nodes]
box = { address = "$(address box)", user = "root", firewall = false }
[secrets]
key = { command = ["echo", "correct-horse"] }
[services.app]
node = "box"
files = [{ path = ".", source = "app/" }]
env.KEY = "{{ secrets.key }}"
run.web = ["perl", "server.pl"]
check = { http = "/health" }
limits = { check = "15s" }
web = { domains = ["shop.example", "www.shop.example"], https = false${2:+, $2} }
END
}
problem="http://shop.example/ redirects to http://www.shop.example/login, which answered with status 500"

release 500
grid 0 plan
says "request the home page of app on box"
grid 0 push box
says "warning: app is deployed, but $problem"
says "no such table: users"
silent correct-horse
grid 0 status --probe --exit-code
says "warning: app: $problem"
probe_finds route "$problem"
seen "without the key, a broken home page is a warning with the journal"

for status in 400 421; do
  release $status 'pages = ["/"]'
  grid 0 push box
  says "warning: app is deployed, but ${problem/500/$status}"
done
seen "a refused host is a warning, and passes web.pages"

release 404 'pages = ["/"]'
grid 0 push box
silent "is deployed, but"
seen "a missing page passes"

for keys in 'pages = ["/"]' 'pages = ["/"], overlap = true'; do
  release 200 "$keys"
  grid 0 push box
  release 500 "$keys"
  grid 4 push box
  says "$problem"
  says "no such table: users"
  silent correct-horse
  expect 200 get box /login -H "Host: shop.example"
  seen "with $keys, the previous version serves instead of the broken one"
done
