#!/usr/bin/env bash
# bed: with overlap, a crash of either instance fails the push, and the next contact ends a temporary one that hangs
# needs: root ip nsenter cgroup2 curl bare
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

TEMPORARY=grid-overlap.shop.app.web.service MAIN=grid.shop.app.web.service
machines box
grid 0 init "$B/fresh"
cat >"$MESH/server.pl" <<'END'
use IO::Socket;
my $version = `cat version`;
my $is_temporary = `cat /proc/self/cgroup` =~ /grid-overlap/;
$SIG{TERM} = $is_temporary && $version =~ /hangs/ ? "IGNORE" : sub { exit 143 };
alarm 1 if $version =~ /dies/;
if ($version =~ /late/ && !$is_temporary) { sleep 3; system "systemctl kill --signal KILL 'grid-overlap.*'" }
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  print $client "HTTP/1.0 200 -\r\n\r\n$version" if $head;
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
persist = ["uploads/"]
run.web = { command = ["perl", "server.pl"], systemd.Service.TimeoutStopSec = "infinity" }
check = { http = "/" }
limits.check = "10s"
web = { domains = ["shop.example"], https = false, overlap = true }
END

deploy() { # EXIT_CODE VERSION
  echo "$2" >"$MESH/version"
  grid "$1" push --behind
}
serves() { expect "$1" get box / -H 'Host: shop.example'; }
temporary_state() { at box systemctl show --value --property ActiveState $TEMPORARY; }
leave_overdue_instance() { # VERSION
  deploy 0 "$1"
  expect deactivating temporary_state
  serves "$1"
  echo $(($(date +%s) - 100)) | at box tee /run/$TEMPORARY.stopping >/dev/null
}

deploy 0 first
deploy 0 second
within 30 is inactive temporary_state
deploy 4 dies
silent "was killed"
serves second
expect inactive temporary_state
deploy 4 late
says "$TEMPORARY exited right after starting"
serves second
seen "a version that died after a second was rolled back, and so was one whose temporary instance died during the check"

leave_overdue_instance hangs
grid 0 status --probe
says "$TEMPORARY has not stopped"
grid 0 push box
says "$TEMPORARY was killed"
expect inactive temporary_state
leave_overdue_instance hangs-again
grid 0 backup app "$B/app.age" --stop
expect inactive temporary_state
seen "the probe named an instance that did not stop; a push ended it, and so did a backup with --stop"

sed -i 's/"infinity"/"2s"/' "$MESH/mesh.toml"
deploy 0 hangs-briefly
deploy 0 third
says "TimeoutStopSec\` gives it longer"
seen "the next deploy reported that systemd had killed the instance"

cat >>"$MESH/mesh.toml" <<END
[services.ahead]
node = "box"
apply = ["systemctl", "kill", "--signal", "KILL", "$TEMPORARY"]
END
deploy 0 disturbed
seen "a temporary instance that another service's restart ended did not count against the version"

# This service is applied after the check of `app`. It returns once systemd has restarted the main instance twice.
cat >>"$MESH/mesh.toml" <<END
[services.crash]
node = "box"
apply = ["sh", "-c", """
for count in 1 2; do
  sleep 1
  systemctl kill --signal KILL $MAIN
  until systemctl show $MAIN | grep -qx NRestarts=\$count && systemctl is-active $MAIN; do sleep 0.5; done
done"""]
END
deploy 4 fourth
says "$MAIN failed twice in ten minutes"
follow_advice 0 "logs app box --process web"
says "status=9/KILL"
seen "the final test saw a main instance that had crashed after its check"
