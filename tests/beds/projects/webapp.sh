#!/usr/bin/env bash
# bed: examples/webapp goes from bare machines through an upgrade, a halt, a rotation and a rollback, and no request fails
# needs: root ip nsenter cgroup2 curl bare
# slow
# tier: all
# all: full
#
# The variant `full` has a hand-written balancer on two machines. It adds requests that last 5 s, a killed controller, and a
# machine that joins and one that retires.
#
# With GRID_BASELINE=PROGRAM, that older release deploys production, and grid itself is upgraded under load.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

# The firewall admits only the balancer to the application's port.
health() { ip netns exec "$BM_PREFIX-edge" curl --noproxy '*' -fsS --max-time 30 "http://$(address "$1"):8080/health"; }
versions() { for name in web1 web2 web3; do health "$name" | cut -d' ' -f1; done | xargs; }
sql() {
  grid 0 exec web1 --service app -- psql -Atc "$1"
  sed 's/^web1 | //' "$OUT"
}
rolled_back() { at "$1" grep -c rolled-back /var/lib/grid/webapp/log || :; }
is_full() { [ "${BED_VARIANT:-}" = full ]; }
# The machines that answered since the last call of `forget_responses`.
responders() { tail -n "+$first_response" "$B/responses" | cut -d' ' -f2 | sort -u | xargs; }
forget_responses() { first_response=$(($(wc -l <"$B/responses") + 1)); }
# Posts to PATH through each balancer in turn, and fetches each page's stylesheet through the same one.
visit() { # PATH
  local edge page
  until [ -e "$B/stop" ]; do
    for edge in "${edges[@]}"; do
      page=$(get "$edge" "$1" --data visit) || continue
      echo "$page" >>"$B/responses"
      page=${page#*href=\"}
      get "$edge" "${page%\"*}" >>"$B/stylesheets" || :
    done
    sleep 0.1
  done 2>>"$B/failures"
}
survived() {
  [ ! -s "$B/failures" ] || fail "$1, but requests failed: $(sort "$B/failures" | uniq -c)"
  seen "$1"
}
# Gives the application another version and another stylesheet.
release() {
  sed -i "s/^VERSION = .*/VERSION = \"$1\"/" "$MESH/app/server.py"
  echo "/* $1 */" >"$MESH/app/style.css"
}
starts() { at "$1" journalctl --quiet --output cat --unit "$2" | grep -c '^Started\|^Reloaded'; }
server_starts() {
  starts data 'postgresql@*'
  starts data redis-server
  if is_full; then starts edge haproxy; else starts edge grid-balancer; fi
}
is_activating() { at "$1" grep -q "^VERSION = .$2" /var/lib/grid/webapp/current/services/app/server.py; }

machines edge data web1 web2 web3 staging
grid 0 init "$B/fresh"
# The addresses differ from the example, and so do the domains, for which no authority is at hand.
cp -a "$REPOSITORY/examples/webapp/." "$MESH"
for last in 0 1 2 3 4 5; do sed -i "s/10\.0\.0\.1$last/$BM_NET.1$((last + 1))/" "$MESH/mesh.toml" "$MESH/env/staging.toml"; done
[ "$(cat "$MESH/mesh.toml" "$MESH"/env/*.toml | wc -l)" -lt 80 ] || fail "the example has 80 lines of TOML or more"
# Neither a retry nor a graceful stop may hide a failure.
sed -i "s/^web = .*/web = { domains = [\"$BM_NET.11\"], https = false, on = \"edge\", port = 8080, haproxy = [\"retries 0\", \"timeout server 30s\"] }/" "$MESH/mesh.toml"
sed -i "s/staging.shop.example/$(address staging)/" "$MESH/env/staging.toml"
sed -i 's/"--preload"/&, "--graceful-timeout", "0"/' "$MESH/mesh.toml"
cat >>"$MESH/app/server.py" <<'END'
import time
counting = application
def application(request, respond):
    request["wsgi.input"].read()
    if request["PATH_INFO"] == "/slow":
        time.sleep(5)
    return counting(request, respond)
END
edges=(edge)

grid 0 --env staging push --all
within 30 get staging >"$OUT" 2>/dev/null
says "v1 edge hello from staging, visit 1"
bare down staging
unset 'MACHINES[-1]'
if is_full; then
  machines edge2
  edges+=(edge2)
  cp "$BEDS/support/webapp-haproxy.cfg.j2" "$MESH/haproxy.cfg.j2"
  sed -i "s/^edge = .*/&\nedge2 = { address = \"$(address edge2)\" }/; /^web = /d; s|\"/health\"|\"http://127.0.0.1:8080/health\"|
    s/^run.web = \(.*\)/run.web = { command = \1, socket = 8080 }/" "$MESH/mesh.toml"
  cat >>"$MESH/mesh.toml" <<'END'
drain = { via = "proxy", haproxy = "web" }
[services.proxy]
nodes = ["edge", "edge2"]
packages = ["haproxy"]
files = [{ path = "/etc/haproxy/haproxy.cfg", template = "haproxy.cfg.j2" }]
units = ["haproxy"]
END
fi
# 0.1.3 added the key.
case $("${GRID_BASELINE:-$GRID}" --version) in *0.1.[012]) sed -i '/^firewall = /d' "$MESH/mesh.toml" ;; esac
GRID=${GRID_BASELINE:-$GRID} grid 0 push --all
expect "v1 v1 v1" versions
for edge in "${edges[@]}"; do within 30 get "$edge" /health >/dev/null 2>&1; done
expect UTF8 sql 'SHOW server_encoding'
seen "deployed to staging and to production, with one push each"

touch "$B/responses"
forget_responses
visit / &
visitors=($!)
if is_full; then
  for path in /slow /slow /; do
    visit $path &
    visitors+=($!)
    sleep 1
  done
fi
within 60 is "web1 web2 web3" responders

if [ "${GRID_BASELINE:-}" ]; then
  before=$(server_starts) restarts=0 planned=""
  # 0.1.3 changed the units of `run`.
  case $("$GRID_BASELINE" --version) in *0.1.[012]) restarts=1 planned="app app app" ;; esac
  # The managed balancer's configuration last changed in 0.2.0, which takes one reload.
  case $("$GRID_BASELINE" --version) in
  *" 0.1."*) is_full || before=$(awk 'NR == 3 { $1++ } 1' <<<"$before") ;;
  esac
  grid 0 plan
  expect "$planned" eval "{ grep -oP 'restart \K\w+' '$OUT' || :; } | xargs"
  grid 0 push --all
  grid 0 push --all
  grid 0 status --probe --exit-code
  for name in web1 web2 web3; do expect $((1 + restarts)) starts $name grid.webapp.app.web.service; done
  expect "$before" server_starts
  survived "upgraded from $("$GRID_BASELINE" --version): $restarts restarts of the application as planned, and none of a server"
fi

grid 0 diff --exit-code
echo "ALTER TABLE visits ADD COLUMN IF NOT EXISTS at timestamptz;
  CREATE TABLE IF NOT EXISTS migrations (); INSERT INTO migrations DEFAULT VALUES;" >>"$MESH/app/schema.sql"
release v2
sed -i 's/(visitor) VALUES (%s)/(visitor, at) VALUES (%s, now())/' "$MESH/app/server.py"
grid 6 diff --exit-code
says '-VERSION = "v1"'
says '+VERSION = "v2"'
declare -A earlier
for name in "${MACHINES[@]}"; do earlier[$name]=$(logins "$name"); done
grid 0 push --behind
for name in "${MACHINES[@]}"; do
  count=$(($(logins "$name") - ${earlier[$name]}))
  if [ "${earlier[$name]}" = 0 ] || [ $count -gt 2 ]; then fail "$count logins to $name"; fi
done
expect "v2 v2 v2" versions
expect 1 sql 'SELECT count(*) FROM migrations'
survived "upgraded, with one run of the migration"

# The bad build fails every request, so none can reach it unnoticed.
release v3
sed -i 's/return counting(/return miscounting(/' "$MESH/app/server.py"
grid 4 push web2
says "rollout of app halted"
sed -i 's/timeout server 30s/timeout server 40s/' "$MESH"/*.*
grid 4 push edge
says "rollout of app halted"
at edge grep -qs 'server 40s' /etc/haproxy/haproxy.cfg /var/lib/grid-balancer/haproxy.cfg || fail "the unrelated change was not delivered"
expect "v2 v2 v2" versions
survived "a bad build halted, and stayed halted through an unrelated push"

before=$(sql 'SELECT session_user')
grid 0 rotate db/app cache/app
grid 4 push --behind
after=$(sql 'SELECT session_user')
[ "$after" != "$before" ] || fail "the application still logs in as $before"
expect "v2 v2 v2" versions
expect "0 1 0" echo "$(rolled_back web1)" "$(rolled_back web2)" "$(rolled_back web3)"
survived "accounts rotated during the halt; the bad build reached web2 only, once"

grid 0 rollback app --to 1
grid 0 push --all
expect "v1 v1 v1" versions
expect "$after" sql 'SELECT session_user'
# One run each for v2 and for the bad build.
expect 2 sql 'SELECT count(*) FROM migrations'
survived "rolled back to v1 with the rotated accounts and no migration"

before=$(at web3 pgrep -o gunicorn)
grid 0 restart app
[ "$(at web3 pgrep -o gunicorn)" != "$before" ] || fail "the application was not restarted"
survived "restarted"

if is_full; then
  release v4
  sed -i 's/miscounting/counting/' "$MESH/app/server.py"
  grid 0 rollback app --end
  "$GRID" --mesh "$MESH" push --behind >"$OUT" 2>&1 </dev/null &
  controller=$!
  within 300 is_activating web1 v4
  kill -9 $controller
  wait $controller 2>/dev/null || :
  grid 6 status --exit-code
  says "app may be drained on edge, edge2"
  for edge in "${edges[@]}"; do at "$edge" systemctl reload haproxy; done
  within 120 at web1 test -f /var/lib/grid/webapp/current/.applied
  expect "v4 v1 v1" versions
  forget_responses
  within 60 is "web2 web3" responders
  sleep 6
  expect "web2 web3" responders
  grid 0 push --behind
  says "web1: returned app to proxy"
  expect "v4 v4 v4" versions
  grid 0 status --exit-code
  survived "the drain of a killed controller outlasted a reload, and ended with the next push"

  machines web4
  sed -i "s/^web3 = .*/&\nweb4 = { address = \"$(address web4)\", tags = [\"web\"] }/" "$MESH/mesh.toml"
  grid 0 push web4
  forget_responses
  within 60 is "web1 web2 web3 web4" responders
  survived "added a machine"

  sed -i '/^web2 = /s/, tags = .* }/ }/' "$MESH/mesh.toml"
  grid 0 push --behind
  ! at web2 pgrep gunicorn >/dev/null || fail "the application still runs on web2"
  grid 0 status --exit-code
  survived "retired a machine"
fi

touch "$B/stop"
wait "${visitors[@]}"
expect "$(wc -l <"$B/responses")" sql 'SELECT count(*) FROM visits'
expect "$(wc -l <"$B/responses")" grep -c . "$B/stylesheets"
survived "$(wc -l <"$B/responses") POST requests and as many stylesheets; none failed, each visit stored once"
