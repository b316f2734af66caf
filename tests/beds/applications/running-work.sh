#!/usr/bin/env bash
# bed: a push harms no scheduled run, worker or stream, and visitors wait only for their own web process
# needs: root ip nsenter cgroup2 curl bare
# slow
# all: debian-12
#
# A process waits for as long as its file in /srv/gates exists, so the bed decides the order of events.
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

close_gate() { at box touch "/srv/gates/$1"; }
open_gate() { at box rm "/srv/gates/$1"; }
unit() { at "${3:-box}" systemctl show --value --property "$2" "grid.bed.$1.service"; }
visit() { get box "${1:-/}" -H 'Host: shop.example' "${@:2}"; }
release() { echo "$1" >"$MESH/app/version"; }
edit() { sed -i "$1" "$MESH/mesh.toml"; }
read_set_aside() { at box find /var/lib/grid -path "*/set-aside/app/*/$1" -exec cat {} +; }
begin_grid() {
  : >"$OUT"
  grid "$@" &
  command=$!
}
start_job() {
  close_gate job
  at box rm -f /srv/job-url
  at box systemctl start --no-block grid.bed.app.report
  within 30 at box test -s /srv/job-url
}
job_logs_in() { at box sh -c 'redis-cli -u "$(cat /srv/job-url)" PING 2>/dev/null' | grep -qx PONG; }
finish_job() {
  open_gate job
  within 30 is inactive unit app.report ActiveState
}

preinstall python3 box
machines box
at box mkdir /srv/gates
grid 0 init "$B/fresh"
cp -r "$BEDS/support/running_work" "$MESH/app"
release first
cat >"$MESH/mesh.toml" <<END
mesh.name = "bed"
defaults = { user = "root", firewall = false }
nodes.box.address = "$(address box)"
[services.cache]
node = "box"
packages = ["redis-server"]
provides.kind = "redis"
[services.app]
node = "box"
packages = ["python3-uvicorn", "python3-websockets"]
consumes = ["cache"]
files = [{ path = ".", source = "app/" }]
run.web = ["sh", "-c", "exec python3 -B -m uvicorn --lifespan off --port \$PORT server:application"]
run.worker = { command = ["sh", "worker.sh"], systemd.Service.TimeoutStopSec = "1h" }
run.report = { command = ["sh", "job.sh"], schedule = "2099-01-01" }
check.http = "/"
web = { domains = ["shop.example"], https = false, drain_timeout = "2s", overlap = false }
END
edit 's/overlap = false/&, haproxy = ["use_backend handover"]/'
grid 0 push --all
matches "warning: .*HAProxy objects to a line.*'use_backend' ignored"
edit 's/, haproxy = .*]//'
grid 0 push --behind
silent "HAProxy objects"

start_job
grid 0 rotate cache/app
grid 0 plan --behind
says "wait for the scheduled runs of app"
grid 4 push --behind
says "the run of app.report on box still uses it"
probe_finds process "the run of app.report on box still uses it"
job_logs_in || fail "the account was closed under the run"
release second
begin_grid 0 push --behind
within 120 grep -q "waiting up to a minute for report" "$OUT"
finish_job
wait "$command"
! job_logs_in || fail "the old account is still open"
seen "a run kept its account through a rotation and a deploy, and the account closed when the run had ended"

start_job
grid 0 rotate cache/app --cut
grid 0 push --behind
says "the run of app.report on box loses its account on cache"
! job_logs_in || fail "a cut has left the account open"
open_gate job
within 30 is failed unit app.report ActiveState
at box systemctl reset-failed
seen "a cut did not wait, and named the run"

close_gate worker
release third
edit 's/^check.http.*/&\nlimits.apply = "12s"/'
begin_grid 0 push --behind
within 120 is third visit
expect third visit "/?upload-third"
sleep 12
expect deactivating unit app.worker ActiveState
open_gate worker
wait "$command"
silent "was killed"
edit /^limits.apply/d
seen "the new version answered while the worker was still stopping, and TimeoutStopSec extended limits.apply"

close_gate worker
edit 's/server:application/server:missing/'
begin_grid 4 push --behind
within 120 is deactivating unit app.worker ActiveState
expect third visit / --max-time 90
expect deactivating unit app.worker ActiveState
open_gate worker
wait "$command"
says "grid.bed.app.web.service exited"
says "rolled back"
expect active unit app.worker ActiveState
edit 's/server:missing/server:application/'
seen "a web process that crashed was rolled back while the worker was still stopping"

close_gate worker
cp "$MESH/mesh.toml" "$B/alone.toml"
edit 's/^check.http.*/check = ["false"]\nlimits.check = "2s"/'
release unhealthy
begin_grid 4 push --behind
within 120 is deactivating unit app.worker ActiveState
expect third visit / --max-time 90
expect deactivating unit app.worker ActiveState
open_gate worker
wait "$command"
says "check of app"
silent "was killed"
cp "$B/alone.toml" "$MESH/mesh.toml"
release third
seen "so was one that failed its check"

# The push of `fourth` shows that the files of these starts stop no version.
state=$(at box cat /var/lib/grid/bed/current/services/app/state.json)
at box systemctl kill --signal KILL grid.bed.app.web grid.bed.app.worker
within 60 is third visit
within 60 at box grep -qvxF "$state" /var/lib/grid/bed/current/services/app/state.json
# A request turns this file into data, though it shrinks and the process has just started.
start_file=/var/lib/grid/bed/current/services/app/from-start
at box cp "$start_file" /srv/from-start
expect third visit "/?from-start"
release counted
grid 4 push --behind
says 'persist = ["from-start"]'
at box cp /srv/from-start "$start_file"
release third
# A process counts as unhealthy for 10 seconds after a crash.
sleep 11
seen "after a crash, a file that a request had changed stopped a version, and the worker's own file did not"

# These names precede `app`.
for name in a{0..9}; do
  cat >>"$MESH/mesh.toml" <<END
[services.$name]
node = "box"
files = [{ path = "version", source = "app/version" }]
run.main = ["sh", "-c", "grep -q bad version || exec sleep infinity"]
check = ["test", "!", "-e", "/srv/gates/others"]
END
done
grid 0 push --behind
close_gate others
release fourth
begin_grid 0 push --behind
within 120 is fourth visit
kill -0 "$command"
open_gate others
wait "$command"
expect third read_set_aside upload-third
seen "an upload from the time of the old worker's stop was set aside"
seen "the site answered before ten other services had passed their checks"

while [ ! -e "$B/stop" ]; do visit / --max-time 90 || echo failed; sleep 0.1; done >"$B/visits" 2>&1 &
visitor=$!
release bad
grid 4 push --behind
within 30 is fourth tail -n 1 "$B/visits"
touch "$B/stop"
wait "$visitor"
expect $'fourth\nbad\nfourth' uniq "$B/visits"
seen "a rollback after the end of the hold failed no request"

begin_download() {
  close_gate download
  : >"$B/download"
  visit /download --no-buffer --max-time 300 >"$B/download" 2>&1 &
  download=$!
  within 30 grep -q tick "$B/download"
}
deploy_with_streams() { # VERSION
  local events socket download
  begin_download
  : >"$B/events"
  : >"$B/socket"
  visit /events --no-buffer --max-time 300 >"$B/events" 2>&1 &
  events=$!
  visit /socket --no-buffer --max-time 300 -H 'Connection: Upgrade' -H 'Upgrade: websocket' \
    -H 'Sec-WebSocket-Version: 13' -H "Sec-WebSocket-Key: $(head -c 16 /dev/zero | base64)" >"$B/socket" 2>&1 &
  socket=$!
  within 30 grep -aq tick "$B/events"
  within 30 grep -aq tick "$B/socket"
  # The streams then belong to a worker that a reload has replaced.
  [ -z "${2-}" ] || at box systemctl reload grid-balancer
  release "$1"
  begin_grid 0 push --behind
  within 120 is deactivating unit app.web ActiveState
  # The temporary instance answers meanwhile.
  [ "${2-}" ] || expect "$1" visit "/?upload-$1"
  open_gate download
  wait "$download" || fail "the download was cut: $(cat "$B/download")"
  wait "$command"
  says "closed the remaining streams (2)"
  silent "ended before a response"
  silent "was killed"
  expect "" at box journalctl --quiet UNIT_RESULT=timeout
  if [ -d "/proc/$events" ] || [ -d "/proc/$socket" ]; then fail "a stream is still open"; fi
  expect "$1" visit
}
cp "$B/alone.toml" "$MESH/mesh.toml"
deploy_with_streams fifth reload
visit /chunked --no-buffer --max-time 300 >"$B/chunked" 2>&1 &
within 30 grep -qs tick "$B/chunked"
begin_download
release killed
begin_grid 0 push --behind
within 120 is deactivating unit app.web ActiveState
# This shortens the hold.
at box sh -c 'sed -i "s/ .*/ 1/" /run/grid-balancer/holding.*'
within 30 is "" at box find /run/grid-balancer -name 'holding.*'
at box systemctl kill --kill-whom main --signal KILL grid.bed.app.web
wait "$command"
says "warning: app on box: cut the responses of unknown length (1)"
says "warning: app on box: the process ended before a response"
says "warning: app on box: the hold of requests expired"
seen "a cut chunked response, a download whose process was killed and an expired hold were warnings"
begin_download
release patient
edit 's/^run.web = \(.*\)/run.web = { command = \1, systemd.Service.TimeoutStopSec = "2h" }/'
edit 's/^check.http.*/&\nlimits.check = "2m"/'
close_gate start
close_gate worker
begin_grid 0 push --behind
within 120 is deactivating unit app.web ActiveState
visit / --max-time 120 >"$B/held" 2>&1 &
visitor=$!
wait "$download" || :
sleep 25
open_gate start
wait "$visitor" || :
expect patient cat "$B/held"
open_gate worker
wait "$command"
says "warning: app on box: cut the remaining downloads (1)"
silent "hold of requests expired"
seen "a held request outlasted an endless download and a slow start"
edit 's/overlap = false/overlap = true/'
release overlapping
grid 0 push --behind
says "set aside state.json"
silent "lacks the files"
seen "the start-up file of a worker that had started after the hold was only a note"
deploy_with_streams sixth
seen "an event stream and a WebSocket were closed, and uvicorn finished a download, with and without overlap"

warns_of_kill() { # ARGUMENT...
  grid 0 "$@"
  matches 'warning: .*grid.bed.app.worker.service was killed.*run.worker.systemd.Service.TimeoutStopSec'
}
edit 's/"1h"/"1s"/; s/overlap = true/overlap = false/; s|^check.http.*|&\npersist = ["uploads/"]|'
close_gate worker
release seventh
warns_of_kill push --behind
expect sixth read_set_aside upload-sixth
warns_of_kill restart app
warns_of_kill backup app "$B/app.age" --stop
edit /^run.worker/d
warns_of_kill push --behind
seen "a push, a restart, a backup and the removal of the worker each warned of its kill"

GRID_STOP_AT=reopening GRID_STOP_FILE=$B/stopped "$GRID" --mesh "$MESH" backup app "$B/paused.age" --stop 2>/dev/null &
backup=$!
within 120 test -e "$B/stopped"
at box rm -f /srv/job-url
grid 4 run app report
says "has paused app"
at box test ! -e /srv/job-url
rm "$B/stopped"
wait "$backup"
grid 0 run app report
seen "no job started while its service was paused"

machines added
cat >>"$MESH/mesh.toml" <<END
[nodes.added]
address = "$(address added)"
[services.tasks]
nodes = ["box"]
files = [{ path = "worker.sh", source = "app/worker.sh" }]
run.idle = ["sleep", "infinity"]
run.beat = { command = ["sh", "worker.sh"], everywhere = false, systemd.Service.TimeoutStopSec = "1h" }
END
grid 0 push --all
edit 's/^nodes = .*/nodes = ["added", "box"]/'
grid 0 push --behind
expect active unit tasks.beat ActiveState box
expect inactive unit tasks.beat ActiveState added
edit 's/^nodes = .*/nodes = ["added"]/'
drop_ins=/etc/systemd/system/grid.bed.tasks.beat.service.d
at added sh -c "mkdir $drop_ins && printf '[Service]\nExecStartPre=/bin/false\n' >$drop_ins/fault.conf"
begin_grid 4 push --behind
within 120 is deactivating unit tasks.beat ActiveState box
sleep 3
expect "" at added journalctl --quiet --unit grid.bed.tasks.beat
open_gate worker
wait "$command"
says "tasks.beat runs on no machine"
at added rm -r "$drop_ins"
grid 0 push --behind
silent "runs on no machine"
expect inactive unit tasks.beat ActiveState box
expect active unit tasks.beat ActiveState added
seen "a daemon with everywhere = false stayed on its machine, and started elsewhere only after it had stopped"

edit 's/^nodes = .*/nodes = ["added", "box"]/; s/everywhere = false/everywhere = true/'
grid 0 push --behind
edit 's/everywhere = true/everywhere = false/'
grid 0 push --behind
grid 0 rollback tasks
expect active unit tasks.beat ActiveState added
expect inactive unit tasks.beat ActiveState box
edit 's/^\[nodes.added\]/&\nhold = "repair"/'
grid 0 push --behind
says "tasks.beat runs only on added, which is on hold"
edit /^hold/d
seen "it stayed single in a rollback to before that key, and its machine on hold was a warning"

for name in added box; do at "$name" install /dev/stdin /srv/celery <<<$'#!/bin/sh\nexec sleep infinity'; done
# Without the key, this is the state that an earlier release of grid has left.
cat >>"$MESH/mesh.toml" <<END
[services.cron]
nodes = ["added", "box"]
run.idle = ["sleep", "infinity"]
run.beat = { command = ["/srv/celery", "beat"], everywhere = true }
END
grid 0 push --behind
idle=$(unit cron.idle InvocationID)
edit 's/, everywhere = true//'
grid 0 push --all
says "the scheduler cron.beat also runs on box"
expect "$idle" unit cron.idle InvocationID
echo 'env.VERSION = "2"' >>"$MESH/mesh.toml"
grid 0 push --behind
silent "also runs on"
expect active unit cron.beat ActiveState added
expect inactive unit cron.beat ActiveState box
edit '/^.services.cron/,$d'
seen "the default of everywhere restarted nothing, and left one scheduler after the next version"

# With `apply`, this neighbour restarts alone and before `app`. Its new version is in a job when the rollback begins.
cp "$MESH/mesh.toml" "$B/before.toml"
cat >>"$MESH/mesh.toml" <<END
[services.a0]
node = "box"
files = [{ path = ".", source = "app/" }]
apply = ["sh", "-c", "! grep -q steady version || touch /srv/gates/worker"]
run.main = { command = ["sh", "worker.sh"], systemd.Service.TimeoutStopSec = "1h" }
END
release steady
grid 0 rollback tasks --end
grid 0 push --behind
open_gate worker
release crashing
edit 's/server:application/server:missing/'
begin_grid 4 push --behind
within 120 at box test -e /srv/gates/worker
expect steady visit / --max-time 90
expect deactivating unit a0.main ActiveState
open_gate worker
wait "$command"
silent "was killed"
cp "$B/before.toml" "$MESH/mesh.toml"
release steady
seen "a rollback restored the web service while a neighbour's worker was still stopping"

start_job
edit 's/^run.report/# &/'
grid 0 push --behind
grid 0 rotate cache/app
begin_grid 0 push --behind
within 120 grep -q "waiting up to a minute for report" "$OUT"
job_logs_in || fail "the account was closed under a run without a timer"
finish_job
wait "$command"
edit 's/^# run.report/run.report/'
grid 0 push --behind
seen "a run that had outlived its timer kept its account too"

edit 's/^provides.kind.*/&\nprovides.host = "127.0.0.1"/'
grid 0 push --behind --dry-run
says "the server of cache on box keeps listening on every address"
edit /^provides.host/d

start_job
grid 0 revoke cache/app
grid 0 push --behind
says "the run of app.report on box loses its account on cache"
! job_logs_in || fail "a revocation has left the account open"

cat >>"$MESH/mesh.toml" <<END
[services.shop]
node = "box"
consumes = ["cache"]
persist = ["uploads/"]
files = [{ path = ".", source = "app/" }]
migrate = ["sh", "-c", "echo >>/srv/migrations"]
run.web = ["sh", "-c", "exec python3 -B -m uvicorn --lifespan off --port \$PORT server:application"]
run.worker = { command = ["sh", "queue_worker.sh"], count = 1, systemd.Service = { TimeoutStopSec = "1h", RuntimeDirectory = "shop" } }
check.http = "/"
web = { domains = ["copies.example"], https = false, overlap = false }
END
SHOP=/var/lib/grid/bed/current/services/shop
URI=$SHOP/bindings/cache/uri
set_count() { edit "/queue_worker/s/count = [0-9]*/count = $1/"; }
visit_shop() { get box / -H 'Host: copies.example'; }
invocations() { for name; do unit "shop.$name" InvocationID; done; }
copies() {
  at box sh -c 'for pid in $(systemctl show --value --property MainPID "grid.bed.shop.worker*"); do
    [ "$pid" = 0 ] || cat "/run/copy.$pid"; done' | sort
}
has_copies() { is "$(seq -f "%g $2 $(at box cat $URI)" "$1")" copies; } # COUNT VERSION
load() {
  local job=0
  until [ -e "$B/loaded" ]; do
    at box sh -c "redis-cli -e -u \$(cat $URI) RPUSH bed:shop:jobs $((++job))" >/dev/null 2>&1 && echo $job >>"$B/queued" || echo failed
    visit_shop || echo failed
    sleep 0.2
  done >"$B/visits" 2>&1
}
release one
grid 0 push --behind
has_copies 1 one || fail "$(copies)"
first=$(invocations web worker)
load &
loader=$!
set_count 4
release two
at box sh -c "mkdir $SHOP/media && echo first >$SHOP/orders"
close_gate visitors
grid 0 push --keep-versions
open_gate visitors
says "started shop.worker_2, shop.worker_3, shop.worker_4"
has_copies 4 one || fail "$(copies)"
release one
second=$(invocations worker_2)
grid 0 ps shop
matches 'shop.worker_4 +box +running'
close_gate busy
set_count 2
begin_grid 0 push --behind
within 120 is deactivating unit shop.worker_4 ActiveState
sleep 1
open_gate busy
wait "$command"
has_copies 2 one || fail "$(copies)"
close_gate copy-4
set_count 4
grid 4 push --behind
says "copy 4 cannot start"
has_copies 2 one || fail "$(copies)"
open_gate copy-4
set_count 2
expect "$first"$'\n'"$second" invocations web worker worker_2
echo 'stopped = ["worker"]' >>"$MESH/mesh.toml"
grid 0 push --keep-versions
expect "" copies
grid 0 ps shop
matches 'shop.worker +box +stopped'
edit '$d'
grid 0 push --keep-versions
has_copies 2 one || fail "$(copies)"
expect "${first%$'\n'*}" invocations web
touch "$B/loaded"
wait "$loader"
expect one sort -u "$B/visits"
within 60 is "$(cat "$B/queued")" at box sort -n /srv/done
expect 1 at box grep -c '' /srv/migrations
seen "1, 4, 2, a crashing copy and a stop restarted nothing, and lost no request and none of $(wc -l <"$B/queued") jobs"

grid 0 logs shop --process worker
says "shop.worker_4["
silent "shop.web"
at box systemctl stop grid.bed.shop.worker_2
grid 6 status --probe --exit-code
says "shop.worker_2 stopped"
at box systemctl stop grid.bed.shop.worker
at box test -d /run/shop || fail "the first copy has deleted the shared runtime directory"
release two
set_count 3
grid 4 push --behind
says "media/photo"
says "orders"
silent "state-"
at box rm -r $SHOP/media $SHOP/orders
grid 0 push --behind
has_copies 3 two || fail "after a deploy: $(copies)"
grid 0 rotate cache/shop
grid 0 push --behind
has_copies 3 two || fail "after a rotation: $(copies)"
grid 0 rollback shop
has_copies 3 one || fail "after a rollback: $(copies)"
set_count 2
grid 0 push --behind
has_copies 2 one || fail "during a rollback: $(copies)"
second=$(invocations worker_2)
grid 0 backup shop "$B/shop.age"
grid 0 restore shop "$B/shop.age" --yes
has_copies 2 one && [ "$(invocations worker_2)" != "$second" ] || fail "after a restore: $(copies)"
bare reboot box
within 90 has_copies 2 one
seen "a deploy, a rotation, a rollback, a restore and a reboot each left the declared copies"
