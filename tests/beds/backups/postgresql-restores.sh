#!/usr/bin/env bash
# bed: a PostgreSQL restore replaces damaged data, and a fault in any phase leaves the old or the new data whole
# needs: root sshd postgresql
# tier: all
# all: postgresql-18
# needs@postgresql-18: root sshd postgresql conda:postgresql-18
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
# shellcheck source=tests/beds/support/database/postgresql-data.sh
. "$BEDS/support/database/postgresql-data.sh"
in_memory db1 2g
# The write-ahead log is on another disk, so that the server survives a full one. backups-faults.sh shares the disk.
start_server db1
server_stop "$B/db1"
mv "$B/db1/data/pg_wal" "$B/wal"
ln -s "$B/wal" "$B/db1/data/pg_wal"
# A timed checkpoint on the full disk would stop the server, whatever grid does.
postgresql_start "$B/db1" "$PORT" -h "$(address db1)" -c fsync=off -c checkpoint_timeout=1d -c max_prepared_transactions=2
grid 0 push --all
create_schema
back_up 0

directory() { echo "$B/db1/data/base/$(admin db1 "SELECT oid FROM pg_database WHERE datname = 'shop'")"; }
recovers() {
  restore 0 "$@"
  has_total shop 2
  order shop 1
}
order shop 1
for damage in 'ALTER DATABASE shop ALLOW_CONNECTIONS false' 'DROP DATABASE shop' \
  "UPDATE pg_database SET datconnlimit = -2 WHERE datname = 'shop'" \
  'ALTER DATABASE shop SET session_preload_libraries = missing' \
  'ALTER DATABASE shop SET default_transaction_read_only = on; ALTER DATABASE shop SET statement_timeout = 1'; do
  admin db1 "$damage"
  recovers
done
admin db1 CHECKPOINT
rm "$(directory)/$(admin db1 "SELECT pg_relation_filenode('pg_class')" shop)"
recovers
admin db1 CHECKPOINT
rm -r "$(directory)"
recovers
as shop "BEGIN; DELETE FROM orders; PREPARE TRANSACTION 'forgotten'"
restore 1
matches 'forgotten.*--force'
expect 4 as shop 'SELECT total()'
recovers --force
seen "a closed, dropped, half-dropped, misconfigured, corrupt or blocked database was replaced"

# The client runs the script `fault` before the first line that contains `pattern`, and sends its output as SQL.
install -d -m 777 "$B/trap"
real=$(readlink "$B/db1/bin/psql")
rm "$B/db1/bin/psql"
install /dev/stdin "$B/db1/bin/psql" <<END
#!/bin/bash
[ -e "$B/trap/pattern" ] || exec "$real" "\$@"
pattern=\$(<"$B/trap/pattern")
while IFS= read -r line; do
  if [[ \$line = *"\$pattern"* ]] && rm "$B/trap/pattern" 2>/dev/null; then sh "$B/trap/fault" </dev/null; fi
  printf '%s\n' "\$line"
done | "$real" "\$@"
END
declare -A faults=(
  [statement]='echo "; SELECT 1 / 0;"'
  [disk]="fallocate -l \$(df -B1 --output=avail $B/db1 | tail -1) $B/db1/filler"
  [kill]="touch $B/trap/reached; timeout 60 sh -c 'while [ -e $B/trap/reached ]; do sleep 0.1; done'"
)
# Sets $code to the command's exit code.
with_fault() { # FAULT PATTERN ARGUMENT...
  echo "${faults[$1]}" >"$B/trap/fault"
  echo "$2" >"$B/trap/pattern"
  "$GRID" --mesh "$MESH" "${@:3}" >"$OUT" 2>&1 </dev/null &
  if [ "$1" = kill ]; then
    within 120 test -e "$B/trap/reached"
    kill -KILL $!
  fi
  code=0
  wait $! 2>/dev/null || code=$?
  [ ! -e "$B/trap/pattern" ] || fail "no statement has $2"
  rm -f "$B/trap/reached" "$B/db1/filler"
}
before_commit=('CREATE TEMP TABLE missing' 'CREATE DATABASE' 'CREATE TABLE public.orders'
  'CREATE TEMP TABLE pinned' 'COPY public.orders' 'CREATE TRIGGER' ':enable' 'COMMENT ON DATABASE')
after_commit=(':"new" RENAME TO' "format('COMMENT ON ROLE" 'the replication slot')
survives() { # FAULT PATTERN TOTAL-AFTER-A-FAILURE
  with_fault "$1" "$2" restore db "$B/db.age" --yes
  local total=$3 is_left=
  # A full disk can prevent the drop, which the next restore makes up for.
  if [ "$1" = disk ] && grep -q 'failed to drop the unused copy' "$OUT"; then is_left=1; fi
  # A full disk can fail a later statement than the one that it precedes.
  if [ $code = 0 ] || grep -q 'switching to' "$OUT"; then total=2; fi
  [ $code = 0 ] || grid 0 push db1
  has_total shop "$total"
  [ "$is_left" ] || has_no_leftovers db1
  [ "$total" = 4 ] || order shop 1
}
for fault in statement disk kill; do
  # The first rename is tried again.
  survives $fault 'RENAME TO :"old"' 4
  for pattern in "${before_commit[@]}"; do
    survives $fault "$pattern" 4
    [ $fault = disk ] || [ $code != 0 ] || fail "a failure at $pattern went unnoticed"
  done
  for pattern in "${after_commit[@]}"; do survives $fault "$pattern" 2; done
  seen "the data was whole after the fault \"$fault\" in each phase"
done

as shop 'CREATE MATERIALIZED VIEW share AS SELECT 1 / (n - 6) AS share FROM sums'
order shop 1
back_up 0
as shop 'DELETE FROM orders WHERE id = (SELECT max(id) FROM orders)'
for fault in statement disk kill; do survives $fault ':"old" RENAME TO' 4; done
restore 1
matches 'division by zero.*public.share.*--force'
restore 0 --force
matches 'skipped.*public.share'
has_total shop 6
seen "each fault in an undo was repaired, and --force skipped a view that the rows no longer suit"
