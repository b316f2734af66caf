#!/usr/bin/env bash
# bed: one push takes two bare machines to examples/models, whose route follows the load of its servers
# needs: root ip nsenter cgroup2 curl openssl bare
# slow
# all: gossip poll faults debian-12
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
request() { # URL TOKENS OPTION...
  curl --noproxy '*' -fsS --max-time 120 --cacert "$B/root.pem" --resolve "llm.example:443:$(address atlas)" \
    -H "Authorization: Bearer $LLAMA_API_KEY" --json "{\"prompt\": \"a\", \"stream\": true, \"max_tokens\": $2}" \
    "${@:3}" "$1/v1/completions"
}
completes() { [[ $(request https://llm.example "$@") = *"data: [DONE]"* ]]; }
statistic() { # SERVER COLUMN [BALANCER]
  echo "show stat" | at "${3:-atlas}" socat - /run/grid-balancer/admin.sock | grep "^models.llm,$1," | cut -d, -f"$2"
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
  strip -o "$MESH/grid" "$GRID"
}

# One request at a time is the hardest case: the balancer's own counts then say nothing.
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
  touch "$B/emptied"
  wait "${fillers[@]}"
  [ "$count" -lt 25 ] || fail "the filled server got $count of 100 requests"
  seen "the server that outside load had filled got $count of 100 requests"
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
  cat >"$MESH/mesh.toml" <<END
mesh.name = "models"
nodes.atlas = { address = "$(address atlas)", user = "root" }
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
  for name in atlas borealis; do
    sed s/=prod/=models/ "$REPOSITORY/packaging/grid-site.service" | at $name tee /etc/systemd/system/grid-site.service >/dev/null
  done
  edit 's/^managed.*/apply = ["systemctl", "enable", "--now", "grid-site"]/'
  grid 0 push --behind
  expect $'inactive\nactive' at atlas systemctl is-active $UNIT grid-site
  edit 's|^apply.*|managed = true\nstate = "/srv/site state"|'
  grid 0 push --behind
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
grid 0 init "$B/fresh"
is_real || refuse_missing_supervisor
prepare_example
grid 0 push --all
completes 1
if [ "${BED_VARIANT-}" = faults ]; then
  change_declaration
  change_supervisor
  exit
fi
avoid_filled_server
deploy_under_load
if ! is_real; then
  reject_bad_files
  survive_zero_weights
fi
bare reboot atlas
within 90 sees_both atlas
completes 1
[ -z "${GRID_BASELINE-}" ] || exchange_with_baseline
