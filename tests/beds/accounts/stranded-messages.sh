#!/usr/bin/env bash
# bed: a push reports an empty broker, and a relocated one waits for its messages
# needs: root sshd python3 rabbitmq amqp-client
# all: rabbitmq-4
. "$(dirname "$0")/../support/bed.sh"
begin
machines atlas borealis
broker east
{
  mesh_head
  nodes
  provider broker east '"atlas"'
  printf '[services.billing]\nnode = "atlas"\nconsumes.broker.vhost = "orders"\n'
} >"$MESH/mesh.toml"
grid 0 push atlas
silent "is empty"
"$B/east/rabbitmqctl" eval 'rabbit_vhost:delete(<<"orders">>, <<"bed">>),
  rabbit_auth_backend_internal:delete_user(<<"bed.billing.1">>, <<"bed">>).' >/dev/null
mkdir -p "$B/east/mnesia/rabbit@former/msg_stores"
grid 0 push atlas
rm -r "$B/east/mnesia/rabbit@former"
says "the broker is empty"
says "mnesia/rabbit@former has the data of another node"

amqp fill "$(binding atlas billing broker)" jobs 8
grid 0 assign broker borealis
grid 4 push --all
says "8 in its queues"
says "let the consumers drain the queues"
grid 0 rotate broker/billing
grid 4 push --behind
expect bed.billing.2 cat "$(binding atlas billing broker)/username"
[ ! -e "$B/machines/borealis/current/services/broker" ] || fail "the broker has moved"
amqp login "$(binding atlas billing broker)" >/dev/null
seen "the repair named the other node, and the consumer stayed with its 8 messages through a rotation"

"$B/east/rabbitmqctl" purge_queue -p orders jobs >/dev/null
cp "$MESH/mesh.toml" "$B/mesh.toml"
# shellcheck disable=SC2154
printf '[services.late]\nnode = "atlas"\napply = ["%s", "%s", "fill", "%s", "jobs", "8"]\n' \
  "$_client_home/bin/python" "$_client_here/amqp.py" "$(binding atlas billing broker)" >>"$MESH/mesh.toml"
cut_off borealis
grid 4 push --all
says "broker leaves no message behind on atlas"
says "the messages are still on the old server"
seen "empty queues let the move begin, and the last count found the messages that came later"

cp "$B/mesh.toml" "$MESH/mesh.toml"
grid 4 push --all --accept-data broker
grid 4 push --all
silent "drain the queues"
expect 2 grep -c "broker leaves 8 messages behind on atlas" "$OUT"
seen "accepted messages were counted, and not questioned again"
