#!/usr/bin/env bash
# bed: after each random operation under load, an observer compares grid's exit codes with the answers through the balancer
# needs: root ip nsenter cgroup2 curl bare
# slow
# all: long
#
# SEED and OPERATIONS select the history; the variant `long` has 40 operations. Each function op_NAME is one operation.
# shellcheck source=tests/beds/bed.sh
. "$(dirname "$0")/bed.sh"
# shellcheck source=tests/beds/bare.sh
. "$BEDS/bare.sh"
# shellcheck source=tests/beds/containers.sh
. "$BEDS/containers.sh"

# --- the model: the assigned machines, the versions that completed, and the exit code of a push

assigned=(web1 web2) spare=(web3) completed=() version=0 soak="" outcome=0 database=edge image=""

declare_mesh() {
  local name nodes=""
  for name in "${assigned[@]}"; do nodes+="\"$name\","; done
  {
    printf '[mesh]\nname = "bed"\n[defaults]\nuser = "root"\n[nodes]\n'
    for name in "${MACHINES[@]}"; do echo "$name = { address = \"$(address "$name")\" }"; done
    cat <<END
[services.db]
node = "$database"
packages = ["postgresql"]
provides = { kind = "postgresql" }
[services.app]
nodes = [$nodes]
consumes = ["db"]
packages = ["postgresql-client", "hello"]
user = "app"
files = [{ path = ".", source = "app/" }]
env = { MACHINE = "{{ node.name }}" }
dependencies = { inputs = ["library"], output = "vendor", build = ["install", "-D", "library", "vendor/library"] }
build = ["sleep", "0.5"]
run.web = ["perl", "server.pl"]
check = { http = "http://127.0.0.1:8000/health" }
limits = { check = "4s" }
rollout = { waves = [1, "100%"]$soak }
drain = { via = "proxy", haproxy = "web" }
[services.proxy]
node = "edge"
packages = ["haproxy"]
files = [{ path = "/etc/haproxy/haproxy.cfg", template = "haproxy.cfg.j2" }]
units = ["haproxy"]
END
    [ -z "$image" ] || cat <<END
[services.banner]
node = "edge"
image = { path = "oci" }
run.web = { command = ["/usr/bin/perl", "/server.pl"], systemd.Service.TimeoutStopSec = 2 }
check = { http = "http://127.0.0.1:8001/" }
END
  } >"$MESH/mesh.toml"
}
release() { # BEHAVIOUR
  version=$((version + 1))
  echo "v$version $1" >"$MESH/app/version"
  declare_mesh
}
pick() { # WORD...: sets $picked
  shift $((RANDOM % $#))
  picked=$1
}

# --- the observer, which uses only HTTP

load() {
  until [ -e "$B/stop" ]; do
    get edge / >/dev/null 2>>"$B/failures" || :
    sleep 0.1
  done
}
answers() { for _ in 1 2 3 4 5 6 7 8 9 10 11 12; do get edge / 2>&1 || :; done | sort -u | xargs; }
wanted() { for name in "${assigned[@]}"; do echo "${completed[-1]} $name"; done | sort | xargs; }
observe() {
  local found
  for _ in 1 2 3; do
    found=$(answers)
    [ "$found" != "$(wanted)" ] || break
  done
  [ "$found" = "$(wanted)" ] || fail "the balancer answers with '$found', not '$(wanted)'"
  [ -z "$1" ] || [ ! -s "$B/failures" ] || fail "requests failed: $(sort "$B/failures" | uniq -c)"
  : >"$B/failures"
  [ -z "$image" ] || expect "$image" get edge :8001/
}
all_answer() { [ "$(answers)" = "$(wanted)" ]; }

# --- the operations. One that may fail requests clears $lossless.

op_deploy() {
  release good
  grid 0 push --behind
  completed+=("v$version") outcome=0
}
op_bad_deploy() {
  release broken
  grid 4 push --behind
  outcome=4
}
op_crashing_deploy() {
  soak=', soak = "12s"'
  release crashing
  grid 4 push --behind
  soak="" outcome=4 lossless=""
}
op_rotate() {
  grid 0 rotate db/app
  grid $outcome push --behind
}
op_roll_back() {
  # The store keeps five versions, so the one before the last is still there.
  op_deploy
  grid 0 rollback app
  unset 'completed[-1]'
}
op_add() {
  [ ${#spare[@]} != 0 ] || op_retire
  assigned+=("${spare[0]}") spare=("${spare[@]:1}")
  declare_mesh
  grid $outcome push "${assigned[-1]}"
}
op_retire() {
  [ ${#assigned[@]} -gt 2 ] || op_add
  spare+=("${assigned[0]}") assigned=("${assigned[@]:1}")
  declare_mesh
  grid $outcome push --behind
}
op_reboot() {
  pick edge "${assigned[@]}"
  bare reboot "$picked"
  lossless=""
  within 60 all_answer
  grid $outcome push --all
}
op_interrupt() {
  release good
  "$GRID" --mesh "$MESH" push --behind >"$OUT" 2>&1 </dev/null &
  local controller=$!
  sleep "$((RANDOM % 8)).$((RANDOM % 10))"
  pick KILL TERM
  kill -s "$picked" $controller 2>/dev/null || :
  wait $controller 2>/dev/null || :
  grid 0 push --behind --wait
  completed+=("v$version") outcome=0
}
op_upgrade_library() {
  echo "$version" >"$MESH/app/library"
  op_deploy
}
op_deploy_image() {
  [ "$image" ] || { allow_containers edge && program_layer "$B/base" /usr/bin/perl; }
  image=i$number
  mkdir -p "$B/layer"
  cat >"$B/layer/server.pl" <<END
socket(S, 2, 1, 0) && setsockopt(S, 1, 2, 1) && bind(S, pack("S n x12", 2, 8001)) && listen(S, 64) or die;
while (accept(C, S)) { while (<C>) { last if /^\r\$/ } syswrite C, "HTTP/1.0 200 -\r\n\r\n$image"; close C }
END
  oci_layout "$MESH/oci" '{}' "$B/base" "$B/layer"
  declare_mesh
  grid $outcome push --behind
}
op_maintain() {
  [ $outcome = 0 ] || op_deploy
  pick "${assigned[@]}"
  grid 0 hold --drain "$picked" maintenance
  [[ $(answers) != *"$picked"* ]] || fail "$picked answers during its hold"
  grid 0 unhold "$picked"
  grid 0 push --behind
}
sql() { grid 0 exec "${assigned[0]}" --service app -- sh -c "psql -Atqc '$1' \$DATABASE_URL"; }
# Adds a row, runs the command, and requires every row.
keeps_rows() {
  sql 'CREATE TABLE IF NOT EXISTS visits (); INSERT INTO visits DEFAULT VALUES'
  rows=$((${rows:-0} + 1))
  "$@"
  sql 'SELECT count(*) FROM visits'
  matches "\| $rows\$"
}
restore() {
  grid 0 backup db "$B/$number.age"
  sql 'DELETE FROM visits'
  grid 0 restore db "$B/$number.age" --yes
}
op_restore() { keeps_rows restore; }
op_move_database() {
  if [ $database = edge ]; then database=web3; else database=edge; fi
  keeps_rows grid $outcome move db $database
}
op_break() {
  [ $outcome = 0 ] || op_deploy
  pick "${assigned[@]}"
  pick "$picked systemctl stop grid.bed.app.web" "$picked systemctl disable grid.bed.app.web" "$picked dpkg --remove hello" \
    "$picked echo >>/var/lib/grid/bed/current/services/app/server.pl" "edge systemctl stop haproxy" "$database systemctl stop postgresql" \
    "$picked for i in 1 2; do systemctl kill -s KILL grid.bed.app.web; sleep 3; done"
  at "${picked%% *}" sh -c "${picked#* }" >/dev/null 2>&1
  lossless=""
  grid 6 status --probe --exit-code
  grid 0 push --all
  grid 0 status --probe --exit-code
}

machines edge web1 web2 web3
grid 0 init "$B/fresh"
mkdir "$MESH/app"
echo first >"$MESH/app/library"
cat >"$MESH/app/server.pl" <<'END'
use IO::Socket;
my ($version, $behaviour) = split " ", `cat version`;
`cat library` eq `cat vendor/library` or die "stale dependencies";
alarm 7 if $behaviour eq "crashing";
$SIG{CHLD} = "IGNORE";
my $listener = IO::Socket::INET->new(LocalPort => 8000, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  next if fork;
  my $request = <$client>;
  while (<$client>) { last if /^\r$/ }
  my $works = $behaviour ne "broken" && ($request !~ /health/ || `psql -Atc "SELECT 1" "\$DATABASE_URL"` == 1);
  print $client "HTTP/1.0 ", $works ? 200 : 500, " -\r\n\r\n$version $ENV{MACHINE}\n";
  exit;
}
END
cat >"$MESH/haproxy.cfg.j2" <<'END'
global
    stats socket /run/haproxy/admin.sock mode 600 level admin
    server-state-file /run/haproxy/state
defaults
    mode http
    load-server-state-from-file global
    retries 0
    timeout connect 2s
    timeout client 30s
    timeout server 30s
listen web
    bind :80
    balance roundrobin
    option httpchk GET /
    timeout check 10s
{%- for name in mesh.services.app.serving %}
    server {{ name }} {{ mesh.nodes[name].address }}:8000 check inter 1s
{%- endfor %}
END
op_deploy
observe ""
load &
loader=$!

RANDOM=${SEED:-1}
count=${OPERATIONS:-$([ "$BED_VARIANT" = long ] && echo 40 || echo 5)}
mapfile -t operations < <(compgen -A function op_)
for number in $(seq "$count"); do
  pick "${operations[@]}"
  operation=$picked lossless=1
  printf '   %s %s' "$number" "${operation#op_}"
  $operation
  observe "$lossless"
  [ "$operation" = op_break ] && echo ": $picked" || echo
done
touch "$B/stop"
wait $loader
