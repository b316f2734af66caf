#!/usr/bin/env bash
# bed: a push reports an empty broker, and counts the messages that a relocated one leaves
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
cut_off borealis
grid 4 push --all
expect 2 grep -c "broker leaves 8 messages behind on atlas" "$OUT"
seen "the repair named the other node, and the relocation counted 8 messages"
