#!/usr/bin/env bash
# bed: on a machine that 30900c1 set up, a push restarts only `run` and `image`, once, as planned, and no request fails
# needs: root ip nsenter cgroup2 curl bare-debian-12 /lib64/ld-linux-x86-64.so.2
# slow
# tier: all
#
# tests/fixtures/upgrade/generate-web.sh describes the fixture. It is from Debian 12, and its image is for x86-64.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"

BM_DIR=$TOOLS/bare-debian-12 BM_NET=10.159.1
# Without an engine, only the `images` record can name the image of the build context.
export GRID_IDENTITY=$MESH/identity.txt GRID_ENGINE=missing
tar -xzpf "$REPOSITORY/tests/fixtures/upgrade/30900c1-web.tar.gz" -C "$B"
current=/var/lib/grid/shop/current/services

restore_machine() {
  allow_containers box
  at box env DEBIAN_FRONTEND=noninteractive LANG=C.UTF-8 \
    apt-get -qq install haproxy podman postgresql redis-server socat >/dev/null 2>&1
  at box useradd --system --create-home shop
  at box tar -xpf - -C / <"$B/box.tar"
  at box install -m 666 /dev/null /var/tmp/steps
  at box runuser -u postgres -- psql --quiet <"$B/box.sql" >/dev/null 2>&1
  at box podman load --quiet <"$B/images.tar" >/dev/null
  bare reboot box
}
starts() { at box journalctl --quiet --boot --output cat --unit "$1" | grep -c '^Started\|^Reloaded'; }
worker_version() { at box podman cp grid.shop.worker.main:/version - | tar -xO; }
assert_data_is_kept() {
  expect upload at box cat $current/app/media/upload
  expect job at box cat $current/worker/spool/job
  expect 42 at box psql -At "$(at box cat $current/app/bindings/db/uri)" -c 'TABLE orders'
  "$GRID" --mesh "$MESH" provisions --show-secrets --json | diff - "$B/expected/provisions.json"
}
# A mesh that is still pushed with 30900c1, with a route to the same application.
other_mesh() { # ACTION
  released_balancer | at box sh -ec 'mkdir -p /srv/other; cd /srv/other; cat >balancer; : >backend
    echo domains=other.example >route; cp /var/lib/grid-balancer/routes/shop.app/servers .'
  at box sh /srv/other/balancer "$1" other.app
}
visit() {
  until [ -e "$B/stop" ]; do
    get box >>"$B/responses" 2>>"$B/failures" || :
    sleep 0.2
  done
}

machines box
restore_machine
within 60 is "v2 library" get box
within 60 is v2 worker_version
"$GRID" --mesh "$MESH" history --json | diff - "$B/expected/history.json"
sed -i 's/user = "root" }/user = "root", firewall = false }/' "$MESH/mesh.toml"
visit &
visitor=$!
balancer=$(at box systemctl show --property MainPID grid-balancer)

sed -i 's/build = "worker"/&, network = "host"/' "$MESH/mesh.toml"
cp "$MESH/mesh.toml" "$B/declared"
sed -i 's,^run.main = .*,files = [{ path = "/etc/worker.conf"\, content = "" }]\
run.main = { command = ["/pause"]\, systemd.Service.MemoryMax = "1G" },' "$MESH/mesh.toml"
grid 0 plan
says "worker: the container of main now gets MemoryMax=1G"
says "worker: its containers now get /etc/worker.conf"
cp "$B/declared" "$MESH/mesh.toml"

grid 0 plan
expect "app app-web worker" eval "grep -oP 'restart \K[-\w]+' '$OUT' | sort | xargs"
silent "needs a build"
grid 0 push --all
grid 0 push --all
grid 0 status --probe --exit-code
for unit in grid.shop.app.web grid.shop.worker.main; do expect 2 starts $unit; done
for unit in 'postgresql@*' redis-server daemon; do expect 1 starts "$unit"; done
expect "$balancer" at box systemctl show --property MainPID grid-balancer
expect "" at box cat /var/tmp/steps
expect host at box podman inspect --format '{{.HostConfig.NetworkMode}}' grid.shop.worker.main
assert_data_is_kept
seen "two pushes restarted the processes once, and ran no setup, installation, build, migration or other apply"

other_mesh add
expect "v2 library" get box / -H 'Host: other.example'
grid 0 status --probe --exit-code
says "an earlier balancer"
grid 0 push box
silent "an earlier balancer"
other_mesh check
expect "v2 library" get box / -H 'Host: other.example'
# The rollback's overlap runs under the released script.
other_mesh add
seen "the balancers of both versions took turns"

grid 0 rollback app
other_mesh remove
grid 0 rollback worker
expect "v1 library" get box
within 60 is v1 worker_version
expect 0 at box grep -c dependencies /var/tmp/steps
assert_data_is_kept
touch "$B/stop"
wait $visitor
[ ! -s "$B/failures" ] || fail "requests failed: $(sort "$B/failures" | uniq -c)"
expect "v1 library v2 library" eval "sort -u '$B/responses' | xargs"
seen "rolled back to the stored version and image; none of $(wc -l <"$B/responses") requests failed"

at box runuser -u postgres -- dropdb --force app 2>/dev/null
grid 4 push box
says "database app of db is empty on box"
seen "the \`data\` record reveals a lost database"
