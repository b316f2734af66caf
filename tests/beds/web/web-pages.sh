#!/usr/bin/env bash
# bed: a push and the probe warn about a broken home page, and a version that breaks it or one of `web.pages` is rolled back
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
  $status = 500 if $path eq "/login" && ($ENV{KEY} eq "expired" || $ENV{MODE} eq "broken");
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
key = { command = ["cat", "$B/key"] }
[services.app]
node = "box"
files = [{ path = ".", source = "app/" }]
env.KEY = "{{ secrets.key }}"
env.MODE = "${MODE-plain}"
run.web = ["perl", "server.pl"]
check = { http = "/health" }
limits = { check = "8s" }
web = { domains = ["shop.example", "www.shop.example"], https = false${2:+, $2} }
END
}
problem="http://shop.example/ redirects to http://www.shop.example/login, which answered with status 500"

echo correct-horse >"$B/key"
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

fails_and_keeps_the_page() {
  grid 4 push box
  says "$problem"
  says "web.pages = []"
  silent correct-horse
  expect 200 get box /login -H "Host: shop.example"
}
for keys in 'overlap = true' ''; do
  release 200 "$keys"
  grid 0 push box
  release 500 "$keys"
  fails_and_keeps_the_page
  says "no such table: users"
done
MODE=broken release 200
fails_and_keeps_the_page
seen "a version that broke a working home page was rolled back, also if only a variable had changed"

release 200
echo expired >"$B/key"
grid 0 push box
says "is deployed, but $problem"
echo correct-horse >"$B/key"
grid 0 push box
release 500 'pages = []'
grid 0 push box
release 200
grid 0 push box
grid 0 rollback app
says "is deployed, but $problem"
grid 0 rollback app --end
release 201
grid 0 push box
release 503
grid 0 push box
release 500
grid 0 push box
seen "a new secret, an empty list, a rollback, status 503 and a page that had failed before only warned"

for keys in 'paths = ["/api", "/login"]' 'paths = ["/api"], strip = true'; do
  for status in 200 500; do
    cat >"$MESH/api.pl" <<END
use IO::Socket;
\$SIG{PIPE} = "IGNORE";
my \$listener = IO::Socket::INET->new(LocalPort => \$ENV{PORT}, Listen => 64, ReuseAddr => 1) or die \$!;
while (my \$client = \$listener->accept) {
  my \$head = do { local \$/ = "\r\n\r\n"; <\$client> };
  print \$client "HTTP/1.0 ", \$head =~ m{^GET /login |Prefix: /api} ? $status : 404, " -\r\n\r\n";
}
END
    release 500
    cat >>"$MESH/mesh.toml" <<END
[services.api]
node = "box"
files = [{ path = "api.pl", source = "api.pl" }]
run.web = ["perl", "api.pl"]
limits = { check = "4s" }
web = { under = "app", $keys }
END
    grid $((status == 200 ? 0 : 4)) push box
  done
  matches "shop.example/(login|api/) answered with status 500"
done
seen "a service with \`under\` was tested at its prefixes"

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

with_spare() {
  release "$1"
  sed -i 's/^node = "box"/nodes = ["box", "spare"]/; s/https = false/&, on = ["box"]/
    /^box = /a spare = { courier = "local", root = "spare", firewall = false, hold = "repair" }' "$MESH/mesh.toml"
}
MODE=other with_spare 201
grid 0 push box
with_spare 200
grid 0 push box
MODE=broken with_spare 200
fails_and_keeps_the_page
with_spare 200
echo expired >"$B/key"
grid 0 push box
says "is deployed, but $problem"
seen "while a machine on hold lacked the version, a new secret still only warned"
