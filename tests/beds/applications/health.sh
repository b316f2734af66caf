#!/usr/bin/env bash
# bed: on a bare machine, a push and the probe read back the state of processes, sockets, jobs and packages
# needs: root ip nsenter cgroup2 bare
# tier: all
# slow
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

declare_app() { # LINE...
  printf '%s\n' 'mesh.name = "bed"' 'defaults.firewall = false' '[nodes]' "one = { address = \"$(address one)\", user = \"root\" }" \
    '[services.app]' 'node = "one"' 'files = [{ path = ".", source = "app/" }]' 'limits = { check = "3s" }' "$@" >"$MESH/mesh.toml"
}
unit() { at one systemctl show --value --property "$2" "grid.bed.app.$1"; }
release() { echo "$1" >"$MESH/app/version"; }
probe() { grid "$1" status --probe --exit-code; }
lines() { at one sh -c "cat $1 2>/dev/null | wc -l"; }

machines one
grid 0 init "$B/fresh"
mkdir "$MESH/app"
release 1
cat >"$MESH/app/start.sh" <<'END'
#!/bin/sh
seq 40
perl -e '$task = fork or exec "sleep 999"; $SIG{TERM} = sub { sleep 1; system "echo $ENV{HOME} >>/srv/stopped" unless waitpid $task, 1; exit }; sleep'
END
chmod +x "$MESH/app/start.sh"
worker='run.w = ["./start.sh"]'
declare_app "$worker" 'packages = ["hello"]'
grid 0 push one
grid 0 restart app
expect /root at one cat /srv/stopped
seen "a worker behind a script without exec gets SIGTERM before its own child, time to finish, and a HOME"

# systemd's "Started" line may come before or after the worker's output.
grid 0 logs app --since 1h -n 1000
last_lines=$(tail -n 2 "$OUT")
grid 0 logs app --since 1h -n 2
expect "$last_lines" cat "$OUT"
matches ': 40$'
seen "grid logs -n shows the last lines"

declare_app 'run.w = { command = ["./start.sh"], systemd.Unit.Requires = "missing.service" }'
grid 4 push one
says "Unit missing.service not found"
declare_app 'run.w = { command = ["./start.sh"], systemd.Service.WorkingDirectory = "app" }'
grid 4 push one
says "not absolute"
declare_app 'run.w = ["sh", "-c", "seq 40; echo the cause; exit 1"]'
grid 4 push one
says "the cause"
seen "a restart that systemd refuses fails the push, and a crash shows the end of the journal"

declare_app "$worker" 'packages = ["hello"]'
grid 0 push one
probe 0
for fault in "systemctl disable grid.bed.app.w:is disabled" "dpkg --remove hello:package hello is not installed"; do
  at one sh -c "${fault%:*}" >/dev/null 2>&1
  probe 6
  says "${fault#*:}"
  grid 0 push one
  silent "nothing to repair"
  probe 0
done
at one hello >/dev/null
seen "the probe finds a disabled unit and a removed package, and a push repairs both"

cat >"$MESH/app/server.pl" <<'END'
# Answers on the socket from systemd, and deletes the files in its arguments when it stops.
$SIG{TERM} = sub { unlink @ARGV; exit };
open my $listener, "<&=", 3 or die $!;
while (accept my $client, $listener) { print $client "answer" }
END
# shellcheck disable=SC2016 # for Perl
ask() { at one perl -MIO::Socket -e 'alarm 30; print readline(IO::Socket::UNIX->new("/run/x/s") or die $!)'; }
runtime='systemd.Service.RuntimeDirectory = "x"'
group='systemd.Socket.SocketGroup = "www-data"'
declare_app 'user = "app"' "run.web = { command = ['perl', 'server.pl'], socket = '/run/x/s', $runtime, $group }" \
  "run.sweep = { command = ['true'], schedule = '2099-01-01', $runtime }"
grid 0 push one
socket=$(unit web.socket InvocationID)
grid 0 restart app
expect answer ask
at one systemctl stop grid.bed.app.web.service 2>/dev/null
at one systemctl start grid.bed.app.sweep.service
expect answer ask
expect "$socket" unit web.socket InvocationID
expect www-data at one stat -c %G /run/x/s
seen "a socket in a RuntimeDirectory keeps its group, and outlasts a restart, a stop, and a job with the same directory"

at one rm /run/x/s
probe 6
says "the socket file /run/x/s of grid.bed.app.web.socket is missing"
grid 0 push one
expect answer ask
declare_app "run.web = { command = ['perl', 'server.pl', '/run/x/s'], socket = '/run/x/s' }"
grid 0 push one
expect answer ask
grid 0 restart app
says "the restart deleted /run/x/s"
expect answer ask
seen "a push restores a socket file that an operator or the stopping process deleted"

job() { echo "run.job = { command = [\"sh\", \"-c\", \"echo >>/srv/runs; $1\"], schedule = \"$2\"${3:+, $3} }"; }
hours_ago() { date -u -d "$1 hours ago" +%H:%M; }
backdate() { at one sh -c 'systemctl stop grid.bed.app.job.timer; touch -d "3 hours ago" /var/lib/systemd/timers/stamp-grid.bed.app.job.timer'; }
declare_app "$(job true "$(hours_ago 4)")"
grid 0 push one
backdate
at one systemctl start grid.bed.app.job.timer
declare_app "$(job true "$(hours_ago 2)")"
grid 0 push one
backdate
declare_app
grid 0 push one
declare_app "$(job true "$(hours_ago 2)")"
grid 0 push one
sleep 2
expect 0 lines /srv/runs
seen "a push runs no job whose hour changes, or whose timer returns"

# The new time of day lies between the timer's start and the push, as 04:00 does for a push at noon.
for option in "" "systemd.Timer.Persistent = 'no'"; do
  sleep 1
  passed=$(date -u '+%T UTC')
  declare_app "$(job true "$passed" "$option")"
  grid 0 push one
  sleep 2
  expect 0 lines /srv/runs
  expect "$passed" eval "unit job.timer NextElapseUSecRealtime | cut -d' ' -f3-"
done
seen "a job whose new time of day has passed since its timer started waits for the next day"

declare_app "$(job 'sleep 60' 2099-01-01 'timeout = "1s"')"
grid 0 push one
at one systemctl start grid.bed.app.job.service 2>/dev/null || :
release 2
grid 0 push one
bare reboot one
probe 6
says "app.job failed (last run: timeout"
# shellcheck disable=SC2016 # for the job's shell
declare_app "$(job 'until test -e /srv/go; do sleep 0.2; done; cat version $GRID_RELEASE/version >/srv/read' '*:*:0/2')"
grid 0 push one
within 10 is start unit job.service SubState
for version in 3 4 5; do
  release $version
  grid 0 push one
done
# A run is overdue a second after the next one was due.
sleep 3
probe 6
says "app.job overdue"
sed -i 's/^run.job = .*/run.renamed = { command = ["true"], schedule = "daily" }/' "$MESH/mesh.toml"
grid 0 push one
says "its current run continues"
at one touch /srv/go
within 10 is dead unit job.service SubState
expect "2 2" at one xargs -a /srv/read
release 6
grid 0 push one
expect 2 at one sh -c 'ls /var/lib/grid/bed/releases | wc -l'
seen "a job's timeout and failure outlast a push and a reboot; a slow one is overdue, and finishes in its directory after a rename"

declare_app 'run.w = { command = ["sh", "-c", "trap : TERM; while :; do sleep 1; done"], systemd.Service.TimeoutStopSec = "2" }'
grid 0 push one
grid 0 restart app
says "was killed, because it had not stopped after 2s"
seen "a push notes a process that had to be killed"

crash='run.w = ["sh", "-c", "sleep 15; exit 1"]'
declare_app "$crash"
grid 0 push one
within 60 is 2 unit w.service NRestarts
probe 6
says "failed twice in ten minutes"
grid 4 push one
declare_app "$worker" 'rollout = { waves = [1], soak = "1s" }'
grid 0 push one
declare_app "$crash" 'rollout = { waves = [1], soak = "20s" }'
grid 4 push one
says "rollout of app halted"
at one pgrep start.sh >/dev/null || fail "the last completed version does not run"
seen "a version that crashes after 15 s fails the probe, its repair and its soak"

cat >"$MESH/app/slow.py" <<'END'
import time
def application(request, respond):
    open("/srv/started", "w")
    time.sleep(8)
    respond("200 OK", [])
    return [b"finished"]
END
declare_app 'packages = ["gunicorn"]' 'consumes = ["db"]' 'run.web = ["gunicorn", "--bind", "0.0.0.0:8000", "slow"]' \
  '[services.db]' 'node = "one"' 'packages = ["postgresql"]' 'provides = { kind = "postgresql" }'
grid 0 push one
get one :8000 >"$B/response" &
within 30 at one test -e /srv/started
at one systemctl restart grid.bed.app.web
wait $!
expect finished cat "$B/response"
unit web.service After | grep -qw postgresql.service || fail "the process does not start after its provider"
at one systemctl stop postgresql
probe 6
says "postgresql is not running"
grid 0 push one
probe 0
grid 0 logs db
says "Started postgresql@"
seen "a gunicorn request finishes during a restart; a provider's server has health and logs without a key"
