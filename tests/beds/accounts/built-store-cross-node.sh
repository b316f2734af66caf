#!/usr/bin/env bash
# bed: a consumer on one machine, RabbitMQ behind another machine's sshd: one push of the consumer's machine is enough
# needs: root sshd python3 rabbitmq amqp-client
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/readme.sh
. "$BEDS/support/readme.sh"
client_install
machines atlas borealis
broker broker
install /dev/stdin "$B/counted" <<END
#!/bin/sh
echo "\$1" >>"$B/calls"
exec "$B/broker/rabbitmqctl" "\$@"
END
cp -r "$BEDS/../../examples/cross-node/." "$MESH/"
# The example's machines are somebody's; here they are this bed's.
for node in atlas borealis; do
  sed -i "/^\[nodes.$node\]/a address = \"$(address $node)\"\nport = $SSH_PORT\nuser = \"root\"\nroot = \"$B/machines/$node\"" "$MESH/mesh.toml"
done
sed -i -e '/^\[defaults\]/,/^$/d' \
  -e "s|port = 5672|host = \"127.0.0.1\", port = $(broker_port broker), rabbitmqctl = [\"$B/counted\"]|" "$MESH/mesh.toml"
follow_readme 1,2
grid 0 status --exit-code
seen "both machines are pushed and current without the consumer"
follow_readme 3
says "minted"
[ -z "$(vhosts broker)" ] || fail "the vhost exists before the push"
seen "the consumer is registered; the vhost is absent"
: >"$B/calls"
follow_readme 4
expect eval cat "$B/calls"
vhosts broker | grep -qx billing || fail "the provider has not minted the vhost"
users broker | grep -q . || fail "the provider has not minted the user"
matches 'atlas +flushed'
says "logged in to broker as billing from borealis"
seen "one push of borealis: $(grep -E 'atlas +flushed' "$OUT" | tr -s ' ')"
amqp round-trip "$(binding borealis billing broker)" orders "order 1" >"$OUT" || fail "the client was refused"
[ "$(cat "$OUT")" = "order 1" ] || fail "the message did not come back"
seen "a client with nothing but the binding published and read back"
before="$(trace atlas) $(trace borealis)"
grid 0 push borealis
[ "$before" = "$(trace atlas) $(trace borealis)" ] || fail "the second push changed a machine"
silent flushed
matches '0 machines sent|nothing was sent'
seen "a second push transferred nothing and applied nothing"

grid 0 status --probe --exit-code borealis
"$B/broker/rabbitmqctl" -q set_disk_free_limit 1000000GB
code=0
"$GRID" --mesh "$MESH" status --probe --exit-code borealis >"$OUT" 2>&1 || code=$?
# Later beds share the broker.
"$B/broker/rabbitmqctl" -q set_disk_free_limit 50MB
[ $code = 6 ] || fail "the probe exited with $code during a disk alarm"
says "publishers are blocked: low on disk"
sed -i "s/port = $(broker_port broker),/port = $((PORT_BASE + 39)),/" "$MESH/mesh.toml"
grid 4 push --behind
says "the new binding of billing cannot connect to broker"
expect "order 2" amqp round-trip "$(binding borealis billing broker)" orders "order 2"
seen "the probe reported a disk alarm, and a wrong port left the consumer on its old binding"
