#!/usr/bin/env bash
# bed: on bare machines, `packages`, `user` and `run` install and supervise a service, and bad input leaves it running
# needs: root ip nsenter cgroup2 curl bare
# slow
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

# Declares the service, with the given lines after those that never change.
declare_app() {
  cat >"$MESH/mesh.toml" <<EOF
[mesh]
name = "bed"
[defaults]
user = "root"
firewall = false
[secrets]
key = { generate = 32 }
[nodes]
one = { address = "$(address one)" }
two = { address = "$(address two)" }
[services.app]
nodes = ["one", "two"]
user = "app"
files = [{ path = ".", source = "app/" }]
rollout = { waves = [1] }
limits = { check = "15s" }
EOF
  cat >>"$MESH/mesh.toml" <<'EOF'
env = { TEXT = "100% $HOME \"a\" 'b' \\ `c`\nü\n", KEY = "{{ secrets.key }}" }
EOF
  printf '%s\n' "$@" >>"$MESH/mesh.toml"
}
unit() { at "$1" systemctl show --value --property "$3" "grid.bed.app.$2"; }
units() { at "$1" systemctl list-units --plain --no-legend 'grid.*' | cut -d' ' -f1 | cut -d. -f4- | xargs; }
# Pushes a declaration that must fail with TEXT before the running process is touched.
refused() { # TEXT LINE...
  local before
  before=$(unit one web.service InvocationID)
  declare_app "${@:2}"
  grid 4 push one
  says "$1"
  expect "$before" unit one web.service InvocationID
}

mkdir "$MESH/app"
cat >"$MESH/app/server" <<'EOF'
#!/usr/bin/perl
# Answers on the socket from systemd.
use IO::Socket;
die "no socket\n" unless $ENV{LISTEN_PID} == $$;
$| = 1;
print "serving with $ENV{KEY}\n";
my $listener = IO::Socket->new_from_fd(3, "r");
while (accept(my $client, $listener)) {
  while (<$client>) { last if /^\r$/ }
  print $client "HTTP/1.0 200 OK\r\n\r\n", join("|", scalar getpwuid($<), $ENV{TEXT}, @ARGV);
}
EOF
chmod +x "$MESH/app/server"
# shellcheck disable=SC2016
web='run.web = { command = ["./server", "%n $HOME ${HOME} \"a\" \\\n;", ";", ""], socket = 8000 }'
check='check = { http = "http://127.0.0.1:8000/", contains = "app|" }'
worker='run.worker = { command = ["sleep", "infinity"], systemd = { Service = { LimitNOFILE = 321 } } }'
tick='run.tick = { command = ["sh", "-c", "echo >>~/ticks"], schedule = "*:*:0/2" }'

machines one two
grid 0 init "$B/fresh"
# shellcheck disable=SC2016
at one perl -e 'open F, ">", "/var/lib/apt/lists/lock"; open G, ">", "/var/lib/dpkg/lock-frontend";
  $lock = pack("ssx4qqlx4", 1, 0, 0, 0, 0); fcntl($_, 6, $lock) or die for F, G; sleep 6; close F; sleep 4' &
declare_app 'packages = ["hello", "bash"]' "$web" "$check" "$worker" "$tick"
grid 0 push --all
wait $!
at one hello >/dev/null
# shellcheck disable=SC2016
expect "$(printf '%s\n' 'app|100% $HOME "a" '"'b'"' \ `c`' ü '|%n $HOME ${HOME} "a" '\\ ';|;|')" get one :8000
expect 321 unit one worker.service LimitNOFILE
key=$(at one sed -n 's/^KEY=//p' /var/lib/grid/bed/current/services/app/app.env)
! at one grep -rqF -- "${key:?}" /etc/systemd/system || fail "a unit file has the secret"
expect root at one stat -c %U /etc/systemd/system/grid.bed.app.web.service
within 20 at one test -s /home/app/ticks
expect "web.service worker.service web.socket" units two
seen "installed while apt was locked; arguments and variables arrived unchanged; one machine has the timer"

grid 0 logs app
matches '^one \| .*app\.web.*serving with \[redacted\]'
matches '^two \| .*serving with'
grid 0 logs app two --process worker --since 1h
says "worker of app"
silent "serving with"
silent "one |"
"$GRID" --mesh "$MESH" logs app -f -n 0 >"$B/followed" 2>&1 &
follower=$!
within 20 grep -q '^one .*tick' "$B/followed"
kill "$follower"
grid 0 status --probe --exit-code
matches 'one .*app\.web running'
at two systemctl stop grid.bed.app.worker
grid 6 status --probe --exit-code
matches 'two .*app\.worker stopped'
grid 0 push two
expect active unit two worker.service ActiveState
seen "logs and process states are shown, and a push starts a stopped process"

before=$(unit one web.service InvocationID) socket=$(unit one web.socket InvocationID)
grid 0 restart app
[ "$(unit one web.service InvocationID)" != "$before" ] || fail "the process was not restarted"
expect "$socket" unit one web.socket InvocationID
at two systemctl kill --signal KILL grid.bed.app.worker
within 20 is 1 unit two worker.service NRestarts
seen "a restart keeps the socket, and systemd restarts a killed process"

refused "Unable to locate package hell." 'packages = ["hell."]' "$web" "$check"
refused "invalid \`schedule\` of tick" "$web" "$check" 'run.tick = { command = ["true"], schedule = "25:61" }'
refused "MemoryMaks" "$web" "$check" 'run.worker = { command = ["true"], systemd = { Service = { MemoryMaks = "1G" } } }'
refused "the unit absent.service is missing" "$web" "$check" 'units = ["absent"]'
refused "no compiler" "$web" "$check" 'build = ["sh", "-c", "echo no compiler; exit 1"]'
declare_app "$web" "$check" 'run.extra = ["sleep", "infinity"]' 'run.worker = ["sh", "-c", "sleep 1; echo missing setting; exit 3"]'
grid 4 push one
says "missing setting"
says "exited right after starting"
silent "two "
expect active unit one worker.service ActiveState
expect inactive unit one extra.service ActiveState
get one :8000 >/dev/null
seen "an unknown package, a bad schedule, a bad directive, a failed build and an early exit left the old version running"

declare_app "${web/8000/8001}" "${check/8000/8001}"
grid 0 push --all
expect "web.service web.socket" units one
get one :8001 >/dev/null
bare reboot one
within 20 is "web.service web.socket" units one
grid 0 rollback app
expect active unit one worker.service ActiveState
get one :8000 >/dev/null
! get one :8001 2>/dev/null || fail "the old port is still open"
seen "processes and ports follow the active version, through a reboot and a rollback"

declare_app
grid 0 rollback app --end
grid 0 push --all
expect "" units one
declare_app "$worker" 'check = ["false"]'
sed -i 's/"15s"/"1s"/' "$MESH/mesh.toml"
grid 4 push one
expect "" units one
declare_app "$worker"
grid 0 push --all
sed -i 's/^nodes = .*/nodes = ["two"]/' "$MESH/mesh.toml"
grid 0 push --behind
expect "" units one
expect "" at one find /etc/systemd/system -name 'grid.*'
at one hello >/dev/null
seen "a version without \`run\`, a rollback to it and a removal stop every process, and uninstall no package"
