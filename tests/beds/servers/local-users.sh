#!/usr/bin/env bash
# bed: a local user cannot get into a new server of any kind, and a deployed server is reported until it is closed
# needs: root ip nsenter cgroup2 bare
# slow
# all: debian-12
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

edit() { sed -i "$1" "$MESH/mesh.toml"; }
declare_mesh() { # NAME MACHINE
  mkdir -p "$MESH"
  cat >"$MESH/mesh.toml" <<END
mesh.name = "$1"
defaults = { user = "root", firewall = false }
nodes.$2.address = "$(address "$2")"
[services.cache]
node = "$2"
packages = ["redis-server"]
provides = { kind = "redis", host = "127.0.0.1" }
[services.app]
node = "$2"
consumes = ["cache"]
END
}
add_server() { # KIND PACKAGES
  printf '[services.%s]\nnode = "box"\npackages = [%s]\nprovides = { kind = "%s", host = "127.0.0.1" }\n' "$1" "$2" "$1" \
    >>"$MESH/mesh.toml"
  edit "s/^consumes = \[/&\"$1\", /"
}
as_nobody() { at "$1" setpriv --reuid nobody --regid nogroup --clear-groups sh -c "cd / && $2" 2>&1; }
is_refused() { # MACHINE PATTERN COMMAND
  ! as_nobody "$1" "$3" >"$OUT" || fail "nobody ran: $3"
  matches "$2"
}
databases_made_by_hand_are_reported() {
  local name sql='CREATE TABLE t (n int)' declarations
  for name in Old_shop "it's a=b"; do
    at box runuser -u postgres -- sh -c 'cd / && createdb "$1" && PGDATABASE=$1 psql -qc "$2"' sh "$name" "$sql"
  done
  at box runuser -u postgres -- sh -c 'cd / && createdb bare'
  at box mariadb -e "CREATE DATABASE bare; CREATE DATABASE legacy; USE legacy; $sql"
  grid 4 backup --all "$B/backups"
  says "the database it's a=b of postgresql on box is not backed up"
  expect 3 grep -c 'is not backed up' "$OUT"
  silent .incomplete
  declarations=$(sed -n 's/.*to include it, add `\([^`]*\)`.*/\1/p' "$OUT")
  printf '[services]\n%s\n' "$declarations" >>"$MESH/mesh.toml"
  grid 0 push box
  grid 0 backup --all "$B/backups" --verify --accept-empty
  says 'Old_shop on box'
  says 'legacy on box'
  grid 0 backup --all "$B/backups"
  expect 1 grep -c 'is not backed up' "$OUT"
  at box mariadb -e "USE bare; $sql"
  grid 4 backup mysql "$B/mysql.age"
  says 'the database bare of mysql'
  seen "a backup named the databases that were made by hand, until they were declared or accepted"
}
all_are_closed() {
  is_refused box NOAUTH 'redis-cli -e FLUSHALL'
  is_refused box ACCESS_REFUSED 'amqp-declare-queue -q stolen'
  is_refused box 'Only root or rabbitmq' 'rabbitmqctl list_users'
  is_refused box 'Peer authentication failed' 'psql -wU postgres -c "SELECT 1"'
  is_refused box 'does not exist' 'psql -wd postgres -c "SELECT 1"'
  is_refused box 'no password supplied' 'psql -wh 127.0.0.1 -U postgres -c "SELECT 1"'
  for options in '' -uroot '-uroot -h127.0.0.1'; do is_refused box 'Access denied' "mariadb $options -e 'SELECT 1'"; done
  at box sh -c 'cat /etc/grid-servers/*/password; sed "s/.* //" /etc/rabbitmq/conf.d/*' >"$B/passwords"
  expect 2 grep -cxE '[0-9a-f]{64}' "$B/passwords"
  expect "" as_nobody box 'grep -rlsFf - /etc /var/log /var/lib/grid /var/lib/redis' <"$B/passwords"
}
as_app() { # MACHINE MESH ARGUMENT...
  at "$1" sh -c 'redis-cli -e --no-auth-warning -u "$(cat "/var/lib/grid/$0/current/services/app/bindings/cache/uri")" "$@"' "${@:2}"
}
with_password() { at box env "REDISCLI_AUTH=$1" redis-cli PING 2>/dev/null | cut -d' ' -f1; }

new_servers() {
  declare_mesh prod box
  edit 's/"redis", /&data = true, /; /^packages/a check = ["redis-cli", "-e", "DBSIZE"]'
  add_server postgresql '"postgresql"'
  add_server mysql '"mariadb-server"'
  add_server rabbitmq '"rabbitmq-server", "amqp-tools", "nftables"'
  # The servers are installed already when the second push finds them.
  echo 'setup = ["test", "-e", "/run/fixed"]' >>"$MESH/mesh.toml"
  grid 4 push box
  at box touch /run/fixed
  grid 0 push box
  silent "every local user"
  all_are_closed
  expect OK as_app box prod SET prod:app:job queued
  grid 0 backup cache "$B/cache.age" --verify
  expect OK as_app box prod SET prod:app:job lost
  grid 0 restore cache "$B/cache.age" --yes
  databases_made_by_hand_are_reported
  # Under a new name, RabbitMQ starts as if it were new.
  at box sh -c 'echo renamed >/etc/hostname && echo 127.0.0.1 renamed >>/etc/hosts'
  bare reboot box
  all_are_closed
  expect queued as_app box prod GET prod:app:job
  seen "nobody found no way into the four servers, also after a restore and a reboot"
}

reopened_servers() {
  at box sh -ec 'rabbitmqctl -q change_password guest guest
    sed -i "1i host all all 127.0.0.1/32 trust" /etc/postgresql/*/main/pg_hba.conf && systemctl reload postgresql
    mariadb -e "SET PASSWORD = PASSWORD(\"\")"'
  grid 0 push box
  for kind in postgresql mysql rabbitmq; do matches "warning: $kind on box:? admits every local user"; done
  seen "a named push warned of each server that the operator had opened"
}

unusual_machine() {
  at box sh -ec 'printf "%s db.test\n" ::1 127.0.0.1 >>/etc/hosts
    ip6="table ip6 own { chain input { type filter hook input priority 0; tcp dport 6379 drop; }; }" && nft "$ip6"'
  # Like the `cat` of uutils. 275 is splice on x86-64, and 76 elsewhere.
  at box install /dev/stdin /usr/local/bin/cat <<'END'
#!/bin/sh
[ $# = 0 ] && [ -S /dev/stdin ] && [ -p /dev/stdout ] || exec /usr/bin/cat "$@"
exec perl -e '$call = `uname -m` =~ /x86/ ? 275 : 76; 1 while syscall($call, 0, 0, 1, 0, 65536, 0) > 0'
END
  expect ::1 at box sh -c 'getent ahosts db.test | head -n 1 | cut -d" " -f1'
  local MESH=$B/named
  declare_mesh named box
  edit '/^packages/d; s/"127.0.0.1"/"db.test", tls = false, shared = true/; $a packages = ["python3-redis"]\nrun.idle = ["sleep", "infinity"]'
  grid 0 push box
  says "logged in to cache as app"
  grid 0 exec --service app -- python3 -c 'import os, redis
print("answer", redis.from_url(os.environ["REDIS_URL"], socket_connect_timeout=1).ping())'
  says "answer True"
  at box sh -c 'rm /usr/local/bin/cat && nft delete table ip6 own'
  seen 'the login passed a dead IPv6 address and a splicing `cat`, as the client did'
}

shared_server() {
  local MESH=$B/staging former
  declare_mesh staging box
  edit 's/"redis", /&as = "redis", /'
  grid 4 push box
  says "has the accounts of grid."
  ! at box grep -q staging /etc/redis/redis.conf || fail "the refused mesh has an account"
  edit 's/"redis", /&shared = true, /'
  grid 0 push box
  edit 's/, host = "127.0.0.1"//'
  grid 0 push box
  former=$(at box cat /var/lib/grid/staging/setup/.cache.redis)
  expect PONG with_password "$former"
  grid 0 rotate --secret grid-admin-cache
  grid 0 push box
  at box systemctl restart redis-server
  expect NOAUTH with_password "$former"
  grid 0 status --probe --exit-code
  former=$(at box cat /var/lib/grid/staging/setup/.cache.redis)
  edit 's/^node = .*/nodes = []/'
  grid 0 push box
  expect NOAUTH with_password "$former"
  MESH=$B/named grid 0 status --probe --exit-code
  is_refused box NOAUTH 'redis-cli -e FLUSHALL'
  seen "another mesh shared the server, opened it to the network, changed its own password, and left without it"
}

own_server() {
  local MESH=$B/own
  declare_mesh own box
  edit 's/"redis", /&shared = true, /'
  grid 0 push box
  edit 's/shared = true/port = 16400/'
  grid 0 push box
  expect OK as_app box own SET own:app:key value
  ! at box grep -q 'user own' /etc/redis/redis.conf || fail "the former server still has the account"
  is_refused box NOAUTH 'redis-cli -e -p 16400 FLUSHALL'
  at box systemctl disable --quiet --now redis-server@grid-16400
  grid 0 push box
  expect enabled at box systemctl is-enabled redis-server@grid-16400
  expect value as_app box own GET own:app:key
  expect queued as_app box prod GET prod:app:job
  seen "another port gave a mesh a closed server of its own, and closed its account on the shared one"
}

deployed_server() {
  local MESH=$B/old process step
  at old sh -c 'apt-get -qq update && apt-get -qq install redis-server' >"$OUT" 2>&1
  process=$(at old pgrep redis-server)
  declare_mesh old old
  edit 's/"redis", /&data = true, /'
  [ -z "${GRID_BASELINE-}" ] || GRID=$GRID_BASELINE grid 0 push old
  grid 0 push old
  says "admits every local user"
  expect OK as_nobody old 'redis-cli SET old:app:job queued'
  probe_finds access "admits every local user"
  grid 0 status --probe --exit-code
  read -ra step <<<"$(sed -n 's/.*every local user.* run `grid \(exec [^`]*\)` and `grid push old`.*/\1/p' "$OUT")"
  grid 0 "${step[@]}"
  grid 0 push old
  silent "every local user"
  is_refused old NOAUTH 'redis-cli -e FLUSHALL'
  expect "$process" at old pgrep redis-server
  seen "a deployed server stayed open, until the step in the warning closed it without a restart"

  machines new
  edit "s/^node = .*/node = 'new'/; /^nodes/a nodes.new.address = '$(address new)'"
  grid 0 move --yes
  expect queued as_app new old GET old:app:job
  is_refused new NOAUTH 'redis-cli -e FLUSHALL'
  seen "its keys moved to a machine with another password"

  local former
  former=$(at new cat /var/lib/grid/old/current/services/app/bindings/cache/uri)
  edit 's/"redis", /&port = 16400, /'
  grid 4 push --behind
  GRID_STOP_AT=copying GRID_STOP_FILE=$B/stopped "$GRID" --mesh "$MESH" move cache >"$OUT" 2>&1 </dev/null &
  within 60 test -e "$B/stopped"
  is_refused new 'WRONGPASS|NOAUTH' "redis-cli -e -u $former GET old:app:job"
  kill -KILL $!
  wait $! 2>/dev/null || :
  grid 4 push --behind
  expect queued as_app new old GET old:app:job
  follow_advice 0 move
  expect 16400 at new cat /var/lib/grid/old/current/services/app/bindings/cache/port
  expect queued as_app new old GET old:app:job
  is_refused new 'WRONGPASS|NOAUTH' "redis-cli -e -u $former GET old:app:job"
  seen "they moved to another port, after a killed move had been undone"
}

preinstall postgresql box
machines box old
grid 0 init "$B/fresh"
for scenario in new_servers reopened_servers unusual_machine shared_server own_server deployed_server; do "$scenario"; done
