#!/usr/bin/env bash
# Measures the share of a core that grid-watch takes, with `[notify]` and web applications that use PostgreSQL.
#
#   GRID=PROGRAM [COUNTS="1 20"] [RUNS=3] benches/watch.sh
#
# It starts the units of five minutes at once: ten tests for hangs and one report. The figure is the CPU time of the
# whole machine, so it includes systemd and the applications' answers. Needs root and `tests/setup`.
. "$(dirname "$0")/../tests/beds/support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
machines box
control_group=$(findmnt -nf -t cgroup2 -o TARGET)/$BM_PREFIX-box
cpu_milliseconds() { awk '$1 == "usage_usec" { print int($2 / 1000) }' "$control_group/cpu.stat"; }
python3 "$BEDS/support/webhook.py" "$BM_NET.1" "$PORT_BASE" "$B/hook" &
grid 0 init "$B/fresh"
cp "$BEDS/support/hanging_server.pl" "$MESH/server.pl"

for count in ${COUNTS:-1 20}; do
  cat >"$MESH/mesh.toml" <<END
mesh.name = "bench"
nodes.box = { address = "$(address box)", user = "root" }
notify = { webhook = "http://$BM_NET.1:$PORT_BASE/chat", heartbeat = "http://$BM_NET.1:$PORT_BASE/beat" }
services.db = { node = "box", packages = ["postgresql"], provides = { kind = "postgresql" } }
END
  for number in $(seq "$count"); do
    cat >>"$MESH/mesh.toml" <<END
[services.app$number]
node = "box"
files = [{ path = "server.pl", source = "server.pl" }]
consumes = ["db"]
run.web = ["perl", "server.pl", "app$number"]
check.http = "/up"
web = { domains = ["app$number.example"], https = false }
END
  done
  grid 0 push --all
  unit=$(at box sh -c 'cd /etc/systemd/system && ls grid-watch*@.service')
  at box systemctl stop 'grid-watch*.timer'
  for _ in $(seq "${RUNS:-3}"); do
    before=$(cpu_milliseconds)
    for _ in $(seq 10); do at box systemctl start "${unit/@/@hangs}"; done
    between=$(cpu_milliseconds)
    at box systemctl start "${unit/@/@report}"
    awk -v count="$count" -v hangs=$((between - before)) -v report=$(($(cpu_milliseconds) - between)) 'BEGIN {
      printf "%d applications: %d ms for a test for hangs, %d ms for a report, %.2f %% of a core\n",
        count, hangs / 10, report, (hangs + report) / 3000 }'
  done
  ! grep -q unhealthy "$B/hook" || fail "a service was unhealthy: $(cat "$B/hook")"
done
