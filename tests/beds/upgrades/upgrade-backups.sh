#!/usr/bin/env bash
# bed: a database backup that 30900c1 wrote is restored whole (without a variant: PostgreSQL)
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
backups=$REPOSITORY/tests/fixtures/upgrade/30900c1-backups
export GRID_IDENTITY=$B/identity.txt
install -m 600 "$backups/identity.txt" "$GRID_IDENTITY"
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
backup=$backups/${variant%+managed}.age
[ "$KIND" != postgresql ] || backup=$backups/postgresql.age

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
  GRID=$GRID_BASELINE kill_at switching restore db "$backup" --yes
  is_refused shop || fail "a writer logged in during the restore"
  grid 0 push --all
  assert_restored
  seen "a push finished the restore of the older program"
fi

grid 0 restore db "$backup" --yes
assert_restored
seen "the rows, the sequence, the view, the routine, the trigger and the settings were restored"
