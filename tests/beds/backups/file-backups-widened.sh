#!/usr/bin/env bash
# bed: an archive from before `persist` was widened replaces only its own paths
# needs: root
# tier: all
# shellcheck source=tests/beds/support/files/machines.sh
. "$(dirname "$0")/../support/files/machines.sh"
start_over storage/photos/ storage/index
write_files first
grid 0 backup app "$B/narrow"
has_archived_files() {
  expect $'first\nfirst' cat "$APP"/storage/{index,photos/2026/cat}
  expect $'2026\nonly-first' ls "$APP/storage/photos/"
  expect "" find -L "$APP"/storage/{index,photos} ! -user daemon
  is_tidy
}
devices() { stat -L -c %d "$APP"/storage/{index,photos/2026/cat}; }
replaces_only_archived_files() {
  write_files second
  chown -hR daemon "$APP/storage/"
  local disks
  disks=$(devices)
  grid 0 restore app "$B/narrow" --yes
  has_archived_files
  expect "$disks" devices
  expect 3 grep -c second <(grep -rh second "$ROOT/set-aside")
  deploy storage/ notes
  grid 0 backup app "$B/wide.age"
  write_files third
  grid 0 restore app "$B/wide.age" --yes
  has_archived_files
  expect second cat "$APP/storage/only-second"
}
for layout in "${LAYOUTS[@]}"; do
  lay_out "$layout"
  replaces_only_archived_files
  seen "$layout: the restored paths outlasted a push, and were in the next backup"
done

if [ "${GRID_TEST_TIER:-}" = all ]; then
  lay_out plain
  rm "$APP/storage"
  replaces_only_archived_files
  start_over notes
  write_files outdated
  deploy storage/ notes
  replaces_only_archived_files
  seen "the same in a directory that replaced its link, and in an adopted one"
fi

lay_out plain
rm -r "$ROOT"
grid 4 push m
grid 0 restore app "$B/narrow" --yes
# The state after a restore that precedes the creation of the service's user.
chown -hR root "$DATA"
touch "$ROOT/data/.unowned.app"
grid 0 push m
has_archived_files
seen "a reinstalled machine got the paths before the service"
