#!/usr/bin/env bash
# bed: the lifecycle of database accounts, seen by a client that has only the binding (without a variant: PostgreSQL)
# needs: root sshd postgresql
# slow
# default: mariadb redis+managed
# all: redis postgresql+managed mariadb+managed postgresql-18 postgresql-18+managed valkey-9 valkey-9+managed mysql-9 mysql-9+managed
# needs@redis: root sshd redis-server
# needs@mariadb: root sshd mariadbd
# needs@postgresql-18: root sshd postgresql conda:postgresql-18
# needs@valkey-9: root sshd conda:valkey-9
# needs@mysql-9: root sshd conda:mysql-9
# needs@postgresql+managed: root sshd openssl postgresql
# needs@redis+managed: root sshd openssl redis-server
# needs@mariadb+managed: root sshd openssl mariadbd
# needs@postgresql-18+managed: root sshd openssl postgresql conda:postgresql-18
# needs@valkey-9+managed: root sshd openssl conda:valkey-9
# needs@mysql-9+managed: root sshd openssl conda:mysql-9
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/common.sh
. "$BEDS/support/database/common.sh"
# shellcheck source=tests/beds/support/database/other_store.sh
. "$BEDS/support/database/other_store.sh"

start
create_operator
create_stranger bed.taken.1
other_store

push
put shop first 1
returns 1 get shop first
cp -r "$B/bound/shop" "$B/bound/first"
# shellcheck disable=SC2016
returns "$(entry shop uri)" sh -c '. "$0" && echo "${DATABASE_URL:-$REDIS_URL}"' "$B/machines/borealis/current/services/shop/shop.env"
whoami='SELECT CURRENT_USER;'
[ "$KIND" != redis ] || whoami='ACL WHOAMI'
"$GRID" --mesh "$MESH" connect db/shop <<<"$whoami" >"$OUT" 2>&1 || fail "grid connect failed"
matches 'bed\.(shop\.1|db\.shop\.write)'
"$GRID" --mesh "$MESH" connect db/shop --admin <<<"$whoami" >"$OUT" 2>&1 || fail "grid connect --admin failed"
matches 'postgres|root|operator|default'
before=$(trace atlas && trace borealis)
idle
[ "$before" = "$(trace atlas && trace borealis)" ] || fail "an idle push changed files"
seen "created and used; an idle push changes nothing"

long=$(printf 'x%.0s' {1..62})
CONSUMERS+=([reports]="$SHARED, access = \"read\"" [worker]=$SHARED ["${long}a"]='' ["${long}b"]=$SHARED)
push
bystander=${long}a
put "$bystander" own 7
open_session "$bystander"
put worker future 2
returns 1 get reports first
returns 2 get reports future
returns 2 get "${long}b" future
refused "$DENIED" put reports forbidden 3
refused "$DENIED" read_shop "$bystander"
refused "$DENIED" administer shop
seen "shared with a reader and writers, future data included; 63-character names work and stay apart"

open_session worker
CONSUMERS[worker]=${CONSUMERS[reports]}
push
refused "$DENIED" put worker forbidden 3
returns 2 get worker future
# Redis applies new permissions to open connections.
[ "$KIND" = redis ] || within 10 disconnected worker
seen "a writer became a reader"

before_rotation
(
  while [ ! -e "$B/stop" ]; do
    { flock 9 && get shop first >/dev/null && entry shop username && echo; } 9>"$B/lock" || echo refused
    sleep 0.05
  done >"$B/logins" 2>&1
) &
reconnecting=$!
within 20 grep -qs bed.shop.1 "$B/logins"
grid 0 rotate db/shop
push
within 20 grep -q bed.shop.2 "$B/logins"
touch "$B/stop"
wait "$reconnecting"
returns $'bed.shop.1\nbed.shop.2' uniq "$B/logins"
refused "$LOGIN_FAILED" get first first
after_rotation
seen "rotated during $(wc -l <"$B/logins") logins, none refused; objects still work"

open_session shop
grid 0 revoke db/shop
push
within 10 disconnected shop
refused "$LOGIN_FAILED" get shop first
grid 0 issue db/shop
push
returns bed.shop.3 entry shop username
returns 1 get shop first
seen "revoked: the session ended; reissued with the data intact"

if [ "$KIND" != redis ]; then
  block_account bed.worker.1
  grid 0 rotate db/worker
  push
  returns 1 get worker first
  seen "a new account does not inherit the limit that blocked the old one"
fi

for damage in delete_account disable_account widen_account; do
  "$damage" bed.reports.1
  repairs
  returns 1 get reports first
  refused "$DENIED" put reports forbidden 3
done
seen "an account that was deleted, disabled or widened by hand was repaired"

CONSUMERS[taken]=
push 4
says 'account bed.taken.1 exists and was not created by grid.bed.db'
unset 'CONSUMERS[taken]'
CONSUMERS[quoted]="${SHARED%% *} = \"it's\""
declare_mesh
refused 'must be' "$GRID" --mesh "$MESH" push --all
unset 'CONSUMERS[quoted]'
SETTINGS=${SETTINGS:-$login} ADMIN_PASSWORD=planted-wrong push 4
matches "$LOGIN_FAILED"
silent planted
if [ "$MANAGED" ]; then
  cp "$B/other-ca.pem" "$MESH/ca.pem"
  declare_mesh
  grid 4 push atlas
  says certificate
  cp "$B/ca.pem" "$MESH/"
  push
fi
seen "refused: another owner's account, a name with a quote, a wrong admin password"
kind_steps

# The wrapper passes on only the start of the statements, then kills the load script. The rollback fails too.
client=$(echo "$SERVER"/bin/*)
mkdir "$B/real"
mv "$client" "$B/real/"
install -m 666 /dev/null "$B/arguments"
cat >"$client" <<EOF
#!/bin/sh
echo "\$*" >>$B/arguments
! grep -qx killed $B/arguments || exit
input=\$(cat)
printf '%s\n' "\$input" | sed '/$HALFWAY/q' | $B/real/${client##*/} "\$@" || exit
if printf '%s\n' "\$input" | grep -q '$HALFWAY'; then echo killed >>$B/arguments && kill -KILL \$PPID \$\$; fi
EOF
chmod 755 "$client"
CONSUMERS[late]=
push 4
mv "$B"/real/* "$client"
half_loaded || fail "the load was not interrupted halfway"
push
put late own 5
connected "$bystander" || fail "another consumer lost its session"
seen "a load was killed halfway and the next push converged; another consumer's session stayed open throughout"

grid 0 rotate db/late
read_only on
push 4
says read-only
read_only off
server_stop "$SERVER"
push 4
matches '[Cc]onnect'
start
returns 1 get shop first
refused "$LOGIN_FAILED" get first first
push
returns 5 get late own
idle
seen "read-only or down: exit 4; accounts and revocations survived the restart"

awk 1 "$B"/bound/*/password >"$B/secrets"
! grep -rlFf "$B/secrets" "$B/machines/atlas" || fail "the provider's machine has a password"
echo planted >>"$B/secrets"
! grep -lFf "$B/secrets" -e 'SCRAM-SHA-256$' "$SERVER"/*log "$B/arguments" || fail "a secret is in a log or in arguments"
{ mesh_head && nodes; } >"$MESH/mesh.toml"
grid 0 push --all
refused "$LOGIN_FAILED" get shop first
stranger_logs_in bed.taken.1 >"$OUT" 2>&1 || fail "another owner's account was changed"
seen "no secret in logs or arguments; removing the provider closed only its own accounts"
