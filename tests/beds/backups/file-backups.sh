#!/usr/bin/env bash
# bed: persistent files are backed up, restored and moved, behind grid's links and on volumes
# needs: root age python3
# all: busybox
# needs@busybox: root age python3 busybox
# shellcheck source=tests/beds/support/files/machines.sh
. "$(dirname "$0")/../support/files/machines.sh"
leave_socket() (cd "$1" && python3 -c 'import socket; socket.socket(socket.AF_UNIX).bind("stale.sock")')
# Unpacks the archive $1 in $B/opened, as the manual says.
open_without_grid() (
  rm -rf "$B/opened" && mkdir -p "$B/opened/storage" && cd "$B/opened"
  age -d -i "$XDG_CONFIG_HOME/grid/identity.txt" "$1" | tar -x
  cat 0/* | tar -xO >notes
  cat 1/* | tar -x -C storage
)
devices() { stat -L -c %d "$APP"/{notes,storage,storage/photos/2026/cat}; }

for layout in "${LAYOUTS[@]}"; do
  lay_out "$layout"
  write_files first
  leave_socket "$APP/storage"
  first=$(contents) disks=$(devices)
  grid 0 backup app "$B/app.age"
  open_without_grid "$B/app.age"
  expect "$first" contents_of "$B/opened"

  write_files second
  starts=$(applied app)
  grid 0 restore app "$B/app.age" --yes
  expect "$first" contents
  expect "$disks" devices
  expect $((starts + 1)) applied app
  expect "" find -L "$APP/storage" "$APP/notes" ! -user daemon ! -name lost+found
  expect 7 grep -c second <(grep -rh second "$ROOT/set-aside")
  [[ $(act replaced) =~ ^replaced\ [1-9][0-9]+\ $ROOT/set-aside/app/[0-9-]+$ ]] || fail "replaced: $(act replaced)"
  is_tidy

  # A restore removes the links of a widened path, and the move is to meet them.
  [ "$layout" != widened ] || { lay_out widened && write_files first; }
  leave_socket "$APP/storage"
  case $layout in
  volume) volume "$DISK/n/data/app/storage" ;;
  inner-volume) volume "$DISK/n/data/app/storage/photos" ;;
  data-volume) volume "$DISK/n/data" ;;
  esac
  grid 0 move app n --yes
  expect "$first" contents_of "$DISK/n/current/services/app"
  is_tidy
  seen "$layout: opened with age and tar, restored, and moved with a stale socket"
done

lay_out widened
write_files first
tar -cf "$B/released.tar" -C "$APP/storage/" .
grid 0 backup app "$B/app.age"
write_files second
act load storage/ <"$B/released.tar"
says "only a link for storage/photos"
act finish
expect second cat "$APP/storage/photos/2026/cat"
expect first cat "$APP/storage/only-first"
seen "a dump of 0.1.2, with a link in place of the photos, kept the photos"

grid 0 restore app "$B/app.age" --yes
ACCEPTS=1 deploy storage/photos/
expect first cat "$APP/storage/photos/2026/cat"
grid 0 backup app "$B/narrow.age"
put "$APP/storage/photos/2026/cat" third
grid 0 restore app "$B/narrow.age" --yes
deploy storage/ notes
expect "$first" contents
seen "narrowing and widening after a restore brought no outdated files back"

lay_out widened
put "$DISK/private/key" secret
rmdir "$DATA/storage%2Fphotos"
ln -s "$DISK/private" "$DATA/storage%2Fphotos"
grid 1 backup app "$B/app.age"
says "does not belong to daemon"
seen "a link to another user's files failed the backup"

lay_out plain
write_files outdated
mv "$APP/storage" "$APP/storage.old"
write_files first
grid 0 backup app "$B/app.age"
write_files second
deploy storage/ notes
expect second cat "$APP/storage/index"
grid 0 restore app "$B/app.age" --yes
deploy storage/ notes
expect "$first" contents
seen "a directory that replaced its link was backed up, adopted and restored"

head -c 3M /dev/zero >"$APP/storage/large"
grid 0 backup app "$B/large.age"
volume "$DISK/tmp" 4m
TMPDIR=$DISK/tmp grid 1 restore app <(cat "$B/large.age" || :) --yes
says "exceeds the limit of 2 MiB"
TMPDIR=$DISK/tmp grid 0 restore app <(cat "$B/app.age") --yes
expect "$first" contents
seen "an archive from a pipe could take half of the temporary space"
