#!/usr/bin/env bash
# bed: databases are backed up, restored and moved, and no consumer gets an empty or outdated one (without a variant: PostgreSQL)
# needs: root sshd postgresql
# all: mariadb postgresql+managed mariadb+managed postgresql-18 postgresql-18+managed mysql-9 mysql-9+managed
# needs@mariadb: root sshd mariadbd
# needs@mariadb+managed: root sshd mariadbd
# needs@postgresql-18: root sshd postgresql conda:postgresql-18
# needs@postgresql-18+managed: root sshd postgresql conda:postgresql-18
# needs@mysql-9: root sshd conda:mysql-9
# needs@mysql-9+managed: root sshd conda:mysql-9
. "$(dirname "$0")/bed.sh"
# shellcheck source=tests/beds/database/two-servers.sh
. "$BEDS/database/two-servers.sh"
start_server db1
start_server db2
grid 0 push --all
create_schema
grid 0 backup db "$B/db.age"
order shop 10
grid 0 rotate db/shop
grid 0 push --behind

head -c -20 "$B/db.age" >"$B/cut.age"
grid 1 restore db "$B/cut.age" --yes
says truncated
GRID_IDENTITY=$B/other.key grid 0 init "$B/other"
GRID_IDENTITY=$B/other.key grid 1 restore db "$B/db.age" --yes
says 'other recipients'
grid 2 restore db "$B/db.age"
has_total shop 22
kill_at switching restore db "$B/db.age" --yes
is_refused shop || fail "a writer logged in during the restore"
grid 6 status --exit-code
says 'writers of db are shut out'
grid 0 push db1
says 'replaced copy of shop is kept'
has_total shop 2
seen "a damaged archive changed nothing, and the next push finished a killed restore after a rotation"

sed 's/services.shop/services.store/; /services.reports/,$d' -i.before "$MESH/mesh.toml"
grid 0 plan
says 'if shop was renamed, keep its data with'
mv "$MESH/mesh.toml.before" "$MESH/mesh.toml"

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
grid 0 --env staging push --all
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
