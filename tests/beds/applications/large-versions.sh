#!/usr/bin/env bash
# bed: a service that is one binary of 20 MB rolls back
# needs: root ip nsenter cgroup2 bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

build() {
  head -c 20000000 /dev/urandom | cat /bin/sleep - | install /dev/stdin "$MESH/app"
  sha256sum <"$MESH/app"
}
running() { at box cat "/proc/$(at box systemctl show --value -p MainPID grid.bed.app.main)/exe" | sha256sum; }

machines box
grid 0 init "$B/fresh"
cat >"$MESH/mesh.toml" <<END
$(mesh_head)
[nodes]
box = { address = "$(address box)", user = "root", firewall = false }

[services.app]
node = "box"
files = [{ path = "app", source = "app", mode = "0755" }]
run.main = ["./app", "1d"]
END
first=$(build)
# An earlier release did not keep the file, so the next push does.
[ -z "${GRID_BASELINE-}" ] || GRID=$GRID_BASELINE grid 0 push --all
grid 0 push --all
second=$(build)
grid 0 push --all
silent "cannot keep"
third=$(build)
grid 0 push --all
expect "$third" running
for version in "$second" "$first"; do
  grid 0 rollback app
  expect "$version" running
done
seen "two rollbacks each ran a binary that the checkout no longer has"
