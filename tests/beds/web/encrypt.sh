#!/usr/bin/env bash
# bed: with `encrypt`, a capture between a balancer, an application, RabbitMQ and Redis shows no marker, and no request fails
# needs: root ip nsenter cgroup2 curl python3 bare
# tier: all
# slow
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/tunnels.sh
. "$BEDS/support/tunnels.sh"

encrypt=false servers='"app"' cache=data
declare -A hosts=([edge]=edge [app]=app [data]=data)
declare_site() {
  cat >"$MESH/mesh.toml" <<END
mesh = { name = "shop", encrypt = $encrypt }
defaults = { user = "root", firewall = true }
[nodes]
$(for name in "${!hosts[@]}"; do echo "$name.address = '$(address "${hosts[$name]}")'"; done)
[services.broker]
node = "data"
packages = ["rabbitmq-server"]
provides.kind = "rabbitmq"
[services.cache]
node = "$cache"
packages = ["redis-server"]
provides = { kind = "redis", data = true }
[services.app]
nodes = [$servers]
consumes = ["broker", "cache"]
packages = ["amqp-tools", "redis-tools"]
files = [{ path = "server.pl", source = "server.pl" }]
build = ["sh", "-c", 'amqp-publish --url "\$AMQP_URL" -r none -b marker-message']
run.web = ["perl", "server.pl"]
check = { http = "/health" }
web = { domains = ["shop.example"], on = "edge", https = false }
END
}
push() { declare_site && grid 0 push "${1:---behind}"; }
visit() { get edge /work -H 'Host: shop.example' -H 'Cookie: marker-cookie' --max-time "$1" 2>&1; }
works() { is marker-page visit 5; }
start_load() {
  rm -f "$B/stop"
  until [ -e "$B/stop" ]; do
    visit 30 || :
    sleep 0.2
  done >"$B/requests" &
  load=$!
}
stop_load() { touch "$B/stop" && wait "$load"; }
no_request_failed() { # WHEN
  stop_load
  if grep -vx marker-page "$B/requests" >"$OUT" || [ ! -s "$B/requests" ]; then fail "requests failed $1"; fi
  seen "none of $(wc -l <"$B/requests") requests failed $1"
}
captured_markers() { grep -aoFf "$B/markers" "$B/capture" | sort -u | wc -l; }
all_is_visible() {
  works || fail "the site is down"
  within 10 is 6 captured_markers
}
nothing_is_visible() { # WHEN
  within 90 works
  test -s "$B/capture"
  expect 0 captured_markers
  seen "no marker in $(wc -c <"$B/capture") bytes $1"
  : >"$B/capture"
}
application_process() { at app pgrep --oldest --full server.pl; }

tunnel_machines edge app data
grid 0 init "$B/fresh"
cat >"$MESH/server.pl" <<'END'
use IO::Socket::IP;
$SIG{CHLD} = "IGNORE";
my $listener = IO::Socket::IP->new(LocalPort => $ENV{PORT}, LocalHost => "0.0.0.0", Listen => 64, ReuseAddr => 1) or die $!;
my $work = 'redis-cli --no-auth-warning -u "$REDIS_URL" SET "${REDIS_PREFIX}key" marker-value | grep -q OK &&
  amqp-publish --url "$AMQP_URL" -r none -b marker-message';
while (my $client = $listener->accept) {
  next if fork;
  $SIG{CHLD} = "DEFAULT";
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  my $status = $head =~ m{^GET /work} && system($work) ? 500 : 200;
  print $client "HTTP/1.1 $status -\r\nconnection: close\r\ncontent-length: 12\r\n\r\nmarker-page\n";
  exit;
}
END
start_capture
push
printf 'marker-%s\n' cookie page value message >"$B/markers"
at app grep -h . /var/lib/grid/shop/current/services/app/bindings/{broker,cache}/password >>"$B/markers"
all_is_visible
seen "without the setting, the capture has the cookie, the page, a value, a message and both passwords"

process=$(application_process)
start_load
encrypt=true
push
no_request_failed "while it was switched on"
: >"$B/capture"
probes_are_healthy || fail "the probe reports a fault"
silent "in clear"
nothing_is_visible "with the setting"

start_load
tunnel_machines second
hosts[second]=second servers='"app", "second"'
push second
no_request_failed "while a machine was added"
expect "$process" application_process
nothing_is_visible "with a new machine"

start_load
at edge systemctl stop grid-tunnel@shop
! works || fail "a request passed a stopped tunnel"
push edge
says "repaired grid-tunnel on edge"
nothing_is_visible "across a stopped tunnel"
for name in app edge; do cold_reboot "$name"; done
nothing_is_visible "across reboots"

tunnel_machines old new
for host in old new; do
  hosts[spare]=$host cache=spare
  declare_site
  grid 0 move cache --yes
  nothing_is_visible "across a move to the host $host"
done
stop_load

start_load
encrypt=false
push
no_request_failed "while it was switched off"
all_is_visible
at app wg show grid-wg0 allowed-ips | grep -qF "$(address old)/32" || fail "the former address is shut out"
grid 0 forget spare --left-behind --yes
push
expect "" at app sh -c 'find /etc -name "grid-tunnel*"; wg show interfaces'
