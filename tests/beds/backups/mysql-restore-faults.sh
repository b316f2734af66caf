#!/usr/bin/env bash
# bed: a fault at each phase of a MySQL restore leaves the old or the new data whole (without a variant: MariaDB)
# needs: root sshd mariadbd
# tier: all
# all: mysql-9
# needs@mysql-9: root sshd conda:mysql-9
# shellcheck disable=SC2016
. "$(dirname "$0")/../support/bed.sh"
BED_VARIANT=${BED_VARIANT:-mariadb}
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
in_memory db1 1g
# A server whose binary log has no room waits, so only the last part runs with one.
start_server db1 --skip-log-bin
grid 0 push --all
create_schema
admin db1 'CREATE DATABASE billing;
  CREATE TABLE billing.bills (id bigint unsigned, FOREIGN KEY (id) REFERENCES shop.orders (id))'
grid 0 backup db "$B/db.age"
order shop 1

is_whole() { # TOTAL
  expect "$1 $1 ENABLED doubling" as shop "SELECT CONCAT_WS(' ', total(), n, STATUS, TRIGGER_NAME)
    FROM sums, information_schema.EVENTS, information_schema.TRIGGERS"
  expect 'shop 16777216' admin db1 "SELECT CONCAT_WS(' ', UNIQUE_CONSTRAINT_SCHEMA, @@max_allowed_packet)
    FROM information_schema.REFERENTIAL_CONSTRAINTS; SHOW DATABASES LIKE 'shop.new-%'"
}
admin db1 'SET GLOBAL max_allowed_packet = 16777216'

# The first session whose statements match the file `phase` gets the fault.
mv "$B/db1/bin/mariadb" "$B/client"
install /dev/stdin "$B/db1/bin/mariadb" <<END
#!/bin/bash
[ -e $B/phase ] || exec $B/client "\$@"
input=\$(cat)
read -r fault pattern <$B/phase
if [[ \$input =~ \$pattern ]]; then
  rm $B/phase
  case \$fault in
  statement) input=\${input/"\${BASH_REMATCH[0]}"/INVALID \${BASH_REMATCH[0]}} ;;
  disk) fallocate -l \$(df -B1 --output=avail $B/db1 | tail -1) $B/db1/filler ;;
  kill) $B/client "\$@" <<<"\$input"; kill -KILL \$(<$B/controller); exec sleep 60 ;;
  esac
fi
exec $B/client "\$@" <<<"\$input"
END
restore_with() { # FAULT PATTERN
  echo "$1 $2" >"$B/phase"
  "$GRID" --mesh "$MESH" restore db "$B/db.age" --yes >"$OUT" 2>&1 </dev/null &
  echo $! >"$B/controller"
  outcome=0
  wait $! 2>/dev/null || outcome=$?
  [ ! -e "$B/phase" ] || fail "no statement matched $2"
  rm -f "$B/db1/filler"
}
phases=(
  'INSERT INTO `orders`' 'CREATE DEFINER=CURRENT_USER' 'INSERT INTO `shop.old-' 'DROP TRIGGER `shop`.`'
  'RENAME TABLE `shop`' 'DROP VIEW `shop`.`' 'RENAME TABLE `shop.new-' 'SELECT .#view sums.; SELECT \* FROM `'
  'DROP DATABASE IF EXISTS `shop.new-'
)
for fault in statement kill disk; do
  for phase in "${phases[@]}"; do
    restore_with $fault "$phase"
    [ "$outcome" != 0 ] || [ $fault = disk ] || fail "the restore ignored the fault at $phase"
    total=4
    ! grep -q 'switching to the new copy' "$OUT" || total=2
    [ "$outcome" = 0 ] || grep -q 'the data is as it was' "$OUT" || grid 0 push db1
    is_whole $total
    [ $total = 4 ] || order shop 1
  done
  seen "the data was whole after the fault '$fault' at ${#phases[@]} phases"
done

server_stop "$B/db1"
mysql_start "$B/db1" "$PORT" --bind-address="$(address db1)" --log-bin --server-id=1 --max-allowed-packet=16M
# The server reports this table as empty, as it does any table for some seconds after a load.
as shop "CREATE TABLE ballast (n int, text longtext) STATS_AUTO_RECALC = 0;
  INSERT INTO ballast WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n + 1 FROM r WHERE n < 400)
  SELECT n, REPEAT('x', 100000) FROM r"
grid 0 backup db "$B/large.age"
order shop 1
# Enough for one copy and too little for two, even if an undo tablespace grows or shrinks by 16 MiB.
leave_little_room() {
  rm -f "$B/db1/filler"
  fallocate -l $(($(df -B1 --output=avail "$B/db1" | tail -1) - 128 * 1024 * 1024)) "$B/db1/filler"
}
leave_little_room
grid 1 restore db "$B/large.age" --yes
matches 'is full.*--force'
is_whole 6
leave_little_room
restore_arguments=(restore db "$B/large.age" --yes --force)
keeps_tables() { # CAUSE
  grid 1 "${restore_arguments[@]}"
  matches "tables cannot be saved.*$1.*the data is as it was"
  is_whole 6
  expect '' find "$B/machines/db1" -name 'shop.sql*'
}
echo 'statement SHOW CREATE TABLE' >"$B/phase"
keeps_tables 'ERROR 1064'
as shop 'CREATE TABLE gone (n int); CREATE VIEW broken AS SELECT n FROM gone; DROP TABLE gone'
keeps_tables 'view broken'
as shop 'DROP VIEW broken'
seen "a forced restore dropped no table whose dump failed or had a defect"
leave_little_room
echo 'statement CREATE DATABASE `shop.new-' >"$B/phase"
grid 1 "${restore_arguments[@]}"
is_whole 6
leave_little_room
grid 0 "${restore_arguments[@]}"
matches 'replaced copy of shop is kept in .*/shop.sql'
is_whole 4
expect 400 as shop 'SELECT COUNT(*) FROM ballast'
seen "without room for two copies, only a forced restore replaced the tables, and its undo loaded their dump"
