#!/usr/bin/env bash
# bed: RQ runs every job that was queued at a kill of Redis, a move or a backup, and no job spans a restore
# needs: root ip nsenter cgroup2 bare
# needs@valkey: root ip nsenter cgroup2 bare conda:valkey-9
# slow
# default: projects
# all: kills faults shared address valkey
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
preinstall python3 one
machines one two
tar -xzf "$REPOSITORY/tests/fixtures/upgrade/b2ef576b-tunnels.tar.gz" -C "$B" ./identity.txt ./backups
mv "$B/backups" "$B/backups-of-b2ef576b"
export GRID_IDENTITY=$B/identity.txt
APP=/var/lib/grid/bed/current/services/app

# The worker takes the queue `default`. The jobs in `later` wait for `all_jobs_run`.
cat >"$MESH/jobs.py" <<'END'
import os, sys, time
import redis, rq

def record(number, seconds):
    time.sleep(seconds)
    with open("/var/lib/done", "a") as done:
        print(number, file=done)

if __name__ == "__main__":
    queue = rq.Queue(sys.argv[1], connection=redis.from_url(open("bindings/queue/uri").read()))
    for number in sys.argv[3:]:
        queue.enqueue("jobs.record", number, float(sys.argv[2]))
        print(number)
END
cat >"$MESH/mesh.toml" <<END
[mesh]
name = "bed"
[defaults]
user = "root"
firewall = false
[nodes]
one = { address = "$(address one)" }
two = { address = "$(address two)" }
[services.queue]
node = "one"
packages = ["redis-server"]
provides = { kind = "redis" }
[services.app]
node = "one"
packages = ["python3-rq"]
files = [{ path = "jobs.py", source = "jobs.py" }]
consumes.queue = { client = "rq", database = 3, commands = ["client|list"], env = { RQ_REDIS_URL = "uri" } }
run.worker = ["rq", "worker"]
END
worker=one last=0
edit() { sed -i "$1" "$MESH/mesh.toml"; }
admin() { at "$1" sh -c 'REDISCLI_AUTH=$(cat /etc/grid-servers/redis-6379/password) exec redis-cli -e "$@"' sh "${@:2}"; }
enqueue() { # QUEUE SECONDS COUNT
  seq $((last + 1)) $((last + $3)) | at $worker env -C $APP xargs python3 jobs.py "$1" "$2" >>"$B/queued"
  last=$((last + $3))
}
finished() { cat "$BM_DISKS"/*/upper/var/lib/done | sort -n; }
# Each job must run exactly once. The last one shows that the worker runs.
all_jobs_run() {
  at $worker env -C $APP sh -c 'RQ_REDIS_URL=$(cat bindings/queue/uri) rq worker --burst --quiet later'
  enqueue default 0 1
  within 60 is "$(sort -n "$B/queued")" finished
}
is_move_idle() { [ -e "$B/stopped" ] || [ ! -d "/proc/$mover" ]; }
run_until() { # NOTE ARGUMENT...
  rm -f "$B/stopped"
  GRID_STOP_AT=$1 GRID_STOP_FILE=$B/stopped "$GRID" --mesh "$MESH" "${@:2}" >"$OUT" 2>&1 </dev/null &
  mover=$!
  within 180 is_move_idle
  [ -e "$B/stopped" ] || fail "the $2 ended before: $1"
}
kill_run() { kill -KILL "$mover" && { wait "$mover" 2>/dev/null || :; }; }
move_until() { run_until "$1" move queue "$2"; } # NOTE MACHINE
kill_move() { move_until "$@" && kill_run; }
reinstall() {
  ssh-keygen -q -f "$HOME/.ssh/known_hosts" -R "$(address "$1")" >/dev/null 2>&1
  bare down "$1"
  local MACHINES=()
  machines "$1"
}

# The worker deletes its own keys as it stops, so the two counts differ. The summary repeats each,
# unless it stands just above.
counts_keys_twice() {
  [[ $(grep -Ec "queue leaves [0-9]+ $1 behind on one" "$OUT") = [34] ]] || fail "the keys were not counted twice"
}

main() {
  grid 0 push --all
  enqueue later 0 5
  at one systemctl kill --signal KILL redis-server
  within 30 is 5 admin one -n 3 LLEN rq:queue:later
  seen "a kill of Redis lost no job"

  move_until "shutting the writers" two
  enqueue default 2 1
  enqueue default 0 3
  rm "$B/stopped"
  wait $mover || fail "the move failed"
  expect default admin one ACL USERS
  all_jobs_run
  seen "the move let the running job finish, and carried the queued ones"

  enqueue later 0 5
  grid 0 backup --all "$B/backups" --verify
  silent "does not back up"
  reinstall two
  grid 4 push two
  says "the data of queue is empty"
  grid 0 restore --all "$B/backups" --yes
  all_jobs_run
  seen "a reinstalled server got no account until the recovery had restored its jobs"

  edit 's/kind = "redis"/&, data = false/'
  grid 0 push --behind
  grid 0 backup --all "$B/keyless"
  edit 's/, data = false//'
  grid 0 push --behind
  reinstall two
  grid 4 restore --all "$B/keyless" --yes
  says "the backup lacks the keys of queue"
  all_jobs_run
  seen "a recovery from a backup without the keys started the worker"

  grid 0 restore queue "$B"/backups-of-b2ef576b/*/queue.age --yes
  expect $'first\nsecond' admin two -n 3 LRANGE bed:app:jobs 0 -1
  expect queued admin two -n 3 HGET bed:app:job state
  seen "the dump of b2ef576b was restored"

  restores
  stopped_processes

  edit 's/kind = "redis"/&, data = false/'
  grid 0 push --behind
  grid 0 backup --all "$B/backups" --keep 1
  says "(keys) of queue on two is not backed up"
  ls "$B"/backups/*/queue.age >/dev/null
  seen "with data = false, the last backup with the keys stayed"
}

unit() { at one systemctl show --value --property "$2" "grid.bed.$1"; }
query() { at one runuser -u postgres -- env -C / psql -Atqd shop -c "$1"; }
takes_no_job() { # EVENT
  local name
  for name in app.worker.service shop.worker.service shop.report.timer; do expect inactive unit $name ActiveState; done
  expect 2 admin two -n 3 LLEN rq:queue:default
  seen "the stopped processes took no job after $1"
}
visit() { get one / -H 'Host: shop.example' --max-time 90 --output /dev/null; }
push_under_load() {
  local visitor
  rm -f "$B/stop"
  while [ ! -e "$B/stop" ]; do visit && echo ok; sleep 0.2; done >"$B/visits" 2>&1 &
  visitor=$!
  grid 0 push --behind
  touch "$B/stop"
  wait $visitor
  expect ok sort -u "$B/visits"
}
stopped_processes() {
  local needs_worker='check = ["systemctl", "is-active", "grid.bed.NAME.worker"]\nlimits.check = "10s"'
  local counter='["sh", "-c", "echo >>/srv/steps"]'
  edit "/^.services.app.$/a ${needs_worker/NAME/app}\nbuild = $counter\nmigrate = $counter"
  edit "/^.services.blog.$/a run.mailer = ['sleep', 'infinity']"
  edit "/^check.*broken/c ${needs_worker/NAME/blog}"
  grid 0 push --behind

  at one systemctl start --no-block grid.bed.shop.report
  edit '/^.services.app.$/a stopped = ["worker"]'
  edit '/^.services.shop.$/a stopped = ["worker", "report"]'
  grid 0 status
  says "app.worker is in \`stopped\`, but the release on one still runs it"
  push_under_load
  silent "in \`stopped\`"
  expect 2 at one grep -c '' /srv/steps
  expect activating unit shop.report.service ActiveState
  # This leaves a failed run, which the probe must ignore.
  at one systemctl kill --signal KILL grid.bed.shop.report
  enqueue default 0 2
  grid 0 status --probe --exit-code
  says "shop.report is stopped on one"
  grid 0 exec --service app -- test -s bindings/queue/uri

  bare reboot one
  within 90 visit
  takes_no_job "a boot"
  at one systemctl stop grid.bed.shop.mailer
  grid 0 push one
  expect active unit shop.mailer.service ActiveState
  takes_no_job "a repair"
  grid 0 rotate queue/app
  grid 0 push --behind
  takes_no_job "a rotation"
  grid 0 backup queue "$B/waiting.age"
  grid 0 restore queue "$B/waiting.age" --yes
  takes_no_job "a restore"
  grid 0 rollback app
  takes_no_job "a rollback"

  edit '/^.services.blog.$/a stopped = ["worker"]'
  grid 4 push --behind
  says "blog.worker is in \`stopped\`, but runs again on one"
  expect active unit blog.worker.service ActiveState
  edit '/^.services.blog.$/{n;s/worker/mailer/}'
  grid 0 push --keep-versions
  grid 0 rollback blog
  says "blog.mailer is in \`stopped\`, but the version on one has no process of that name"
  seen "a check that undid the stop, and a version without the process, were named"

  edit /^stopped/d
  push_under_load
  all_jobs_run
  expect active unit shop.report.timer ActiveState
  ! at one test -e $APP/../../commands/app/build || fail "the change of stopped has ended the rollback"
  seen "the worker took the waiting jobs, and no request failed"
}
untouched_processes() { unit shop.web.service InvocationID && unit blog.worker.service InvocationID; }
restores() {
  local before
  # This worker is always in a job, and writes the result when it is asked to stop.
  cat >"$MESH/worker.sh" <<'END'
psql "$DATABASE_URL" -c 'CREATE TABLE IF NOT EXISTS results (n int)'
trap 'sleep 1; psql "$DATABASE_URL" -c "INSERT INTO results VALUES (1)" && echo >>/srv/finished; exit' TERM
sleep infinity &
wait
END
  cat >>"$MESH/mesh.toml" <<'END'
[services.db]
node = "one"
packages = ["postgresql"]
provides = { kind = "postgresql", host = "127.0.0.1" }
[services.shop]
node = "one"
consumes = ["db", "queue"]
files = [{ path = "worker.sh", source = "worker.sh" }]
run.web = ["sh", "-c", "exec python3 -m http.server $PORT"]
run.worker = ["sh", "worker.sh"]
run.mailer = ["sh", "-c", "test -e /srv/broken || exec sleep infinity"]
run.report = { command = ["sleep", "infinity"], schedule = "2099-01-01" }
web = { domains = ["shop.example"], https = false }
[services.blog]
node = "one"
consumes = ["db"]
run.worker = ["sleep", "infinity"]
check = ["test", "!", "-e", "/srv/broken"]
END
  grid 0 push --all
  within 30 is 0 query 'SELECT count(*) FROM results'
  grid 0 backup db "$B/db.age"
  before=$(untouched_processes)
  at one sh -ec ': >/srv/finished; touch /srv/broken
    systemctl stop grid.bed.shop.mailer; systemctl start --no-block grid.bed.shop.report'
  grid 0 restore db "$B/db.age" --only shop --yes
  says "the current run of grid.bed.shop.report.service was stopped"
  says "as it was before the restore: grid.bed.shop.mailer.service is not running"
  says "blog is unhealthy on one, as it was before"
  expect 1 at one grep -c '' /srv/finished
  expect 0 query 'SELECT count(*) FROM results'
  expect "$before" untouched_processes
  for name in worker.service report.timer; do expect active unit "shop.$name" ActiveState; done
  for name in mailer report; do expect inactive unit "shop.$name.service" ActiveState; done
  seen "a worker finished its job before an SQL restore, which left the web process and a neighbour running"

  grid 0 backup queue "$B/queue.age"
  grid 0 restore queue "$B/queue.age" --yes
  says "as it was before the restore: grid.bed.shop.mailer.service"
  expect active unit shop.report.timer ActiveState
  at one sh -c 'rm /srv/broken && systemctl restart grid.bed.shop.mailer'
  seen "a worker that was already down failed neither that restore nor one of Redis"

  [ "${GRID_TEST_TIER:-}" = all ] || return 0
  rm -f "$B/stopped"
  GRID_STOP_AT=copying GRID_STOP_FILE=$B/stopped "$GRID" --mesh "$MESH" restore db "$B/db.age" --yes >"$OUT" 2>&1 &
  within 120 test -e "$B/stopped"
  kill -KILL $!
  wait $! 2>/dev/null || :
  for name in shop blog; do expect inactive unit "$name.worker.service" ActiveState; done
  grid 0 push --behind
  for name in shop blog; do expect active unit "$name.worker.service" ActiveState; done
  at one touch /srv/broken
  grid 4 restore db "$B/db.age" --only shop --yes
  says "shop is unhealthy on one: grid.bed.shop.mailer.service"
  at one rm /srv/broken
  grid 0 restart shop
  seen "a push started the workers after a killed restore, and a worker that did not return failed a restore"
}

kills() {
  local here=one there=two phase next
  grid 0 push --all
  # A push finishes a move whose copy is whole, and undoes any other.
  while IFS=: read -r -u 3 phase next; do
    enqueue later 0 2
    enqueue default 2 4
    kill_move "$phase" "$there"
    # shellcheck disable=SC2086
    grid $next
    all_jobs_run
    [[ $next = 4* ]] || read -r here there <<<"$there $here"
  done 3<<END
shutting the writers of queue out on one:4 push --behind
copying:4 push --behind
verifying:0 move queue
switching:0 push --behind
retiring:0 move queue
END
  seen "killed at each phase; each of $last jobs ran once"
  enqueue later 0 2
  kill_move switching "$there"
  bare reboot "$there"
  grid 0 assign queue "$here"
  grid 0 push --behind
  all_jobs_run
  seen "a push brought back the jobs of a killed move that was reverted after a reboot"
}

faults() {
  edit 's/kind = "redis"/&, data = false/'
  grid 0 push --all
  admin one SET stale 1 >/dev/null
  grid 0 assign queue two
  grid 0 push --all
  counts_keys_twice 'keys?'
  enqueue later 0 3
  local pid
  pid=$(at two pidof redis-server)
  edit 's/, data = false//'
  grid 0 push --all
  expect "$pid" at two pidof redis-server
  admin two CONFIG SET appendonly no >/dev/null
  grid 0 push two
  at two systemctl kill --signal KILL redis-server
  within 30 is 3 admin two -n 3 LLEN rq:queue:later
  grid 0 assign queue one
  grid 4 push --all
  says "is an outdated copy on one"
  seen "the key protected a running server without a restart, and stale keys did not pass for its data"

  move_until verifying one
  admin two INCR outsider >/dev/null
  rm "$B/stopped"
  ! wait $mover || fail "the move lost a write"
  says "wrote without an account"
  all_jobs_run

  grid 0 assign queue two
  grid 0 push --all

  grid 0 backup queue "$B/queue.age"
  admin two SET later 1 >/dev/null
  grid 0 restore queue "$B/queue.age" --yes
  says "the replaced keys are kept in"
  expect 0 admin two EXISTS later
  all_jobs_run
  grid 0 status --probe --exit-code
  says grid-replaced-

  grid 0 backup --all "$B/backups"
  at one systemctl stop grid.bed.app.worker
  admin two FLUSHALL >/dev/null
  grid 0 backup --all "$B/backups" --keep 1
  silent "is empty"
  grid 4 restore --all "$B/backups" --yes
  says "no data is missing"
  seen "a restore kept the replaced keys, and an empty queue counted as no loss"
}

shared() {
  edit 's/kind = "redis"/&, host = "127.0.0.1"/'
  cp -r "$MESH" "$B/other"
  sed -i 's/"bed"/"other"/; s/database = 3/database = 4/' "$B/other/mesh.toml"
  grid 0 push --all
  grid 0 backup queue "$B/queue.age"
  MESH=$B/other grid 4 push --all
  says "has the accounts of grid.bed.queue"
  sed -i 's/kind = "redis"/&, shared = true/' "$B/other/mesh.toml"
  MESH=$B/other grid 0 push --all --json
  says "shares its server with grid.bed.queue"
  matches '"kind":"data"[^}]*shares its server'
  grid 4 push --all
  says "shared = true"
  edit 's/kind = "redis"/&, shared = true/'
  grid 0 push --all
  grid 0 backup --all "$B/backups"
  says "because grid.other.queue also uses its server"
  grid 1 restore queue "$B/queue.age" --yes --force
  says "would lose its keys"
  edit 's/node = "one"/node = "two"/'
  grid 0 move
  says "the move leaves queue out"
  counts_keys_twice keys
  worker=two
  all_jobs_run
  seen "two projects deployed, and neither copied nor replaced the server while they shared it"
}

# Takes the provider and the account from `grid init`. The machine has RQ only as a Debian package.
declare_project() { # NAME
  mkdir "$B/$1"
  printf 'flask\ngunicorn\nrq\n' >"$B/$1/requirements.txt"
  printf 'import flask, os\napp = flask.Flask(__name__)\nos.environ["REDIS_URL"]\n' >"$B/$1/app.py"
  sed "s,/var/lib/done,/var/lib/done-$1,; s,bindings/queue,bindings/redis," "$MESH/jobs.py" >"$B/$1/jobs.py"
  grid 0 init "$B/$1" --host "$(address one)" --domain "$1.example"
  sed -i '/^.services.app.$/,${/^\(.services.app.$\|node =\|consumes\)/!d}' "$B/$1/mesh.toml"
  sed -i '/^consumes.redis/s/ }/, commands = ["client|list"] }/' "$B/$1/mesh.toml"
  cat >>"$B/$1/mesh.toml" <<'END'
packages = ["python3-rq"]
files = [{ path = "jobs.py", source = "jobs.py" }]
run.worker = ["sh", "-c", "exec rq worker --url $REDIS_URL"]
END
}
in_project() { at one env -C "/var/lib/grid/$1/current/services/app" sh -c "$2"; }
redis_of() { in_project "$1" "redis-cli --no-auth-warning -u \$(cat bindings/redis/uri) $2"; }
projects() {
  local name
  for name in shop blog; do
    declare_project $name
    MESH=$B/$name grid 0 push --all
    redis_of $name "SET owner $name" >/dev/null
  done
  ! at one redis-cli -e DBSIZE >/dev/null 2>&1 || fail "the package's own server is open"
  bare reboot one
  within 30 is shop redis_of shop "GET owner"
  within 30 is blog redis_of blog "GET owner"
  in_project shop 'python3 jobs.py default 0 1 2 3' >/dev/null
  in_project blog 'python3 jobs.py default 0 4 5 6' >/dev/null
  within 60 is "$(seq 1 3)" at one sort -n /var/lib/done-shop
  within 60 is "$(seq 4 6)" at one sort -n /var/lib/done-blog
  for name in shop blog; do
    MESH=$B/$name grid 0 backup redis "$B/$name.age" --verify
    redis_of $name "SET owner lost" >/dev/null
  done
  MESH=$B/shop grid 0 restore redis "$B/shop.age" --yes
  expect lost redis_of blog "GET owner"
  MESH=$B/blog grid 0 restore redis "$B/blog.age" --yes
  for name in shop blog; do expect $name redis_of $name "GET owner"; done
  seen "two projects on one machine each ran only their own jobs, and restored their own keys"

  local MESH=$B/blog former
  former=$(in_project blog 'cat bindings/redis/uri')
  edit 's/port = 1[0-9]*/port = 16399/'
  grid 4 push --all
  expect blog redis_of blog "GET owner"
  run_until copying move
  kill_run
  ! at one redis-cli -eu "$former" GET owner >/dev/null 2>&1 || fail "the former server accepted a writer during a move"
  expect_format aa5c690b-samples/shut-accounts at one sh -c "cd /var/lib/grid/blog && grep -H '' setup/.*.shut-* && ls .transfer.*"
  grid 4 push --all
  expect blog redis_of blog "GET owner"
  seen "a push reopened the former server after a killed move"
  grid 0 restore redis "$B/blog.age" --yes
  grid 0 push --behind
  expect 16399 in_project blog 'cat bindings/redis/port'
  expect blog redis_of blog "GET owner"
  ! at one redis-cli -eu "$former" GET owner >/dev/null 2>&1 || fail "the former server still has the account"
  seen "after a change of the port, the worker waited for a restore, and its former account was closed"
}

# The layout of `grid init`, with files and a database, on a machine that is replaced.
new_address() {
  edit 's/kind = "redis"/&, host = "127.0.0.1"/; /^two =/d'
  printf '%s\n' 'persist = ["media/"]' 'consumes.db = {}' '[services.db]' 'node = "one"' 'packages = ["postgresql"]' \
    'provides = { kind = "postgresql", host = "127.0.0.1" }' >>"$MESH/mesh.toml"
  grid 0 push --all
  at one touch $APP/media/upload
  enqueue later 0 27
  edit "s/$(address one)/$(address two)/"
  grid 4 push --all
  grid 0 move
  expect inactive at one systemctl is-active grid.bed.app.worker
  worker=two
  all_jobs_run
  enqueue later 0 3
  grid 0 backup --all "$B/backups"
  reinstall two
  rm -r "$MESH/.grid"
  seq $((last - 2)) $last >"$B/queued"
  grid 0 restore --all "$B/backups" --yes
  all_jobs_run
  seen "the jobs followed a new address, and returned after the loss of the machine and the store"
}

valkey() {
  at two sh -c 'apt-get -qq update && apt-get -qq install redis-server && systemctl stop redis-server' >/dev/null 2>&1
  at two rm -f /var/lib/redis/dump.rdb
  tar -C "$TOOLS" -c valkey-9/{bin,lib} | at two tar -xC /usr/lib
  at two sh -ec 'ln -sf /usr/lib/valkey-9/bin/valkey-server /usr/bin/redis-server
    ln -sf /usr/lib/valkey-9/bin/valkey-cli /usr/bin/redis-cli
    sed -i s/Type=notify/Type=exec/ /lib/systemd/system/redis-server.service
    systemctl daemon-reload && systemctl start redis-server'
  edit '0,/^node = "one"/s//node = "two"/'
  grid 0 push --all
  enqueue later 0 5
  admin two HSETEX session EX 9999 FIELDS 1 user maria >/dev/null
  grid 0 backup queue "$B/queue.age" --verify
  admin two DEL session >/dev/null
  grid 0 restore queue "$B/queue.age" --yes
  [ "$(admin two HTTL session FIELDS 1 user)" -gt 9000 ] || fail "the field has lost its expiry"
  grid 4 move queue one
  says "cannot read dumps of the format VALKEY"
  silent "shutting the writers"
  seen "a hash field with an expiry was restored on Valkey 9, and its move to Redis was refused before any pause"
  admin two DEL session >/dev/null
  grid 0 move queue one
  all_jobs_run
  seen "without that field, the jobs moved to Redis"
}

case ${BED_VARIANT-} in address) new_address ;; *) "${BED_VARIANT:-main}" ;; esac
