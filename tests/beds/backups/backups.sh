#!/usr/bin/env bash
# bed: databases are backed up, restored and moved, and no consumer gets an empty or outdated one (without a variant: PostgreSQL)
# needs: root sshd postgresql
# slow
# all: mariadb postgresql+managed mariadb+managed postgresql-18+managed mysql-9+managed
# needs@mariadb: root sshd mariadbd
# needs@mariadb+managed: root sshd mariadbd
# needs@postgresql-18+managed: root sshd postgresql conda:postgresql-18
# needs@mysql-9+managed: root sshd conda:mysql-9
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
# shellcheck source=tests/beds/support/database/beside.sh
. "$BEDS/support/database/beside.sh"
start_server db1
start_server db2
# Gives `as` the credentials of an outside account.
hand_over() { # ACCOUNT
  local name value directory=$B/machines/laptop-web/current/services/$1/bindings/db
  mkdir -p "$directory"
  grid 0 provisions "db/$1" --show-secrets
  grep '^    [a-z]' "$OUT" | while read -r name value; do echo "$value" >"$directory/$name"; done
}
outside_accounts_work() { # TOTAL
  hand_over analyst
  hand_over admin
  expect "$1" as laptop/analyst 'SELECT n FROM sums'
  ! order laptop/analyst 0 2>/dev/null || fail "an account with read access wrote"
  order laptop/admin 0
}
# Both names sort before that of the owner.
grid 0 issue db/analyst --outside --database shop --access read
grid 0 issue db/admin --outside --database shop --access write
grid 0 push --all
create_schema
outside_accounts_work 2
cp "$MESH/mesh.toml" "$B/mesh.toml"
sed -i '/services.shop/,$d' "$MESH/mesh.toml"
admin db1 'CREATE DATABASE by_hand'
admin db1 'CREATE TABLE t (n int)' by_hand
grid 0 backup db "$B/db.age" --verify
says 'the database by_hand of db on db1 is not backed up'
says 'backed up and verified shop on db1'
cp "$B/mesh.toml" "$MESH/mesh.toml"
seen "an unpushed edit hid no database from a backup, and the archive passed its rehearsal"

if [ "$KIND" = postgresql ]; then
  as shop "CREATE FUNCTION same(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN n; END';
    CREATE INDEX ON orders (same(n)); ALTER FUNCTION same VOLATILE"
  grid 4 backup db "$B/defective.age"
  says 'is no longer IMMUTABLE'
  as shop 'DROP INDEX orders_same_idx; DROP FUNCTION same'
  seen "a backup named the index that would not restore"
fi

order shop 10
restore_beside "$B/db.age"
expect_format aa5c690b-samples/copy-name echo "$copy"
expect 2 in_copy 'SELECT sum(n) FROM orders'
[ "$KIND" = postgresql ] || expect 0 admin db1 "SELECT COUNT(*) FROM (SELECT EVENT_SCHEMA AS s FROM information_schema.EVENTS
  UNION SELECT TRIGGER_SCHEMA FROM information_schema.TRIGGERS) objects WHERE s = '$copy'"
grid 0 status --probe --exit-code
matches "restored copy of db on db1: (database )?$copy"
grid 0 backup db "$B/with-copy.age" --verify
silent "$copy"
grid 0 rotate db/shop
grid 0 push --behind
for consumer in shop reports laptop/admin; do is_kept_from_copy $consumer; done

head -c -20 "$B/db.age" >"$B/cut.age"
grid 1 restore db "$B/cut.age" --yes
says truncated
GRID_IDENTITY=$B/other.key grid 0 init "$B/other"
GRID_IDENTITY=$B/other.key grid 8 restore db "$B/db.age" --yes
says 'other recipients'
grid 2 restore db "$B/db.age"
has_total shop 22
copy_table_back
# Only a superuser of PostgreSQL keeps the trigger from doubling the row.
if [ "$KIND$SETTINGS" = postgresql ]; then has_total shop 2; else has_total shop 4; fi
order shop 10
kill_at switching restore db "$B/db.age" --yes
is_refused shop || fail "a writer logged in during the restore"
grid 6 status --exit-code
says 'writers of db are shut out'
grid 0 push db1
says 'replaced copy of shop is kept'
grid 0 status --probe
says 'replaced copy of db on db1'
has_total shop 2
outside_accounts_work 2
seen "a damaged archive changed nothing, and the next push finished a killed restore after a rotation"

expect 2 in_copy 'SELECT sum(n) FROM orders'
paste_command "$drop" >"$OUT" 2>&1 || fail "the printed command did not drop the copy"
expect '' side_databases db1 'copy|try'
seen "only the admin reached a copy beside the live data, which gave a table back and outlasted a rotation and a restore"

sed 's/services.shop/services.store/; /services.reports/,$d' -i.before "$MESH/mesh.toml"
grid 4 push --behind
matches 'push with .--accept-data store.; if it is shop under another name, .renamed_from = "shop"'
expect 2 as shop 'SELECT total()'
cp "$MESH/mesh.toml.before" "$MESH/mesh.toml"
seen "a new service on the provider of a removed one waited, and the old one stayed"

declare_shop() { # VERSION CONSUMES [FURTHER SERVICE]
  sed "s/^consumes = \[.db.\]/files = [{ path = 'version', content = '$1' }]\nconsumes.$2/" "$MESH/mesh.toml.before" >"$MESH/mesh.toml"
  echo "${3-}" >>"$MESH/mesh.toml"
}
shop_runs() { # VERSION
  expect "$1-$edit" cat "$B/machines/web/current/services/shop/version"
  expect 2 as shop 'SELECT total()'
}
second_server=$(sed -n '/services.db/,/^provides/{s/db\]/second]/; s/db1/db2/; p}' "$MESH/mesh.toml")
for edit in database provider removed-provider; do
  for version in 1 2; do
    declare_shop $version-$edit 'db.database = "shop"'
    grid 0 push --behind
  done
  if [ $edit = database ]; then declare_shop 3 'db.database = "other"'; else declare_shop 3 'second = {}' "$second_server"; fi
  user=$(<"$(binding web shop db)/username")
  grid 0 rotate db/shop
  [ $edit != removed-provider ] || sed -i '/services.db/,+2d; /services.reports/,+2d' "$MESH/mesh.toml"
  grid 0 push --keep-versions
  [ "$(<"$(binding web shop db)/username")" != "$user" ] || fail "the rotation did not arrive"
  shop_runs 2
  grid 4 push --behind
  says 'consumes.db.database = "shop"'
  grid 4 plan
  shop_runs 2
  grid 0 rollback shop
  shop_runs 1
  grid 4 push --behind
  shop_runs 1
  grid 0 rollback shop --end
done
# The files keep shop from starting in the first push of the recovery.
edit=recovery
declare_shop 1-$edit 'db.database = "shop"\npersist = ["uploads\/"]'
grid 0 push --behind
echo photo >"$B/machines/web/current/services/shop/uploads/photo"
declare_shop 2-$edit 'db.database = "other"\npersist = ["uploads\/"]'
grid 4 push --behind
grid 0 backup --all "$B/waiting"
rm -r "$B/machines/web"
for _ in 1 2; do grid 4 push --all; done
grid 0 restore --all "$B/waiting" --yes
expect shop cat "$(binding web shop db)/database"
says 'consumes.db.database = "shop"'
shop_runs 1
admin db1 'DROP DATABASE shop'
rm -r "$B/machines/db1"
for _ in 1 2; do grid 4 push --all; done
grid 0 restore --all "$B/waiting" --yes
shop_runs 1
declare_shop 4 'db.database = "other"'
grid 0 push --behind --accept-data shop
expect other cat "$(binding web shop db)/database"
as shop 'CREATE TABLE notes (n int)'
mv "$MESH/mesh.toml.before" "$MESH/mesh.toml"
grid 0 push --behind
has_total shop 2
seen "a switch to an empty database waited through a rotation, a rollback and a recovery, and one to a database with tables did not"

# The check needs a table, and so fails on an empty database unless the migration runs there.
cp "$MESH/mesh.toml" "$MESH/mesh.toml.before"
needs_table=""
[ "$KIND" != postgresql ] ||
  needs_table='migrate = ["sh", "sql", "CREATE TABLE IF NOT EXISTS t ()"]\ncheck = ["sh", "sql", "TABLE t"]'
# shellcheck disable=SC2016
echo 'psql -X "$(cat bindings/db/uri)" -c "$1"' >"$MESH/sql"
declare_writer() { # DATABASE
  declare_shop 5 "db.database = \"$1\"\npersist = [\"uploads\/\"]\n$needs_table"
  sed -i "s/content = '5' }/&, { path = 'sql', source = 'sql' }/" "$MESH/mesh.toml"
}
declare_writer shop
grid 0 push --behind
declare_writer copied
grid 4 push --behind
# shellcheck disable=SC2016
grep -m 1 'to copy it instead' "$OUT" | grep -o '`grid [^`]*' | cut -c 7- >"$B/commands"
expect 6 grep -c . "$B/commands"
while read -r words; do (cd "$B" && eval "grid 0 $words --yes"); done <"$B/commands"
expect copied cat "$(binding web shop db)/database"
expect 2 as shop 'SELECT total()'
as shop 'ALTER TABLE orders ADD extra int'
grid 0 push --all
seen "the printed commands copied a writer's database to its new one"

cp "$B/route" "$B/route.before"
sed -i "1i ls $B/machines/web/paused >$B/paused 2>&1" "$B/route"
grid 0 backup --all "$B/stopped-backups" --stop --yes --accept-empty
cp "$B/route.before" "$B/route"
expect shop cat "$B/paused"
expect "" ls "$B/machines/web/paused"
mv "$MESH/mesh.toml.before" "$MESH/mesh.toml"
grid 0 push --behind --accept-data shop
seen "with --stop, a writer with files was stopped during the dump of its database"

mkdir "$MESH/env"
stage() { # OPTIONS OF SHOP, DATABASE OF REPORTS
  {
    printf '[mesh]\nname = "staging"\n[nodes]\ndb2 = false\n'
    for name in db1 web; do echo "$name = { address = \"$(address $name)\", root = \"$B/machines/staging-$name\" }"; done
    printf '[services]\ndb.node = "db1"\nshop.consumes = { db = { %s } }\nreports.consumes = { db = { database = "%s", access = "read" } }\n' "$1" "$2"
  } >"$MESH/env/staging.toml"
}
stage '' shop
grid 4 --env staging push --all
# shellcheck disable=SC2016
says 'belongs to grid.bed.db: give shop its own with `database = "staging_shop"`'
silent 'existing = true'
stage 'existing = true' shop
"$GRID" --mesh "$MESH" --env staging push --all >"$OUT" 2>&1 || :
says 'shop can change and delete the rows of database shop on db, which belongs to grid.bed.db'
grid 1 --env staging restore db "$B/db.age" --yes
says 'belongs to grid.bed.db'
stage 'database = "staging_shop"' staging_shop
grid 0 --env staging push --all --accept-data shop
grid 0 --env staging restore db "$B/db.age" --beside --only shop --json
matches '"name": "staging_shop.copy-'
says '"open": "grid connect db --admin --node db1 --env staging --database staging_shop.copy-'
"$GRID" --mesh "$MESH" backup db 2>"$OUT" | "$GRID" --mesh "$MESH" --env staging restore db - --yes >>"$OUT" 2>&1 || fail "the pipe failed"
order staging/shop 100
has_total staging/shop 202
has_total shop 2
seen "staging was told whose database it named, and got a copy of its own"

grid 0 assign db db2
grid 0 plan
says 'the databases of db stay behind on db1'
grid 4 push --behind
says 'database shop of db is empty on db2'
order shop 2
kill_at verifying move db
is_refused shop || fail "a writer logged in during the move"
grid 4 push --behind
order shop 3
grid 0 move db
expect "$(address db2)" cat "$(binding web shop db)/host"
order shop 4
has_total shop 20
has_total staging/shop 202
seen "a plain push waited, a killed move was undone, and a move carried the data"

outside_accounts_work 20
[ "$KIND" != mysql ] || expect bed.shop.6@% as shop 'SELECT DEFINER FROM information_schema.TRIGGERS'
grid 0 issue db/admin --outside --access read
grid 0 rotate db/analyst
grid 0 push --behind
! order laptop/admin 0 2>/dev/null || fail "an account kept its write access"
expect 20 as laptop/admin 'SELECT n FROM sums'
is_refused laptop/analyst || fail "the old generation is open"
hand_over analyst
expect 20 as laptop/analyst 'SELECT n FROM sums'
grid 0 revoke db/admin
grid 0 push --behind
is_refused laptop/admin || fail "a revoked account is open"
seen "outside accounts kept their access through the restore and the move, and were reduced, rotated and revoked"

lose_db2() {
  server_stop "$B/db2"
  rm -rf "$B/db2" "$B/machines/db2"
  start_server db2
}
recovers_with_warning() {
  grid 0 "$@"
  says "shares the outside account db/billing"
  has_total billing 20
}
# Leaves the records of a release that let a service widen an outside account.
cp "$MESH/mesh.toml" "$B/unshared.toml"
printf '[services.billing]\nnode = "web"\nconsumes.db.database = "shop"\n' >>"$MESH/mesh.toml"
cp "$MESH/mesh.toml" "$B/shared.toml"
grid 0 push --behind
cp "$B/unshared.toml" "$MESH/mesh.toml"
grid 0 issue db/billing --outside --database shop --access read
cp "$B/shared.toml" "$MESH/mesh.toml"
grid 0 backup --all "$B/backups"
lose_db2
recovers_with_warning restore --all "$B/backups" --yes
lose_db2
grid 4 push --all
grid 4 push --all
kill_at switching restore --all "$B/backups" --yes
recovers_with_warning restore --all "$B/backups" --yes
lose_db2
grid 4 push --all
grid 0 restore db "$B"/backups/*/db.age --yes
cut_off db2
grid 4 push --all
start_sshd db2
recovers_with_warning push --behind
# A database whose consumer has left lacks grants, as a lost one does.
printf '[services.wiki]\nnode = "web"\nconsumes = ["db"]\n' >>"$MESH/mesh.toml"
grid 0 revoke db/billing --yes
grid 0 push --behind
grid 0 issue db/editor --outside --database wiki --access read
grid 0 push --behind
cp "$B/unshared.toml" "$MESH/mesh.toml"
grid 0 push --behind
for taken in analyst:shop analyst:wiki editor:wiki; do
  printf '[services.wiki]\nnode = "web"\nconsumes = ["db"]\n' >>"$MESH/mesh.toml"
  printf '[services.%s]\nnode = "web"\nconsumes.db.database = "%s"\n' "${taken%:*}" "${taken#*:}" >>"$MESH/mesh.toml"
  grid 3 plan
  says "db/${taken%:*} is an outside account"
  cp "$B/unshared.toml" "$MESH/mesh.toml"
done
seen "a shared outside account blocked no recovery, and a new one was refused again afterwards"

[ "${GRID_TEST_TIER:-}" = all ] || exit 0

grid 0 assign db db1
grid 4 push --behind
says 'is an outdated copy on db1'
grid 0 move db
has_total shop 20
order shop 5
grid 0 assign db db2
cut_off db1
grid 4 push --behind --accept-data db
has_total shop 20
start_sshd db1
grid 0 push --all
seen "the copy that a move left was used only with the flag, which an unreachable old machine did not block"

admin db2 'DROP DATABASE shop'
grid 4 push db2
says 'is empty on db2'
is_refused shop || fail "the consumer reached an empty database"
grid 1 backup db "$B/empty.age"
grid 0 restore db "$B/db.age" --yes
grid 0 push --behind
has_total shop 2
seen "a lost database kept its consumer out until it was restored"

# No push has seen the tables of this database before it is dropped.
cat >>"$MESH/mesh.toml" <<END
[services.blog]
node = "web"
consumes = ["db"]
END
grid 0 push --behind
as blog 'CREATE TABLE posts (n int); INSERT INTO posts VALUES (7)'
grid 0 backup db "$B/both.age"
admin db2 'DROP DATABASE blog'
grid 1 backup db "$B/empty.age"
for _ in 1 2; do
  grid 4 push db2
  says 'database blog of db is empty on db2'
done
order shop 1
grid 0 restore db "$B/both.age" --only blog --yes
grid 0 push --behind
expect 7 as blog 'SELECT n FROM posts'
has_total shop 4
seen "a database that was dropped by hand stayed missing until it alone was restored"

sed -i '/services.blog/,$d' "$MESH/mesh.toml"
grid 0 push --behind
grid 1 restore db "$B/both.age" --yes
says 'db has no database for blog'
has_total shop 4
grid 0 --env staging restore db "$B/both.age" --yes
says 'blog is not restored'
has_total staging/shop 2
seen "a consumer that the mesh lacks failed the restore, and was only named in another environment"

# The dump exceeds every buffer on its way, so it runs until its output is read.
as shop "CREATE TABLE ballast (n int, filler text);
  $(head -c 12000000 /dev/urandom | base64 -w 60000 | sed "s/.*/INSERT INTO ballast VALUES (1, '&');/")"
read_slowly() {
  head -c 100000
  touch "$B/dumping"
  within 300 test -e "$B/resume"
  cat
}
"$GRID" --mesh "$MESH" backup db 2>"$B/dump.log" | read_slowly >/dev/null &
dump=$!
within 120 test -e "$B/dumping"
sed -i "/services.shop/a migrate = ['touch', '$B/migrated']" "$MESH/mesh.toml"
"$GRID" --mesh "$MESH" push --behind >"$OUT" 2>&1 </dev/null &
within 120 grep -q 'a dump that runs on db2' "$OUT"
[ ! -e "$B/migrated" ] || fail "the migration did not wait for the dump"
touch "$B/resume"
wait $! || fail "the push failed"
wait "$dump" || fail "the backup failed: $(cat "$B/dump.log")"
rm "$B/migrated"
seen "a migration waited for a running dump"

grid 4 restore db "$B/db.age" --yes
says 'the schema may not match the code of shop'
grid 4 push --all
says 'grid rollback shop --to '
[ ! -e "$B/migrated" ] || fail "a restore caused a migration"
grid 0 push --behind --migrate shop
rm "$B/migrated"
seen "an older backup was named until its migration had run"
