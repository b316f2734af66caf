#!/usr/bin/env bash
# bed: consumer and provider on one machine: one send, the list loaded before the consumer starts
# needs: root sshd python3 rabbitmq amqp-client
. "$(dirname "$0")/../support/bed.sh"
begin
machines atlas
broker broker
{ mesh_head; nodes; provider broker broker '"atlas"'; consumer billing broker '"atlas"'; } >"$MESH/mesh.toml"
grid 0 push atlas --json
[ "$(grep -c '"event":"sent"' "$OUT")" = 1 ] || fail "not one send"
load=$(grep -n '"step":"load"' "$OUT" | sed -n 1p | cut -d: -f1)
apply=$(grep -n '"step":"apply"' "$OUT" | sed -n 1p | cut -d: -f1)
[ "$load" -lt "$apply" ] || fail "the consumer started first"
amqp round-trip "$(binding atlas billing broker)" q hello | grep -qx hello || fail "no message came back"
seen "one send; the list was loaded, then billing applied; a message went through"

rename() { # NAME KEYS
  { mesh_head; nodes; provider broker broker '"atlas"'; consumer "$1" broker '"atlas"' "${2-}"; } >"$MESH/mesh.toml"
  grid 0 push atlas
}
amqp fill "$(binding atlas billing broker)" jobs 3
rename invoices 'renamed_from = "billing"'
expect billing cat "$(binding atlas invoices broker)/virtual-host"
amqp login "$(binding atlas invoices broker)" >/dev/null
"$B/broker/rabbitmqctl" -q list_queues -p billing >"$OUT"
matches '^jobs\s+3$'
rename ledger
rename ledger 'renamed_from = "invoices"'
expect ledger cat "$(binding atlas ledger broker)/virtual-host"
seen "a renamed consumer reached its messages, and one that already ran kept its vhost"
