#!/usr/bin/env bash
# bed: an operator opens the databases, runs jobs and commands, reads logs and turns visitors away, also in a container
# needs: root ip nsenter cgroup2 curl busybox python3 redis-server bare
# slow
# all: debian-12
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
# shellcheck source=tests/beds/support/engines.sh
. "$BEDS/support/engines.sh"
# shellcheck source=tests/beds/support/on-call-maintenance.sh
. "$BEDS/support/on-call-maintenance.sh"

[ "$engine" != podman ] || preinstall podman web1
preinstall postgresql web2
machines web1 web2
install_engine web1 &
grid 0 init "$B/fresh"
busybox_layer "$B/base"
program_layer "$B/base" /usr/bin/redis-{server,cli}
oci_layout "$MESH/oci" '{"Env": ["PATH=/bin:/usr/bin"]}' "$B/base"
cat >"$MESH/nightly.sh" <<'END'
echo >>/var/lib/runs
echo "run $(wc -l </var/lib/runs) with $DATABASE_URL"
while [ -e /var/lib/wait ]; do sleep 0.1; done
echo "the last line"
[ ! -e /var/lib/fail ]
END
cat >"$MESH/mesh.toml" <<END
mesh.name = "shop"
defaults = { user = "root", firewall = false }
nodes.web1.address = "$(address web1)"
nodes.web2.address = "$(address web2)"
[services.db]
node = "web2"
packages = ["postgresql"]
provides = { kind = "postgresql" }
[services.cache]
node = "web2"
packages = ["redis-server"]
provides = { kind = "redis" }
[services.box]
node = "web1"
image = { path = "oci", port = 6379 }
run.main = ["sh", "-c", "touch /acl && exec redis-server --aclfile /acl --protected-mode no"]
run.tick = { command = ["echo", "tick from the image"], schedule = "yearly" }
provides = { kind = "redis", host = "127.0.0.1", port = 6400 }
[services.app]
nodes = ["web1", "web2"]
files = [{ path = "nightly.sh", source = "nightly.sh" }]
consumes = { db = {}, cache = { database = 3 } }
run.worker = ["sleep", "infinity"]
run.nightly = { command = ["sh", "nightly.sh"], schedule = "yearly" }
run.broken = { command = ["sh", "-c", "seq 60000; echo no such table; exit 3"], schedule = "yearly" }
END
declare_blog
wait $!
grid 0 issue box/visitor --outside
grid 0 push --all

on_terminal() { # CODE [EXPECTED KEYS]... -- ARGUMENT...
  local wanted=$1 code=0 dialogue=()
  shift
  while [ "$1" != -- ]; do dialogue+=("$1") && shift; done
  TERM=xterm python3 "$REPOSITORY/tests/terminal.py" "${dialogue[@]}" -- "$GRID" --mesh "$MESH" "${@:2}" >"$OUT" || code=$?
  [ "$code" = "$wanted" ] || fail "grid ${*:2} exited with $code, not $wanted"
}
with_input() { "$GRID" --mesh "$MESH" "${@:2}" <<<"$1"; }
# Starts grid with its output in $B/NAME.out.
in_background() { # NAME ARGUMENT...
  "$GRID" --mesh "$MESH" "${@:2}" >"$B/$1.out" 2>&1 &
}
shows() { grep -qsF -- "$2" "$B/$1.out"; }
runs() { at web1 cat /var/lib/runs | wc -l; }

passwords=$B/passwords
at web2 sh -c 'cd /var/lib/grid/shop/current/services && awk "FNR == 1" app/bindings/*/password cache/grants.txt' >"$passwords"
expect 3 grep -c .... "$passwords"
has_no_password() { ! grep -qaFf "$passwords" "$@" || fail "a password is in $*"; }

redis_fails() { # COMMANDS MESSAGE
  local code=0
  with_input "$1" connect cache/app >"$OUT" 2>&1 || code=$?
  [ $code = 1 ] || fail "$1 exited with $code, not 1"
  says "$2"
}
redis_replies() {
  local list='shop:app:list'
  with_input "RPUSH $list "'"ERR a,\"b\"\n" "\x00\xff\\" "" NULL'"
LRANGE $list 0 -1
GET shop:app:absent
DEL $list" connect cache/app >"$OUT"
  printf '4\nERR a,"b"\n\n\0\377\\\n\nNULL\n\n1\n' | cmp - "$OUT" || fail "the replies are not in the raw format"
  redis_fails $'SET other:key 1\nECHO next' '1 command failed'
  says NOPERM
  says next
  redis_fails $'MULTI\nINCR shop:app:key\nEXEC' 'not an integer'
  redis_fails 'CLIENT LIST' NOPERM
  redis_fails 'ECHO "open' 'Invalid argument'
}
clients() {
  with_input 'CREATE TABLE t (n int); INSERT INTO t VALUES (7)' connect db/app >"$OUT"
  expect $'7\tshop.app.1\tapp' with_input 'COPY (SELECT n, session_user, current_database() FROM t) TO STDOUT' connect db/app
  expect $'postgres\tapp' with_input 'COPY (SELECT session_user, current_database()) TO STDOUT' connect db/app --admin
  ! with_input 'SELECT * FROM absent_table; DROP TABLE t' connect db/app >"$OUT" 2>&1 || fail "a failed statement passed"
  says 'does not exist'
  on_terminal 0 'app=> ' $'SELECT pg_sleep(600), \'slow\';\r' "'slow'" $'\x03' 'app=> ' $'SELECT n * 6 FROM t;\r' ' 42' $'\\q\r' \
    -- connect db/app
  has_no_password "$OUT"

  expect OK with_input 'SET shop:app:key value' connect cache/app
  redis_replies
  with_input 'INFO keyspace' connect cache --admin >"$OUT"
  says db3:keys=1
  on_terminal 0 '[3]> ' $'GET shop:app:key\r' '"value"' $'quit\r' -- connect cache/app --admin
  has_no_password "$OUT"
  expect shop.visitor.1 with_input 'ACL WHOAMI' connect box/visitor
  on_terminal 0 '6379> ' $'PING\r' PONG $'quit\r' -- connect box/visitor
  grid 0 history
  says 'connect cache --admin'
  seen "psql and redis-cli took input and a terminal, as the account and as the admin, also in a container"
}
no_password_is_an_argument() {
  local sessions=() target greeting
  for target in db/app cache/app 'cache --admin'; do
    greeting='ECHO ready'
    [ "$target" != db/app ] || greeting="SELECT 'ready';"
    # shellcheck disable=SC2086
    { echo "$greeting" && within 180 test -e "$B/end"; } |
      "$GRID" --mesh "$MESH" connect $target >"$B/session${#sessions[@]}.out" &
    within 60 shows "session${#sessions[@]}" ready
    sessions+=($!)
  done
  # The machines' processes are visible here.
  cat /proc/[0-9]*/cmdline >"$B/arguments" 2>/dev/null || :
  touch "$B/end"
  wait "${sessions[@]}"
  grep -qa -e '-U.shop.app.1' "$B/arguments" || fail "the arguments of psql were not seen"
  has_no_password "$B/arguments"
  seen "no password was in the arguments of a process"
}
jobs_run_once() {
  local joined code=0
  grid 0 run app nightly
  matches 'web1 \| run 1 with postgresql://shop.app.1:\[redacted\]@'
  says 'the last line'
  at web2 test ! -e /var/lib/runs
  grid 4 run app broken
  says 'no such table'
  expect 60000 grep -cE '^web1 \| [0-9]+$' "$OUT"
  expect '' at web1 find /run/systemd/units -name 'log-rate-limit-burst:*broken*'
  grid 0 run box tick
  says 'tick from the image'

  at web1 touch /var/lib/wait /var/lib/fail
  on_terminal 254 'run 2 with' $'\x03' -- run app nightly
  silent 'run 1 with'
  in_background joined run app nightly
  joined=$!
  within 60 shows joined 'run 2 with'
  at web1 rm /var/lib/wait
  wait $joined || code=$?
  expect 4 echo $code
  shows joined 'the last line'
  expect 2 runs
  at web1 rm /var/lib/fail
  grid 0 run app nightly
  seen "a job ran on one machine, outlived Ctrl-C, and was joined"
}
commands() {
  expect 3 with_input '' run app -- sh -c 'cat bindings/cache/database; echo'
  grid 7 run app --node web2 -- sh -c 'test -d /etc/postgresql && exit 7'
  expect $'a\tb' with_input $'a\tb' run box -- cat
  on_terminal 5 '# ' $'test -e /bin/busybox && exit 5\r' -- run box -- sh
  seen "commands ran on one machine and in a container, and gave their exit codes"
}
server_logs() {
  local follower
  grid 0 logs db
  says 'relation "absent_table" does not exist'
  says 'systemd[1]'
  grid 0 logs db -n 2
  expect 2 grep -c '^web2 |' "$OUT"
  grid 0 logs cache --since 1h
  says 'Ready to accept connections'
  grid 0 logs cache --since +1h
  silent 'Ready to accept connections'
  on_terminal 0 -- logs box
  says 'Ready to accept connections'
  grid 4 logs db -f --since nonsense
  in_background follower logs db -f -n 1
  follower=$!
  within 60 shows follower 'web2 |'
  at web2 systemctl stop 'postgresql@*'
  within 60 shows follower 'database system is shut down'
  within 60 shows follower 'Stopped postgresql@'
  kill $follower
  at web2 sh -c 'echo "not a setting" | tee -a /etc/postgresql/*/main/postgresql.conf' >/dev/null
  grid 0 logs db
  says 'database system is shut down'
  at web2 sh -c 'sed -i "\$d" /etc/postgresql/*/main/postgresql.conf && pg_ctlcluster "$(ls /etc/postgresql)" main start'
  seen "the logs had the servers' files, also of a server that could not start"
}

scenarios clients no_password_is_an_argument jobs_run_once commands server_logs \
  list_processes turn_visitors_away deploy_during_maintenance end_maintenance
