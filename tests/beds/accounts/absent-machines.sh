#!/usr/bin/env bash
# bed: accounts wait for a machine that is down or on hold, and the next push of any machine completes them
# needs: root sshd python3 rabbitmq amqp-client
# tier: all
. "$(dirname "$0")/../support/bed.sh"
begin
machines atlas borealis castor
broker broker
{
  mesh_head
  nodes
  provider broker broker '"atlas"'
  consumer billing broker '"borealis"'
  printf '[services.other]\nnode = "castor"\n[[services.other.files]]\npath = "a"\ncontent = "1"\n'
} >"$MESH/mesh.toml"
cut_off atlas
grid 4 push borealis
says "billing waits for broker"
says "grid push --behind"
holds castor services/other
lacks borealis services/billing
[ "$(applied billing)" = 0 ] || fail "billing started"
seen "exit 4; billing waits; castor was flushed all the same"
start_sshd atlas
grid 0 push --behind
amqp login "$(binding borealis billing broker)" >/dev/null || fail "billing cannot log in"
seen "atlas is back: one push, and billing logs in"

cut_off borealis
for n in 1 2; do
  grid 0 rotate broker/billing
  grid 4 push --behind
  amqp login "$(binding borealis billing broker)" >/dev/null || fail "after rotation $n the account in use is refused"
done
start_sshd borealis
grid 0 push --behind
expect bed.billing.3 cat "$(binding borealis billing broker)/username"
amqp login "$(binding borealis billing broker)" >/dev/null || fail "the newest account is refused"
expect bed.billing.3 users broker
seen "borealis kept its account through two rotations, and then got the newest"

consumer orders broker '"borealis"' >>"$MESH/mesh.toml"
grid 0 hold atlas "in the rack on Monday"
grid 4 push borealis
says "orders waits for broker"
says "in the rack on Monday"
expect bed.billing.3 users broker
grid 4 push atlas
grid 0 unhold atlas
grid 0 push borealis
amqp login "$(binding borealis orders broker)" >/dev/null || fail "orders cannot log in"
seen "orders waited while atlas was on hold"

grid 0 issue broker/reports --outside
grid 0 push castor
matches 'atlas +flushed'
silent borealis
users broker | grep -qx 'bed.reports.1' || fail "the broker lacks the account of reports"
seen "a push of castor flushed an issued account to atlas"
