#!/usr/bin/env bash
# bed: later waves build early, and a halt, a killed controller or a failed early build leaves their machines as they were
# needs: root sshd sqlite3
. "$(dirname "$0")/../support/bed.sh"
grid 0 init "$B/fresh"
machines first second third
mkdir "$MESH/app" "$B/switches"
# Each step logs its run. A file in switches/ makes it wait, or fail once.
cat >"$MESH/app/step" <<END
node=\${PWD#$B/machines/} && node=\${node%%/*} switch=$B/switches/\$1.\$node
echo "\$1 \$node \$(cat version)" >>$B/log
echo \$\$ >\$switch.pid
while [ -e \$switch.waits ]; do sleep 0.1; done
! rm \$switch.fails 2>/dev/null || exit 1
[ \$1 != build ] || cat version ../library/name >built
END
ln -s version "$MESH/app/link"
{
  mesh_head
  nodes
  cat <<'END'
[services.library]
nodes = ["first", "second", "third"]
files = [{ path = "name", content = "library" }]
[services.app]
nodes = ["first", "second", "third"]
files = [{ path = ".", source = "app/" }]
build = ["sh", "step", "build"]
migrate = ["sh", "step", "migrate"]
apply = ["sh", "step", "apply"]
check = ["cat", "built", "link", "../library/name"]
rollout.waves = [1]
END
} >"$MESH/mesh.toml"

# --- helpers

release() { echo "$1" >"$MESH/app/version" && : >"$B/log"; }
turn_on() { (cd "$B/switches" && touch "$@"); }
turn_off() { (cd "$B/switches" && rm "$@"); }
runs() { grep -c "^$1" "$B/log"; }
serves() { # VERSION NODE...
  local node
  for node in "${@:2}"; do expect "$1"$'\n'library cat "$B/machines/$node/current/services/app/built"; done
}
later_machines() { trace second && trace third && cat "$B"/machines/{second,third}/{token,log}; }
has_ended() { ! grep -qs '^State:.[^Z]' "/proc/$(cat "$B/switches/$1.pid")/status"; }
# Returns while the first machine activates and both others build.
start_push() { # VERSION
  release "$1"
  before=$(later_machines)
  turn_on apply.first.waits build.{second,third}.waits
  "$GRID" --mesh "$MESH" push --behind >"$OUT" 2>&1 </dev/null &
  push=$!
  within 120 is 3 runs build
}
push_exits() {
  local code=0
  wait "$push" 2>/dev/null || code=$?
  [ "$code" = "$1" ] || fail "the push exited with $code, not $1"
}
deploy() { # VERSION
  release "$1"
  grid 0 push --behind
  serves "$1" first second third
}

test_rollout() {
  release v2
  grid 0 plan
  says "meanwhile build app on third"
  start_push v2
  expect $'build first v2\nmigrate first v2' head -n 2 "$B/log"
  serves v1 second third
  turn_off apply.first.waits build.{second,third}.waits
  push_exits 0
  serves v2 first second third
  expect 3 runs build
  expect 1 runs migrate
  grid 0 status --probe --exit-code
  seen "the later machines built once, after the migration and during the first activation"
}

test_halt() {
  start_push v3
  turn_off build.third.waits
  within 60 has_ended build.third
  turn_on apply.first.fails
  turn_off apply.first.waits
  push_exits 4
  has_ended build.second || fail "the early build outlasted the push"
  expect "$before" later_machines
  turn_off build.second.waits
  deploy v4
  grid 0 rollback app
  serves v2 first second third
  expect 3 runs build
  grid 0 rollback app --end
  seen "a halt stopped one early build and deleted another; a later rollback needed no build"
}

test_killed_controller() {
  start_push v5
  kill -KILL "$push"
  push_exits 137
  turn_off apply.first.waits
  within 60 is "$before" later_machines
  has_ended build.second || fail "the early build outlasted its controller"
  grid 6 status --exit-code
  ! grep -qE '(second|third) +uncertain' "$OUT" || fail "a later machine is uncertain"
  turn_off build.{second,third}.waits
  deploy v6
  seen "after a killed controller the later machines were unchanged and certain, and took the next version"
}

test_failed_build() {
  turn_on build.second.fails
  deploy v7
  expect 2 runs "build second"
  seen "a failed early build was repeated in its wave"
}

test_guards() {
  sqlite3 "$B/machines/third/current/services/app/db" 'CREATE TABLE t (x)'
  release v8
  grid 4 push --behind
  says 'persist = ["db"]'
  serves v7 third
  cp "$MESH/mesh.toml" "$B/mesh.toml"
  release v9
  for key in 'persist = ["db"]' 'setup = ["true"]' 'packages = ["sqlite3"]' 'user = "nobody"'; do
    { cat "$B/mesh.toml" && echo "$key"; } >"$MESH/mesh.toml"
    grid 0 plan
    silent "meanwhile build app on second"
  done
  seen "an early build replaced no written database, and none precedes a change of persist or setup"
}

# --- steps

deploy v1
test_rollout
test_halt
test_killed_controller
test_failed_build
test_guards
