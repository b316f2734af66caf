#!/usr/bin/env bash
# bed: no process starts without its volume, and data commands need at most two logins
# needs: root ip nsenter cgroup2 bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

DATA=/var/lib/grid/shop/data/app/uploads UNIT=grid.shop.app.work.service

machines box
grid 0 init "$B/fresh"
cat >"$MESH/mesh.toml" <<END
[mesh]
name = "shop"

[nodes]
box = { address = "$(address box)", user = "root", firewall = false }

[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql", host = "127.0.0.1" }

[services.app]
node = "box"
consumes = ["db"]
persist = ["uploads/", "reports/"]
migrate = ["sh", "-c", "psql \"\$DATABASE_URL\" -c 'CREATE TABLE t AS SELECT 1'"]
run.work = ["sleep", "1d"]
END
grid 0 push --all
mount_volume() { at box sh -c "mkdir -p /volume && mount --bind /volume $DATA"; }
mount_volume
at box sh -c "echo photo >$DATA/photo"
started=$(at box systemctl show --value --property InvocationID $UNIT)

# A firewall may limit the rate of logins.
within_two_logins() { # EXIT ARG...
  local before
  before=$(logins box)
  grid "$@"
  [ $(($(logins box) - before)) -le 2 ] || fail "grid ${*:2} logged in $(($(logins box) - before)) times"
}
within_two_logins 0 backup --all "$B/safe" --verify --keep 1
expect "$started" at box systemctl show --value --property InvocationID $UNIT
backup=$(echo "$B"/safe/*)
within_two_logins 0 restore app "$backup/app.age" --yes
within_two_logins 0 restore db "$backup/db.age" --yes
at box rm $DATA/photo
within_two_logins 0 restore --all "$B/safe" --yes
expect photo at box cat /volume/photo
seen "a verified backup, two restores and a recovery each needed at most two logins"

bare reboot box
expect inactive at box systemctl show --value --property ActiveState $UNIT
grid 6 status --probe --exit-code
says "is not mounted"
grid 4 push box
grid 4 backup --all "$B/safe" --verify --keep 1
[ -d "$backup" ] || fail "the backup with the uploads was deleted"
expect inactive at box systemctl show --value --property ActiveState $UNIT
mount_volume
grid 0 push box
expect active at box systemctl show --value --property ActiveState $UNIT
seen "without its volume the process did not start, and the last backup with content stayed"

bare reboot box
grid 0 forget --volume app --yes
grid 0 push --all
expect active at box systemctl show --value --property ActiveState $UNIT
mount_volume
grid 0 status --probe --exit-code
grid 0 unassign app
grid 0 push --all
expect "" at box find /etc/systemd/system /var/lib/grid/shop/volumes -name 'grid.shop.app.*' -o -name app
seen "a forgotten volume let the process start, and a removal left no record"
