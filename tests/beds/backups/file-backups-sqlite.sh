#!/usr/bin/env bash
# bed: SQLite databases that are in use are backed up consistently, or reported
# needs: root sqlite3 /usr/bin/python3
# all: busybox
# needs@busybox: root sqlite3 /usr/bin/python3 busybox
# shellcheck source=tests/beds/support/files/machines.sh
. "$(dirname "$0")/../support/files/machines.sh"
WRITERS=()
start_writer() { # PATH JOURNAL_MODE
  : >"$B/ready"
  setpriv --reuid daemon --regid daemon --clear-groups /usr/bin/python3 - "$APP/$1" "$2" \
    <"$BEDS/support/files/writer.py" >"$B/ready" &
  WRITERS+=($!)
  within 60 test -s "$B/ready"
}
stop_writers() {
  local writer
  for writer in "${WRITERS[@]}"; do kill "$writer" || fail "a writer has failed"; done
  wait "${WRITERS[@]}" || :
  WRITERS=()
}
is_whole() { expect $'ok\n2000|0' sqlite3 "$1" 'PRAGMA integrity_check; SELECT count(*), sum(balance) FROM accounts'; }
provide() { rm -f "$B"/bin/{sqlite3,python3} && { [ $# = 0 ] || ln -s "$1" "$B/bin/"; }; }
dump_storage() {
  rm -rf "$B/storage" && mkdir "$B/storage"
  act dump storage/ >"$B/dump.tar" || fail "the dump failed"
  tar -xf "$B/dump.tar" -C "$B/storage"
}

odd=$'storage/a \'b\' "c"?%41#\\\nd'
start_over storage/linked main
deploy storage/ main
chown daemon "$APP/storage/"
start_writer main wal
start_writer storage/linked wal
start_writer "$odd" wal
start_writer storage/rollback delete
sqlite3 "$APP/storage/upload" 'CREATE TABLE a (b); INSERT INTO a VALUES (1); INSERT INTO a VALUES (2)'
rounds=1
[ "${GRID_TEST_TIER:-}" != all ] || rounds=8
for program in /usr/bin/python3 "$(type -P sqlite3)"; do
  provide "$program"
  for _ in $(seq $rounds); do
    dump_storage
    silent grid-problem
    expect "" find "$B/storage" -name '*-shm' -o -name '*-wal'
    expect daemon:644 stat -c %U:%a "$B/$odd"
    for database in storage/linked "$odd" storage/rollback; do is_whole "$B/$database"; done
    cmp "$APP/storage/upload" "$B/storage/upload"
  done
  expect rehearsed act rehearse storage/ <"$B/dump.tar"
  silent "not checked"
  seen "${program##*/}: three busy databases were whole in $rounds of $rounds dumps, and an idle one kept its bytes"
done
grid 0 backup app "$B/app.age"
stop_writers
is_tidy

provide
dump_storage
silent grid-problem
for database in storage/linked "$odd" storage/rollback; do is_whole "$B/$database"; done
seen "without SQLite, the databases of killed writers were copied with their journals"

provide "$(type -P sqlite3)"
grid 0 restore app "$B/app.age" --yes
for database in main storage/linked "$odd" storage/rollback; do is_whole "$APP/$database"; done
expect wal sqlite3 "$APP/main" 'PRAGMA journal_mode'
seen "a backup under load restored over the journals of killed writers"

start_over storage/
volume "$DATA/storage" 256m
chown daemon "$DATA/storage"
start_writer storage/db wal
fill "$DISK"
dump_storage
silent grid-problem
expect db ls -A "$B/storage"
is_whole "$B/storage/db"
expect rehearsed act rehearse storage/ <"$B/dump.tar"
stop_writers
is_tidy
seen "the snapshot and the rehearsal of a database on a volume needed no room in the root"

start_over storage/
start_writer storage/db wal
chmod 700 "$ROOT/data"
dump_storage
silent grid-problem
is_whole "$B/storage/db"
expect "" find "$DATA/storage" ! -user daemon
chmod 755 "$ROOT/data"
stop_writers
seen "a database that its owner cannot reach on the machine, as in a container, was whole"

# An open transaction that has spilled into the file, and that no journal can undo.
coproc sqlite3 "$APP/storage/db"
echo "PRAGMA journal_mode = OFF; PRAGMA cache_size = 1; BEGIN; UPDATE accounts SET balance = 1; SELECT 'open';" \
  >&"${COPROC[1]}"
grep -qx open <&"${COPROC[0]}"
provide
dump_storage
matches '^grid-problem: the SQLite database storage/db .*add "sqlite3" to .packages.'
provide "$(type -P sqlite3)"
fill "$DISK"
dump_storage
matches '^grid-problem: the SQLite database storage/db .*no room'
rm "$DISK/filler"
holder=$COPROC_PID
printf 'UPDATE accounts SET balance = 0; COMMIT;\n.quit\n' >&"${COPROC[1]}"
wait "$holder"
fill "$DISK"
dump_storage
silent grid-problem
is_whole "$B/storage/db"
rm "$DISK/filler"
seen "without SQLite or without room, a half-written database was reported; an idle one needed no room"

dd if=/dev/zero of="$B/storage/db" bs=4096 seek=20 count=5 conv=notrunc status=none
tar -cf "$B/torn.tar" -C "$B/storage" .
for program in /usr/bin/python3 "$(type -P sqlite3)"; do
  provide "$program"
  refuses rehearse storage/ <"$B/torn.tar"
  says "storage/db is corrupt"
  refuses load storage/ <"$B/torn.tar"
  matches "storage/db is corrupt.*--force"
  act undo
done
is_whole "$APP/storage/db"
FORCE=1 act load storage/ <"$B/torn.tar"
act finish
cmp "$B/storage/db" "$APP/storage/db"
is_tidy
seen "a torn database failed its rehearsal, and replaced the live one only with --force"
