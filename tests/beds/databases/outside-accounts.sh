#!/usr/bin/env bash
# bed: a laptop reads the application's database through the manual's tunnel, and a changed server that refuses the application fails the push (without a variant: PostgreSQL)
# needs: root ip nsenter cgroup2 bare postgresql
# slow
# tier: all
# all: mariadb
# needs@mariadb: root ip nsenter cgroup2 bare mariadbd
# shellcheck disable=SC2016
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

local_port=$((PORT_BASE + 1))
credential() { awk -v name="$1" '$1 == name { print $2 }' "$B/credentials"; }
if [ "$BED_VARIANT" = mariadb ]; then
  kind=mysql port=3306 server=mariadb-server client=mariadb-client-core
  session='MYSQL_PWD=$(cat password) mariadb -NB -h "$(cat host)" -u "$(cat username)" app -e "$0"'
  analyst() {
    MYSQL_PWD=$(credential password) mariadb -NB -h 127.0.0.1 -P $local_port -u "$(credential username)" app -e "$1"
  }
  lockout="setup = [['mariadb', '-e', 'CREATE USER \"\"@\"$BM_NET.12\"']]"
  cure="setup = [['mariadb', '-e', 'DROP USER \"\"@\"$BM_NET.12\"']]"
else
  kind=postgresql port=5432 server=postgresql client=postgresql-client
  session='psql -XqtAw "$(cat uri)" -c "$0"'
  analyst() {
    PGPASSWORD=$(credential password) psql -XqtAw -h 127.0.0.1 -p $local_port -U "$(credential username)" app -c "$1"
  }
  lockout='listen = { from = ["203.0.113.5/32"] }'
  cure="listen = { from = ['203.0.113.5/32', '$BM_NET.12'] }"
fi
application() { at web sh -c "cd /var/lib/grid/shop/current/services/app/bindings/db && $session" "$1"; }
is_refused() { # PATTERN COMMAND...
  ! "${@:2}" >"$OUT" 2>&1 || fail "succeeded: ${*:2}"
  matches "$1"
}

table=earlier settings='' neighbours=0
declare_mesh() {
  local index
  cat <<END
[mesh]
name = "shop"
[defaults]
user = "root"
firewall = true
[nodes]
data.address = "$(address data)"
web.address = "$(address web)"
[services.db]
node = "data"
packages = ["$server"]
provides = { kind = "$kind" }
$settings
[services.app]
node = "web"
packages = ["$client"]
consumes = ["db"]
migrate = ['sh', '-c', 'cd bindings/db && $session', 'CREATE TABLE $table AS SELECT 7 AS n']
run.worker = ["sleep", "infinity"]
END
  for index in $(seq "$neighbours"); do printf '[services.other%s]\nnode = "web"\nconsumes = ["db"]\n' "$index"; done
} >"$MESH/mesh.toml"
push() { declare_mesh && grid "$1" push --behind; }

machines data web
grid 0 init "$B/fresh"
push 0
grid 0 issue db/analyst --outside --database app --access read
push 0
grid 0 provisions db/analyst --show-secrets
cp "$OUT" "$B/credentials"
! timeout 2 bash -c ": <>/dev/tcp/$(address data)/$port" 2>/dev/null || fail "the firewall is open"
ssh -F /dev/null -i "$HOME/.ssh/id_ed25519" -o UserKnownHostsFile="$HOME/.ssh/known_hosts" \
  -N -L "$local_port:127.0.0.1:$port" "root@$(address data)" &
within 30 is 7 analyst 'SELECT n FROM earlier'
table=later
push 0
expect 7 analyst 'SELECT n FROM later'
is_refused denied analyst 'DELETE FROM later'
is_refused denied analyst 'CREATE TABLE own (n int)'
declare_namesake() {
  declare_mesh
  printf '[services.analyst]\nnode = "web"\nconsumes.db.database = "app"\n' >>"$MESH/mesh.toml"
}
declare_namesake
grid 3 push --behind
is_refused denied analyst 'DELETE FROM later'
grid 0 revoke db/analyst
grid 0 issue db/analyst
grid 0 push --behind
is_refused 'authentication failed|Access denied' analyst 'SELECT 1'
push 0
is_refused 'authentication failed|Access denied' analyst 'SELECT 1'
seen "through the tunnel, the account read a later table, could not write, and was refused after its revocation"

settings=$lockout
declare_mesh
grid 0 plan
says "test the login of app on web to db"
[ $kind = mysql ] || says "excludes $(address web), the address of app on web"
push 4
[ $kind = mysql ] || says "excludes $(address web)"
says "the likely cause is the change of db"
is_refused 'no pg_hba.conf entry|Access denied' application 'SELECT 1'
grid 6 status --exit-code
push 4
settings=$cure
push 0
silent excludes
expect 7 application 'SELECT n FROM later'
grid 0 status --exit-code
seen "a change of the server that refused the application failed every push until its cure"

# The machine has a PID namespace of its own.
starts_for_new_consumer() {
  local before
  before=$(at data sh -c 'echo $$')
  neighbours=$1 push 0
  echo $(($(at data sh -c 'echo $$') - before))
}
few=$(starts_for_new_consumer 1)
neighbours=20 push 0
many=$(starts_for_new_consumer 21)
seen "a new consumer started $few processes beside one database, and $many beside 21"
[ $((many - few)) -le $((6 * 20)) ] || fail "an unchanged database costs more than six processes"
