#!/usr/bin/env bash
# bed: the firewall closes a new broker, and neither a move nor a new host name strands its messages silently
# needs: root ip nsenter cgroup2 bare amqp-client
# slow
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
begin
machines one two web stranger
cat >"$MESH/mesh.toml" <<END
[mesh]
name = "bed"
[defaults]
user = "root"
firewall = false
[nodes]
one = { address = "$(address one)" }
two = { address = "$(address two)" }
web = { address = "$(address web)" }
[services.broker]
node = "one"
packages = ["rabbitmq-server"]
provides = { kind = "rabbitmq" }
[services.app]
node = "web"
consumes = ["broker"]
END
set_firewall() { sed -i "s/^firewall = .*/firewall = $1/" "$MESH/mesh.toml"; }
open_ports() { # FROM TO
  local port
  for port in 4369 5672 25672; do
    ! at "$1" timeout 2 bash -c "exec 3<>/dev/tcp/$(address "$2")/$port" 2>/dev/null || echo $port
  done | xargs
}
grid 0 push --all
silent "is empty"
at web tar -chC /var/lib/grid/bed/current/services/app/bindings broker | tar -xC "$B"
amqp fill "$B/broker" jobs 8
set_firewall true
grid 4 push --all
says "4369, 5672, 25672 (broker on one)"
says "provides.public = false"
expect "4369 5672 25672" open_ports stranger one
set_firewall '{ brokers = true, confirmed = true }'
grid 0 push --all
expect "" open_ports stranger one
seen "an existing broker stayed open, with exit 4, until the setting closed it"

set_firewall true
grid 0 assign broker two
grid 4 move
says "8 in its queues"
grid 0 push --behind --accept-data broker
expect 2 grep -c "broker leaves 8 messages behind on one" "$OUT"
expect "" open_ports stranger one
expect "" open_ports stranger two
expect 5672 open_ports web two
seen "the move counted the messages, and the new broker admits only its consumer"

at two sh -c 'echo renamed >/etc/hostname && echo 127.0.0.1 renamed >>/etc/hosts'
bare reboot two
grid 0 push two
says "the broker is empty"
says "/var/lib/rabbitmq/mnesia/rabbit@two has the data of another node"
grid 0 assign broker one
grid 0 push --all
says "broker finds 8 messages from earlier on one"
seen "the repair named the former node's directory, and the way back named the stale messages"
