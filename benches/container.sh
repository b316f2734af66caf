#!/usr/bin/env bash
# Measures a machine's CPU time for the deploy of one changed line in a container, with podman.
#
#   GRID=PROGRAM [GRID_BASELINE=PROGRAM] [RUNS=3] benches/container.sh
#
# Needs root and `tests/setup`.
. "$(dirname "$0")/../tests/beds/support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
machines box
allow_containers box
# With vfs, every layer is a copy of all those below it.
at box sh -ec 'sed -i s/vfs/overlay/ /etc/containers/storage.conf
  mount --mkdir -t tmpfs tmpfs /var/lib/containers
  DEBIAN_FRONTEND=noninteractive apt-get -qq install podman catatonit zstd haproxy nftables' >/dev/null 2>&1
program_layer "$B/base" /bin/sh /usr/bin/perl
programs=("$GRID" ${GRID_BASELINE:+"$GRID_BASELINE"})
control_group=$(findmnt -nf -t cgroup2 -o TARGET)/$BM_PREFIX-box
cpu_milliseconds() { awk '$1 == "usage_usec" { print int($2 / 1000) }' "$control_group/cpu.stat"; }

# Each program has its own mesh.
declare_mesh() { # NUMBER
  grid 0 init "$MESH"
  cat >"$MESH/mesh.toml" <<END
mesh.name = "bench$1"
nodes.box = { address = "$(address box)", user = "root", firewall = false }
[services.app]
node = "box"
image = { path = "image", port = 80, publish = 800$1 }
check.http = "http://127.0.0.1:800$1/"
END
}
change_line() {
  mkdir -p "$B/app"
  cat >"$B/app/server.pl" <<END
socket(S, 2, 1, 0) && setsockopt(S, 1, 2, 1) && bind(S, pack("S n x12", 2, 80)) && listen(S, 64) or die;
while (accept(C, S)) { while (<C>) { last if /^\r$/ } syswrite C, "HTTP/1.0 200 -\r\n\r\n$EPOCHREALTIME"; close C }
END
  oci_layout "$MESH/image" '{"Cmd": ["/usr/bin/perl", "/server.pl"]}' "$B/base" "$B/app"
}

# From the fourth deploy on, each also deletes an image.
for run in $(seq -2 "${RUNS:-3}"); do
  for number in "${!programs[@]}"; do
    GRID=${programs[number]} MESH=$B/mesh$number
    [ -d "$MESH" ] || declare_mesh "$number"
    change_line
    before=$(cpu_milliseconds) started=${EPOCHREALTIME/./}
    grid 0 push --behind
    wall=$(((${EPOCHREALTIME/./} - started) / 1000))
    [ "$run" -lt 1 ] || echo "$GRID: $(($(cpu_milliseconds) - before)) ms of the machine's CPU, $wall ms of wall time"
  done
done
