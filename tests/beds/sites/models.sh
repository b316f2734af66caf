#!/usr/bin/env bash
# bed: one push takes two bare machines to examples/models, whose route follows the load of its servers
# needs: root ip nsenter cgroup2 curl openssl bare
# slow
# all: gossip poll faults download debian-12
# needs@gossip: root ip nsenter cgroup2 curl openssl bare conda:llama
# needs@poll: root ip nsenter cgroup2 curl openssl bare conda:llama
#
# The variants `gossip` and `poll` run llama.cpp, and the others a stand-in.
# With GRID_BASELINE=PROGRAM, one daemon ends as that earlier release.
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"

UNIT=grid-site.models.service
export LLAMA_API_KEY=key-of-the-bed
edit() { sed -i "$1" "$MESH/mesh.toml"; }
is_real() { [[ ${BED_VARIANT-} =~ gossip|poll ]]; }
write_model() { # SEED
  is_real || { echo "$1" >"$MESH/model.gguf" && return; }
  "$TOOLS/llama/bin/python" -B "$BEDS/support/models/tiny_model.py" "$MESH/model.gguf" --seed "$1"
}
visit() { curl --noproxy '*' -fsS --max-time 120 --cacert "$B/root.pem" --resolve "llm.example:443:$(address atlas)" "$@"; }
request() { # URL TOKENS OPTION...
  visit -H "Authorization: Bearer $LLAMA_API_KEY" --json "{\"prompt\": \"a\", \"stream\": true, \"max_tokens\": $2}" \
    "${@:3}" "$1/v1/completions"
}
completes() { [[ $(request https://llm.example "$@") = *"data: [DONE]"* ]]; }
order() { echo "$1" | at atlas socat - /run/grid-balancer/admin.sock; }
statistic() { # SERVER COLUMN
  order "show stat" | grep "^models.llm,$1," | cut -d, -f"$2"
}
weighs_at_most() { [ "$(statistic "$1" 19)" -le "$2" ]; }
daemon_id() { at "$1" systemctl show --value --property InvocationID $UNIT; }
start_streams() {
  rm -f "$B/stop"
  streams=()
  for _ in 1 2; do
    until [ -e "$B/stop" ]; do completes 2000 && echo complete || echo failed; done >>"$B/streams" 2>&1 &
    streams+=($!)
  done
}
end_streams() {
  touch "$B/stop"
  wait "${streams[@]}"
  expect complete sort -u "$B/streams"
}

# The body never ends, so the request stays open without taking the server's slot.
open_stream() { # TOTAL
  request https://llm.example 1 --http1.1 --max-time 600 -H 'Content-Length: 999' &>/dev/null &
  within 30 is "$1" statistic atlas 5
}
close_streams() { order "shutdown sessions server models.llm/atlas" >/dev/null; }
set_weight() { order "disable agent models.llm/$1; set weight models.llm/$1 $2" >/dev/null; }
documented() { sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/p" "$REPOSITORY/docs/tasks/load-balancing.md" | grep -v '^```'; }

prepare_example() {
  cp "$REPOSITORY/examples/models/mesh.toml" "$MESH"
  edit "s/10.0.0.1/$(address atlas)/; s/10.0.0.2/$(address borealis)/; s|email =|acme = \"$ACME\", &|"
  # For the outside load.
  edit "s/firewall = true/firewall.allow = [\"$BM_NET.1\"]/"
  write_model 1
  if is_real; then
    install -D "$TOOLS/llama/bin/llama-server" "$MESH/llama/bin/llama-server"
    ldd "$TOOLS/llama/bin/llama-server" | awk '$3 ~ /llama/ { print $3 }' | xargs install -Dt "$MESH/llama/lib"
    edit "s/--metrics/& -t 1 -np 1 -c 8192 --cache-ram 0 --threads-http 32/"
    edit "s/^managed.*/&\nmode = \"$BED_VARIANT\"\nsettings.poll_interval_ms = 5000/"
  else
    install -D "$BEDS/support/models/stand_in.pl" "$MESH/llama/bin/llama-server"
    edit 's/^managed.*/&\nsettings = { scrape_interval_ms = 1000, scrape_timeout_ms = 900 }/'
  fi
  grid 3 check
  says "install -D"
}

# The bed has its own key and its own llama/.
follow_manual() {
  mkdir "$B/program"
  strip -o "$B/program/grid" "$GRID"
  documented sh | grep -vE '^(export|micromamba) ' >"$B/commands"
  (cd "$MESH" && PATH=$B/program:$PATH sh -e "$B/commands") >"$OUT" 2>&1 </dev/null || fail "the manual's commands failed"
}

expect_share() { # WEIGHT MIN MAX: the number of 100 sequential requests that reach borealis
  local earlier count
  set_weight borealis "$1"
  earlier=$(statistic borealis 8)
  visit "https://llm.example/health?[1-100]" >/dev/null
  count=$(($(statistic borealis 8) - earlier))
  seen "at weights of 100:$1, and $(statistic atlas 5) open on atlas, borealis got $count of 100 requests"
  ((count >= $2 && count <= $3)) || fail "expected $2 to $3"
  set_weight borealis 0
}
# Chance exceeds each range less than once in 100,000 runs. One stream stays open.
draw_by_weight() {
  set_weight atlas 100
  expect_share 95 20 70
  expect_share 10 0 3
  open_stream 1
  expect_share 95 75 100
  expect_share 10 0 5
  for total in 2 3 4; do open_stream $total; done
  expect_share 95 93 100
  expect_share 10 0 22
  close_streams
  open_stream 1
  order "enable agent models.llm/atlas; enable agent models.llm/borealis" >/dev/null
  within 30 is 100 statistic borealis 19
}

# With one stream on atlas, the balancer's own counts favour the filled server.
avoid_filled_server() {
  local port earlier count fillers=()
  port=$(statistic borealis 74)
  for _ in {1..10}; do
    until [ -e "$B/emptied" ]; do request "http://$port" 1500; done >/dev/null &
    fillers+=($!)
  done
  within 300 weighs_at_most borealis 14
  earlier=$(statistic borealis 8)
  for _ in {1..100}; do completes 1 --max-time 1 2>/dev/null || :; done
  count=$(($(statistic borealis 8) - earlier))
  expect 1 statistic atlas 5
  close_streams
  touch "$B/emptied"
  wait "${fillers[@]}"
  [ "$count" -lt 10 ] || fail "the filled server got $count of 100 requests"
  seen "the server that outside load had filled got $count of 100 requests"
}

count_completions() { # TOKENS: the successes among 100 sequential requests
  visit --json "{\"max_tokens\": $1}" "https://llm.example/v1/completions?[1-100]" 2>/dev/null | grep -c DONE || :
}
has_returned() {
  local earlier
  earlier=$(statistic borealis 8)
  is 100 count_completions 1 && (($(statistic borealis 8) - earlier >= 10))
}
# With four streams on atlas, the failing server looks like the better one.
avoid_failing_server() {
  local count
  set_weight borealis 0
  set_weight atlas 100
  for total in 1 2 3 4; do open_stream $total; done
  set_weight borealis 100
  at borealis touch /srv/broken
  count=$(count_completions 1)
  seen "with one failing server, $count of 100 requests succeeded"
  ((count >= 75)) || fail "expected at least 75"
  at atlas journalctl --sync
  grid 0 status --probe --exit-code
  matches 'borealis failed [0-9]+ of its last 10 requests'
  silent "atlas failed"
  at borealis rm /srv/broken
  within 120 has_returned
  close_streams
  expect 0 count_completions -1
  expect 100 count_completions 1
  order "enable agent models.llm/atlas; enable agent models.llm/borealis" >/dev/null
  seen "the recovered server got requests again, and those that fail everywhere cost the others none"
}

count_generating() { for name in atlas borealis; do at $name pgrep -x generating || :; done | wc -l; }
count_failures() { for name in atlas borealis; do statistic $name 15,44; done; } # eresp, hrsp_5xx
abandon_request() { # OPTION...
  local client
  curl --noproxy '*' -s --max-time 120 --cacert "$B/root.pem" --resolve "llm.example:443:$(address atlas)" "$@" \
    --json '{"stream": false}' https://llm.example/v1/completions &
  client=$!
  within 30 is 1 count_generating
  kill $client
  wait $client || :
}
stop_abandoned_requests() {
  local line failures protocols=(--http2)
  abandon_request --http2
  completes 1
  expect 1 count_generating
  for name in atlas borealis; do order "shutdown sessions server models.llm/$name" >/dev/null; done
  within 30 is 0 count_generating
  line=$(grep -o 'haproxy = \["option abortonclose"]' "$REPOSITORY/docs/tasks/load-balancing.md")
  edit "s/haproxy = [^]]*], //; s/email =/$line, &/"
  grid 0 push --behind
  failures=$(count_failures)
  [ "${BED_VARIANT-}" = debian-12 ] || protocols+=(--http1.1)
  for protocol in "${protocols[@]}"; do
    abandon_request "$protocol"
    within 30 is 0 count_generating
  done
  expect "$failures" count_failures
  seen "an abandoned request ended on its server only with abortonclose, and counted as no failure"
}

deploy_under_load() {
  local daemon
  daemon=$(daemon_id borealis)
  start_streams
  at atlas systemctl kill --signal KILL $UNIT
  write_model 2
  grid 0 push --behind
  at atlas systemctl stop $UNIT
  grid 6 status --probe --exit-code
  completes 1
  grid 0 push atlas
  end_streams
  expect "$daemon" daemon_id borealis
  seen "a deploy, and a daemon that was killed and then stopped, cut none of $(wc -l <"$B/streams") streams"
}

survive_zero_weights() {
  for name in atlas borealis; do at $name sh -c 'echo grid_provider_ready 0 >/srv/metrics'; done
  for name in atlas borealis; do within 60 weighs_at_most $name 0; done
  completes 1
  for name in atlas borealis; do at $name rm /srv/metrics; done
  seen "the site answered while all weights were zero"
}

reject_bad_files() {
  local daemon
  daemon=$(daemon_id atlas)
  cp "$MESH/mesh.toml" "$B/good.toml"
  head -c 4000 "$MESH/grid" >"$MESH/damaged"
  edit 's/^binary = "grid"/binary = "damaged"/'
  grid 4 push --behind
  says 'the program in `binary` does not run on this machine'
  expect "$daemon" daemon_id atlas
  sed 's/^limits.check = "10m"/limits.check = "3s"/' "$B/good.toml" >"$MESH/mesh.toml"
  write_model slow
  grid 4 push --behind
  says 'raise `limits.check`'
  cp "$B/good.toml" "$MESH/mesh.toml"
  write_model 2
  seen "a damaged program left the daemon alone, and the rollback of a slow load named limits.check"
}

refuse_missing_supervisor() {
  local MESH=$B/unsupervised
  mkdir "$MESH"
  cat >"$MESH/mesh.toml" <<END
mesh.name = "models"
nodes.ca = { address = "$(address ca)", user = "root" }
signals.apply = ["systemctl", "enable", "--now", "grid-site"]
signals.remove = ["systemctl", "disable", "--now", "grid-site"]
END
  grid 4 push --all
  says 'set `managed = true`'
  silent uncertain
}

change_declaration() {
  start_streams
  edit 's/email =/on = "atlas", &/; s/^nodes = .*/nodes = ["atlas"]/'
  grid 0 push --behind
  write_model 3
  grid 0 push --behind
  edit 's/^nodes = .*/nodes = ["atlas", "borealis"]/; s/email =/overlap = true, &/'
  grid 0 push --behind
  write_model 4
  grid 0 push --behind
  survive_zero_weights
  edit 's/email =/haproxy = ["balance roundrobin"], &/'
  grid 0 push --behind
  expect 1 statistic borealis 19
  end_streams
  seen "no request failed with one server, a returning one, overlap, or a balance line that ended the weights"
}

change_supervisor() {
  local daemon
  edit 's/^managed.*/limits.check = "3s" # unmanaged/'
  grid 4 push --behind
  says 'without `managed = true` in [signals], your own supervisor must run the daemon'
  expect active at atlas systemctl is-active $UNIT
  edit 's/.*# unmanaged/managed = true/'
  for name in atlas borealis; do
    sed s/=prod/=models/ "$REPOSITORY/packaging/grid-site.service" | at $name tee /etc/systemd/system/grid-site.service >/dev/null
  done
  edit 's/^managed.*/apply = ["systemctl", "enable", "--now", "grid-site"]/'
  grid 0 push --behind
  expect $'inactive\nactive' at atlas systemctl is-active $UNIT grid-site
  edit 's|^apply.*|managed = true\nstate = "/srv/site state"|'
  at borealis systemctl stop grid-site
  grid 0 push --behind
  expect disabled at borealis systemctl is-enabled grid-site
  expect $'active\ninactive' at atlas systemctl is-active $UNIT grid-site
  daemon=$(daemon_id atlas)
  echo >>"$MESH/grid"
  grid 0 plan
  says '`binary` has changed'
  grid 0 push --behind
  [ "$daemon" != "$(daemon_id atlas)" ] || fail "the old program still runs"
  edit '/^\[signals/,/^$/d; /^metrics/d; /^signals/d'
  grid 0 push --behind
  expect "" at atlas pgrep -x grid
  completes 1
  seen "the daemon went to the packaged unit and back, got a new program, and was removed"
}

download_model() {
  local port=$((PORT_BASE + 5))
  mkdir "$B/hub"
  mv "$MESH/model.gguf" "$B/hub/small-v1.gguf"
  python3 -m http.server $port --bind "$BM_NET.1" --directory "$B/hub" &>"$B/downloads" &
  edit 's/, { path = "model.gguf"[^}]*}//; s|--model model.gguf|--model models/small-v1.gguf|'
  documented ini | sed "s|https://models.example|http://$BM_NET.1:$port|" >>"$MESH/mesh.toml"
  follow_manual
  echo new >"$MESH/llama/version"
  grid 0 push --behind
  expect 2 grep -c 'small-v1.* 200 ' "$B/downloads"
  edit s/small-v1/small-v2/
  grid 4 push --behind
  completes 1
  echo 2 >"$B/hub/small-v2.gguf"
  grid 0 push --resume
  expect 2 grep -c 'small-v2.* 200 ' "$B/downloads"
  for name in atlas borealis; do expect $'1\n2' at $name sh -c 'cat /var/lib/grid/models/current/services/llm/models/*'; done
  completes 1
  seen "each machine downloaded each model once, and a failed download left the service running"
}

retire_machine() {
  local key
  key=$(at borealis sed -n 2p /var/lib/grid/models/current/services/site/identity.key)
  edit 's/email =/on = "atlas", &/; s/^nodes = .*/nodes = ["atlas"]/'
  grid 0 push --behind
  edit /^borealis/d
  grid 0 forget borealis --yes
  at borealis sh -c "$(grep '^warning: the site daemon' "$OUT" | cut -d'`' -f2)"
  grid 0 push --behind
  expect "" at borealis pgrep -x grid
  expect disabled at borealis systemctl is-enabled $UNIT
  expect "" at borealis grep -rlF -e "$key" -e "$LLAMA_API_KEY" /var/lib/grid /var/lib/grid-site
  completes 1
  seen "a retired machine kept neither its daemon nor its keys"
}

sees_both() { grid 0 signals top "$1" && is 2 grep -c available "$OUT"; }
exchange_with_baseline() {
  at borealis sh -c "rm /usr/local/bin/grid && install /dev/stdin /usr/local/bin/grid" < <(cat "$GRID_BASELINE")
  for name in atlas borealis; do at $name sh -c "systemctl stop $UNIT && rm -r /var/lib/grid-site/models/*"; done
  for name in atlas borealis; do at $name systemctl start $UNIT; done
  for name in atlas borealis; do within 90 sees_both $name; done
  seen "signals crossed to and from $("$GRID_BASELINE" --version)"
}

machines ca atlas borealis
start_authority
point llm.example atlas
for name in atlas borealis; do trust_authority $name; done
prepare_example
if [ "${BED_VARIANT-}" = download ]; then
  download_model
  exit
fi
# `allow` skips the later rules of the backend, but must not skip the draw.
[ "${BED_VARIANT-}" ] || edit 's/email =/haproxy = ["http-request allow if METH_POST"], &/'
follow_manual
completes 1
is_real || refuse_missing_supervisor
if [ "${BED_VARIANT-}" = faults ]; then
  change_declaration
  change_supervisor
  exit
fi
draw_by_weight
avoid_filled_server
deploy_under_load
if ! is_real; then
  avoid_failing_server
  reject_bad_files
  survive_zero_weights
  stop_abandoned_requests
fi
bare reboot atlas
within 90 sees_both atlas
completes 1
[ -z "${GRID_BASELINE-}" ] || exchange_with_baseline
retire_machine
