#!/usr/bin/env bash
# bed: an unchanged route generates no file, but drift, a new address and an upgraded HAProxy are still noticed
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

BALANCER=/var/lib/grid-balancer
machines box
grid 0 init "$B/fresh"
cat >"$MESH/server.pl" <<'END'
use IO::Socket;
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  print $client "HTTP/1.0 200 -\r\n\r\n", `cat version` if $head;
}
END
cat >"$MESH/mesh.toml" <<END
[mesh]
name = "shop"
[nodes]
box = { address = "$(address box)", user = "root", firewall = false }
[services.app]
node = "box"
files = [{ path = "server.pl", source = "server.pl" }, { path = "version", source = "version" }]
run.web = ["perl", "server.pl"]
check = { http = "/" }
web = { domains = ["shop.example"], https = false, overlap = true }
END

version=0
deploy() {
  echo $((version += 1)) >"$MESH/version"
  grid 0 push --behind
  expect $version get box / -H 'Host: shop.example'
}
ask() { echo "$1" | at box socat - /run/grid-balancer/admin.sock; }
worker() { ask "show info" | sed -n 's/^Pid: //p'; }
target_of() { ask "show servers state $1" | awk -v name="$2" '$4 == name { print $5 ":" $19 }'; } # BACKEND SERVER
generated_at() { at box stat -c %y $BALANCER/generated; }
digest() { at box sh -c "cd $BALANCER && cat haproxy.cfg hold.lua owners routes/*/backend | sha256sum"; }

deploy
time=$(generated_at) process=$(worker) intact=$(digest)
deploy
expect "$time" generated_at
expect "$process" worker
seen "a deploy generated no file"

for damage in "echo '# edited' >>haproxy.cfg" "rm hold.lua" "echo 'retries 9' >>routes/shop.app.local/backend"; do
  at box sh -c "cd $BALANCER && $damage"
  deploy
  expect "$intact" digest
done
target=$(target_of shop.app.local next)
ask "set server shop.app.local/next addr 127.0.0.1 port 9" >/dev/null
expect 127.0.0.1:9 target_of shop.app.local next
deploy
expect "$target" target_of shop.app.local next
seen "deploys repaired the files, and a server in the process"

at box sed -i '/^backend shop.app$/a http-request deny if { path /denied }' $BALANCER/haproxy.cfg
at box systemctl reload grid-balancer
status_of() { get box "$1" -H 'Host: shop.example' --no-fail --output /dev/null --write-out '%{http_code}'; }
within 30 is 403 status_of /denied
grid 0 status --probe --exit-code
says "haproxy.cfg has changed outside grid"
grid 0 push box
says "haproxy.cfg has changed outside grid, and was restored"
expect 200 status_of /denied
at box sh -c "echo garbage >>$BALANCER/haproxy.cfg"
grid 6 status --probe --exit-code
says "the balancer's configuration is invalid"
grid 0 push box
grid 0 status --probe --exit-code
silent "outside grid"
seen "the probe named an edit and a configuration that would not start; a push ended both, also in the process"

process=$(worker)
at box sh -c 'cp /usr/sbin/haproxy /usr/sbin/haproxy.new && mv /usr/sbin/haproxy.new /usr/sbin/haproxy'
deploy
[ "$(worker)" != "$process" ] || fail "the replaced program still runs"
seen "a deploy reloaded a replaced HAProxy"

# The route of another mesh, whose server has a host name and whose backend reads a file.
at box sh -ec "mkdir /srv/other; cd /srv/other; cp $BALANCER/balancer .; echo domains=other.example >route
  echo 'far far.test 80' >servers; echo 'acl listed src -f /srv/other/list' >backend; echo 127.0.0.1 >list
  echo '127.0.0.2 far.test' >>/etc/hosts"
other_mesh() { at box sh /srv/other/balancer "$1" other.app >"$OUT" 2>&1; }
other_mesh add
expect 127.0.0.2:80 target_of other.app far
at box sed -i 's/^127.0.0.2 /127.0.0.3 /' /etc/hosts
! other_mesh check || fail "the check passed an outdated address"
says "far.test has another address now"
other_mesh add
expect 127.0.0.3:80 target_of other.app far
at box sh -c "echo '127.0.0.1 far.test' >>/etc/hosts"
other_mesh check
other_mesh test
at box rm /srv/other/list
! other_mesh test || fail "the test passed a configuration that HAProxy cannot load"
says "the balancer's configuration is invalid"
seen "an unchanged route followed its server's name, and failed its test without a file that it needs"
