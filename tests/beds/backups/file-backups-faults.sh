#!/usr/bin/env bash
# bed: a restore of files that is killed or finds the disk full leaves the old data or the new
# needs: root
# slow
# tier: all
# shellcheck source=tests/beds/support/files/machines.sh
. "$(dirname "$0")/../support/files/machines.sh"

# With FAULTY=$B/faulty, the $FAULT_AT-th program that writes kills the script, or fails along with all later ones.
mkdir "$B/faulty"
for program in cp ln mkdir mv rm sync tar; do
  cat >"$B/faulty/$program" <<END
#!/bin/sh
read -r count <"$B/count"
echo \$((count + 1)) 1<>"$B/count"
[ "\$count" -ge "\$FAULT_AT" ] || exec "$B/bin/$program" "\$@"
[ "\$FAULT" != kill ] || kill -KILL 0
echo "$program: No space left on device" >&2
exit 1
END
  chmod +x "$B/faulty/$program"
done
prepare() { # LAYOUT
  lay_out "$1"
  write_files new
  new=$(contents)
  act dump storage/ >"$B/storage.tar"
  act dump notes >"$B/notes.tar"
  grid 0 backup app "$B/app.age"
  write_files old
  old=$(contents)
}
load() { act shut && act load notes <"$B/notes.tar" && act load storage/ <"$B/storage.tar"; }
has_switched() {
  expect "$new" contents
  [ "$(grep -rhx old "$ROOT/set-aside" | wc -l)" -ge 7 ] || fail "old files were lost"
}
# Restores as the controller does, with a fault, and then runs the action of the next command.
restore_with_fault() {
  echo 0 >"$B/count"
  if FAULTY=$B/faulty load; then
    FAULTY=$B/faulty act finish || :
    act finish || fail "the second finish failed"
    has_switched
  else
    act undo || fail "the undo failed"
    expect "$old" contents
  fi
  is_tidy
}
sweep() { # LAYOUT FAULT STEP
  local -x FAULT=$2 FAULT_AT
  prepare "$1"
  for ((FAULT_AT = 0; ; FAULT_AT += $3)); do
    restore_with_fault 2> >(sed "/Killed/d; s/FAILED:/& $1, $2 at $FAULT_AT:/" >&2)
    [ "$(<"$B/count")" -gt "$FAULT_AT" ] || break
    rm -rf "$ROOT/set-aside"
    [[ $1 != widened* ]] || [ -L "$APP/storage/index" ] || lay_out "$1"
    write_files old
  done
  [ "$FAULT_AT" -gt 10 ] || fail "the faults were not injected"
  seen "$1: the data was whole after the fault \"$2\" at $((FAULT_AT / $3)) points"
}
if [ "${GRID_TEST_TIER:-}" = all ]; then
  for layout in "${LAYOUTS[@]}"; do
    sweep "$layout" kill 1
    sweep "$layout" full 1
  done
else
  sweep plain full 9
  sweep volume kill 9
fi

prepare volume
for phase in shutting copying switching; do
  rm -f "$B/stopped"
  GRID_STOP_AT=$phase GRID_STOP_FILE=$B/stopped "$GRID" --mesh "$MESH" restore app "$B/app.age" --yes >"$OUT" 2>&1 &
  within 60 test -e "$B/stopped"
  { kill -KILL $! && wait $!; } 2>/dev/null || :
  grid 0 push m
  if [ $phase = switching ]; then has_switched; else expect "$old" contents; fi
  is_tidy
done
seen "one push ended a restore whose controller was killed in each phase"

for layout in plain volume; do
  prepare $layout
  fill "$DISK"
  grid 1 restore app "$B/app.age" --yes
  says "No space left"
  expect "$old" contents
  is_tidy
  rm "$DISK/filler"
  load
  fill "$DISK"
  [ $layout = plain ] || fill "$DATA/storage/lost+found"
  act finish
  [ $layout = plain ] || {
    says "kept in $DATA/storage/.grid-replaced.app"
    [[ $(act replaced) = *" $DATA/storage/.grid-replaced.app."* ]] || fail "the copy on the volume is not listed"
    expect 0 grep -c -e grid- -e lost+found <(act dump storage/ | tar -t)
    mv "$DATA"/storage/.grid-replaced.* "$B/kept"
    expect old cat "$B/kept/storage/index"
  }
  expect "$new" contents
done
seen "a full disk before the load changed nothing, and one before the switch did not stop it"

prepare volume
mkdir -p "$ROOT/data/.incoming.app/storage"
tar -xf "$B/storage.tar" -C "$ROOT/data/.incoming.app/storage"
act shut
act finish
put "$APP/notes" new
expect "$new" contents
is_tidy
seen "a restore that 0.1.2 could not finish on a volume was finished"

mount -o remount,size=20m "$DATA/storage"
head -c 12M /dev/urandom >"$APP/storage/large"
new=$(contents)
act dump storage/ >"$B/storage.tar"
write_files old
old=$(contents)
fill "$DISK"
truncate -s -6M "$DISK/filler"
refuses rehearse storage/ <"$B/storage.tar"
says "no room for a second copy"
rm "$DISK/filler"
echo 0 >"$B/count"
FAULTY=$B/faulty FAULT="kill" FAULT_AT=6 refuses rehearse storage/ <"$B/storage.tar" 2>/dev/null
compgen -G "$ROOT/data/.scratch.*" >/dev/null || fail "the rehearsal was killed too early"
expect rehearsed act rehearse storage/ <"$B/storage.tar"
expect "$old" contents
is_tidy
seen "a rehearsal left room for the application, and removed the files of a killed one"

! load || fail "two copies fit"
matches "no room.*--force"
act undo
expect "$old" contents
starts=$(applied app)
act shut
FORCE=1 refuses load storage/ < <(head -c 10M "$B/storage.tar")
expect unfinished act undo
expect "$starts" applied app
expect "found - 0 - 0" act inspect
FORCE=1 load
act finish
expect "$new" contents
expect "found - 0 - 1" act inspect
write_files old
FORCE=1 load
says "--force deleted old files"
act finish
expect "$new" contents
is_tidy
seen "without room for two copies, only --force restored; after its failure the data counted as lost"
