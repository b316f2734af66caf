#!/usr/bin/env bash
# bed: the database backups that 30900c1 and 30c51789 wrote are restored whole (without a variant: PostgreSQL)
# needs: root sshd postgresql
# default: mariadb
# all: postgresql+managed mariadb+managed postgresql-18 mysql-9
# needs@mariadb: root sshd mariadbd
# needs@mariadb+managed: root sshd mariadbd
# needs@postgresql-18: root sshd postgresql conda:postgresql-18
# needs@mysql-9: root sshd conda:mysql-9
#
# tests/fixtures/upgrade/generate-backup.sh describes the backups. With GRID_BASELINE=PROGRAM, a debug build of 30900c1
# or later, that program sets up the server, and the bed also finishes a restore during which it was killed.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
fixtures=$REPOSITORY/tests/fixtures/upgrade
export GRID_IDENTITY=$B/identity.txt
# It opens the backups of both releases.
install -m 600 "$fixtures/30900c1-backups/identity.txt" "$GRID_IDENTITY"
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
backup=${variant%+managed}.age
[ "$KIND" != postgresql ] || backup=postgresql.age

# Independent of `has_total`, which follows the current `create_schema`.
assert_restored() {
  expect 42 as shop 'SELECT total()'
  expect 42 as reports 'SELECT n FROM sums'
  # shellcheck disable=SC2016
  expect 'DEFINER=`a`@`b` PRESERVE ENABLE é' as shop 'SELECT note FROM orders WHERE id = 1'
  # The sequence continues, the trigger fires, and the consumer may change the table.
  as shop 'INSERT INTO orders (n) VALUES (4); ALTER TABLE orders ADD extra int'
  expect 8 as reports 'SELECT n FROM orders WHERE id = 3'
  case $KIND in
  postgresql) expect '"Odd, name", public' as shop 'SHOW search_path' ;;
  mysql) expect ENABLED as shop 'SELECT STATUS FROM information_schema.EVENTS' ;;
  esac
  grid 0 status --probe --exit-code
}

start_server db1
GRID=${GRID_BASELINE:-$GRID} grid 0 push --all
if [ "${GRID_BASELINE:-}" ]; then
  as shop 'CREATE TABLE orders (n int); INSERT INTO orders VALUES (7)'
  GRID=$GRID_BASELINE kill_at switching restore db "$fixtures/30900c1-backups/$backup" --yes
  is_refused shop || fail "a writer logged in during the restore"
  grid 0 push --all
  assert_restored
  seen "a push finished the restore of the older program"
fi

for file in "$fixtures"/*-backups/"$backup"; do
  grid 0 restore db "$file" --yes
  assert_restored
done
seen "the rows, the sequence, the view, the routine, the trigger and the settings were restored"
