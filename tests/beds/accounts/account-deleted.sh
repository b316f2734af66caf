#!/usr/bin/env bash
# bed: an account is deleted on the broker: the failure names the broker's machine, and pushing that machine repairs the account
# needs: root sshd python3 rabbitmq amqp-client
# tier: all
# all: rabbitmq-4
. "$(dirname "$0")/../support/bed.sh"
begin
machines atlas borealis
broker broker
{ mesh_head; nodes; provider broker broker '"atlas"'; consumer billing broker '"borealis"'; } >"$MESH/mesh.toml"
grid 0 push --all
account=$(cat "$(binding borealis billing broker)/username")
"$B/broker/rabbitmqctl" -q delete_user "$account" >/dev/null
! amqp login "$(binding borealis billing broker)" >"$OUT" 2>&1 || fail "the deleted account logs in"
grid 6 status --probe --exit-code
says "broker is unhealthy"
grid 4 push borealis
says "\`grid push atlas\` verifies and repairs them"
seen "$account was deleted by hand: exit 4, and atlas is named"
grid 0 push atlas
says "broker: its accounts differed from its grant list"
amqp login "$(binding borealis billing broker)" >/dev/null || fail "billing cannot log in"
grid 0 push borealis
seen "one push of atlas, and billing logs in with the account that it had"
