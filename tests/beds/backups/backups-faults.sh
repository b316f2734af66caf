#!/usr/bin/env bash
# bed: a restore survives a full disk, and data that the operator copied needs no flag (without a variant: PostgreSQL)
# needs: root sshd postgresql
# tier: all
# all: mariadb
# needs@mariadb: root sshd mariadbd
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
# shellcheck source=tests/beds/support/database/beside.sh
. "$BEDS/support/database/beside.sh"
mkdir "$B/db2"
mount -t tmpfs -o size=700m,mode=755 tmpfs "$B/db2"
start_server db1
start_server db2
grid 0 push --all
create_schema
grid 0 assign db db2
grid 4 push --behind
if [ "$KIND" = postgresql ]; then
  pg_dump --no-owner --no-acl "$(<"$(binding web shop db)/uri")" | grep -v 'COMMENT ON EXT' | { echo 'SET ROLE "grid.bed.db.shop.write";' && cat; } |
    postgresql_admin "$B/db2" -d shop >/dev/null
  admin db2 'ALTER DATABASE shop SET search_path = "Odd, name", public'
else
  "$B/db1/bin/mariadb-dump" --routines --events shop | mysql_admin "$B/db2" shop
fi
grid 0 push --behind
expect "$(address db2)" cat "$(binding web shop db)/host"
has_total shop 2
seen "a copy that the operator made passed"

leave_free() { # MEBIBYTES
  rm -f "$B/db2/filler"
  fallocate -l $(($(df -B1 --output=avail "$B/db2" | tail -1) - $1 * 1024 * 1024)) "$B/db2/filler"
}
if [ "$KIND" = postgresql ]; then
  # The view has one row here, and outgrows the disk in a copy, which has another name.
  as shop "CREATE MATERIALIZED VIEW growing AS SELECT repeat(md5(a::text), 30)
    FROM generate_series(1, CASE current_database() WHEN 'shop' THEN 1 ELSE 1000 END) a, generate_series(1, a * 2) b"
  grid 0 backup db "$B/growing.age"
  as shop 'DROP MATERIALIZED VIEW growing'
  mv "$B/route" "$B/route.local"
  # Hides the data directory, as for a server in a container or on another machine.
  cat >"$B/route.remote" <<END
exec unshare --mount sh -c 'mount -t tmpfs tmpfs "$B/db2/data" && exec sh "$B/route.local" "\$@"' - "\$@"
END
  for route in remote local; do
    cp "$B/route.$route" "$B/route"
    leave_free 300
    grid 1 restore db "$B/growing.age" --yes
    says 'the load was stopped: less than 256 MiB is left'
    says 'the data is as it was'
    has_total shop 2
    leave_free 100
    grid 1 restore db "$B/growing.age" --yes
    matches '\): less than 256 MiB is left.*the data is as it was'
    has_total shop 2
    rm "$B/db2/filler"
    seen "a restore stopped before it filled the disk of a $route server's write-ahead log"
  done
  leave_free 300
  grid 1 restore db "$B/growing.age" --beside
  says 'the load was stopped: less than 256 MiB is left'
  has_total shop 2
  expect '' side_databases db2 'copy|try'
  rm "$B/db2/filler"
  # From here on grid cannot see the disk, as with a managed server.
  ln -s /bin/false "$B/db2/bin/df"
fi

rows="generate_series(1, 60000) seq"
[ "$KIND" = postgresql ] || rows=seq_1_to_60000
as shop "CREATE TABLE ballast AS SELECT seq, repeat(md5(concat(seq)), 30) AS text FROM $rows"
grid 0 backup db "$B/large.age"
as shop 'DROP TABLE ballast'
order shop 1
if [ "$KIND" = mysql ]; then
  leave_free 280
  grid 1 restore db "$B/large.age" --beside
  says 'less than 256 MiB is left'
  has_total shop 4
  expect '' side_databases db2 'copy|try'
  rm "$B/db2/filler"
fi
seen "a load beside the live data left the disk its reserve"

# The write-ahead log keeps its size from here on, so that only tables find the disk full.
[ "$KIND" = mysql ] || admin db2 CHECKPOINT
leave_free 30
# Autovacuum deletes this cache at any time, and PostgreSQL then refuses every login until there is room for a new one.
while [ -e "$B/db2/filler" ]; do rm -f "$B/db2/data/global/pg_internal.init" && sleep 0.05; done &
grid 1 restore db "$B/large.age" --yes
matches 'wrote only [0-9]+ of 8192 bytes|No space left|is full|Disk full'
says 'the data is as it was'
has_total shop 4
rm "$B/db2/filler"
seen "a restore that filled the disk was undone"

kill_at copying restore db "$B/large.age" --yes
cut_off db2
grid 4 push --all
grid 6 status --exit-code
says 'writers of db are shut out on db2'
is_refused shop || fail "a writer logged in during the restore"
start_sshd db2
mv "$B/route" "$B/route.working"
echo 'exit 1' >"$B/route"
grid 4 push --all
[ -e "$B/machines/db2/.transfer.db" ] || fail "a failed undo let the backup job in"
mv "$B/route.working" "$B/route"
# With enough room, the disk check on a remote server lets the load finish.
[ "$KIND" = mysql ] || cp "$B/route.remote" "$B/route"
grid 0 restore db "$B/large.age" --yes
has_total shop 2
expect 60000 as shop 'SELECT count(*) FROM ballast'
[ ! -e "$B/machines/db2/.transfer.db" ] || fail "a finished restore keeps the backup job out"
seen "the phase outlasted an unreachable machine and a failed undo, and the next restore succeeded"

# The dump exceeds every buffer on its way, even if it is compressed.
as shop "DROP TABLE ballast; CREATE TABLE ballast (filler text);
  $(head -c 18000000 /dev/urandom | base64 -w 60000 | sed "s/.*/INSERT INTO ballast VALUES ('&');/")"
grid 0 backup db "$B/noise.age"
# Stalls the input of a load after its first rows, so that a signal finds it unfinished.
cp "$B/route" "$B/route.before"
cat >"$B/route.stalled" <<END
{ head -c 2000000; while [ -e "$B/stall" ]; do sleep 0.1; done; cat; } | sh "$B/route.before" "\$@"
END
is_loading() { [ "$(side_databases db2 try)" ]; }
for signal in TERM KILL; do
  cp "$B/route.stalled" "$B/route"
  touch "$B/stall"
  "$GRID" --mesh "$MESH" restore db "$B/noise.age" --beside >"$OUT" 2>&1 </dev/null &
  loader=$!
  within 120 is_loading
  cp "$B/route.before" "$B/route.next" && mv "$B/route.next" "$B/route"
  order shop 0
  if [ $signal = KILL ]; then grid 0 rotate db/shop && grid 0 push --behind; fi
  kill -$signal $loader
  rm "$B/stall"
  ! wait $loader 2>/dev/null || fail "an interrupted load succeeded"
  expect '' side_databases db2 copy
  [ $signal = KILL ] || expect '' side_databases db2 try
done
restore_beside "$B/noise.age"
expect 400 in_copy 'SELECT count(*) FROM ballast'
expect "$copy" side_databases db2 'copy|try'
has_total shop 2
seen "a load beside the live data delayed neither a writer nor a rotation, and an interrupted one left no copy"
