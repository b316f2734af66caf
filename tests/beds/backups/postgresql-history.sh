#!/usr/bin/env bash
# bed: a PostgreSQL database with a history works on a server with other defaults, and in staging
# needs: root sshd postgresql
# tier: all
# all: postgresql-18
# needs@postgresql-18: root sshd postgresql conda:postgresql-18
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
# shellcheck source=tests/beds/support/database/postgresql-data.sh
. "$BEDS/support/database/postgresql-data.sh"
# Only db1 has the locales sv_XX and en_NZ, and db2 sorts with ICU.
mkdir "$B/locales"
for name in sv_XX en_NZ; do cp -r /usr/lib/locale/C.utf8 "$B/locales/$name.utf8"; done
cp -r /usr/lib/locale/C.utf8 "$B/locales/"
LOCPATH=$B/locales start_server db1
start_server db2
locale_column=daticulocale
[ -z "${SERVER_BIN:-}" ] || locale_column=datlocale
admin db2 "UPDATE pg_database SET datlocprovider = 'i', $locale_column = 'en' WHERE datistemplate"
grid 0 push --all
install -d -o postgres "$B/fast"
admin db1 "CREATE TABLESPACE fast LOCATION '$B/fast'; GRANT CREATE ON TABLESPACE fast TO PUBLIC;
  CREATE ROLE tenant ROLE \"grid.bed.db.shop.write\""
# Version 17 accepts the index only before the function omits the schema.
as shop "CREATE EXTENSION unaccent; CREATE TABLE people (name text PRIMARY KEY) TABLESPACE fast;
  CREATE FUNCTION bare(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT public.unaccent(\$1)';
  CREATE INDEX ON people (bare(name)); INSERT INTO people VALUES ('Zoë'), ('ana');
  CREATE OR REPLACE FUNCTION bare(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT unaccent(\$1)';
  CREATE TABLE secured AS SELECT unnest('{1,2,4,8}'::int[]) AS n;
  ALTER TABLE secured ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
  CREATE POLICY writers ON secured TO \"grid.bed.db.shop.write\" USING (n = 1);
  CREATE POLICY tenants ON secured TO tenant USING (n = 2);
  CREATE POLICY readers ON secured TO \"grid.bed.db.shop.read\" USING (n = 4);
  CREATE FUNCTION minimum() RETURNS int IMMUTABLE RETURN 0;
  CREATE TABLE pets (keeper text REFERENCES people, age int CHECK (age > minimum()))"
admin db1 "SET session_replication_role = replica; INSERT INTO pets VALUES ('nobody', 1);
  CREATE OR REPLACE FUNCTION minimum() RETURNS int IMMUTABLE RETURN 5;
  CREATE EXTENSION postgres_fdw; CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw;
  CREATE ROLE analyst; CREATE USER MAPPING FOR analyst SERVER far;
  SET client_min_messages = error;
  CREATE SUBSCRIPTION feed CONNECTION 'host=$B/nowhere' PUBLICATION news WITH (connect = false)" shop
! as shop 'CREATE UNIQUE INDEX CONCURRENTLY ON people (length(name))' 2>/dev/null || fail "the index is valid"

works() { # CONSUMER
  expect Zoë as "$1" "SET enable_seqscan = off; SELECT name FROM people WHERE bare(name) = 'Zoe'"
  expect Zoë as "$1" 'SELECT min(name) FROM people'
  expect 3 as "$1" 'SELECT sum(n) FROM secured'
  expect 4 as "${1/shop/reports}" 'SELECT sum(n) FROM secured'
  expect 'nobody|1' as "$1" 'TABLE pets'
  for row in "'nobody', 9" "'ana', 1"; do
    ! as "$1" "INSERT INTO pets VALUES ($row)" 2>"$OUT" || fail "a constraint is missing"
    says violates
  done
}
works shop
back_up 0
declare_staging db2
grid 0 --env staging push --all
restore 0 --env staging
says 'pets_age_check on public.pets, so it is restored as NOT VALID'
matches 'NOT VALID: .*pets_keeper_fkey'
works staging/shop
expect '' admin db2 "SELECT rolname FROM pg_roles WHERE rolname ~ '^grid.bed|tenant'"
seen "staging has the index, the sort order, the rows of its policies, and rows that violate their constraints"

as shop 'CREATE FUNCTION rate() RETURNS float8 IMMUTABLE RETURN 0.3;
  CREATE TABLE prices (net int, tax float8 GENERATED ALWAYS AS (net * rate()) STORED); INSERT INTO prices VALUES (1);
  CREATE OR REPLACE FUNCTION rate() RETURNS float8 IMMUTABLE RETURN 0.30000000000000004;
  ALTER DATABASE shop SET extra_float_digits = 0'
grid 4 move db db2
says 'column public.prices.tax'
says 'the data is as it was'
has_no_leftovers db2
as shop "CREATE OR REPLACE FUNCTION rate() RETURNS float8 IMMUTABLE RETURN 1 / 0"
back_up 4
says 'generated column public.prices.tax in shop cannot be computed again'
as shop 'CREATE OR REPLACE FUNCTION rate() RETURNS float8 IMMUTABLE RETURN 0.4; UPDATE prices SET net = net'
seen "a move named the column whose last bit changed, and dropped the copy with its subscription"

grid 0 move db db2
says 'lacks the tablespace fast'
says 'subscription feed of shop is restored disabled'
expect "$(address db2)" cat "$(binding web shop db)/host"
works shop
seen "an invalid index and a missing tablespace did not block the move"

as shop "CREATE DOMAIN moment AS timestamp(3); ALTER DATABASE shop SET TimeZone = 'America/St_Johns';
  CREATE TABLE \"The end\" (note text, \"a, b\" timestamptz(0), list moment[], n int);
  INSERT INTO \"The end\" SELECT '294277-01-01 00:00:00', last::timestamptz, ARRAY[last, last]::moment[], 1
    FROM unnest('{294276-12-31 23:59:59.999999+00, 294276-12-31 23:59:00+00}'::text[]) last;
  CREATE TABLE lines AS SELECT repeat('é', n) AS line FROM unnest('{0,0,5000,500000,600001}'::int[]) n;
  CREATE FUNCTION inverse(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 1 / n; END';
  CREATE INDEX inverses ON \"The end\" (inverse(n));
  CREATE MATERIALIZED VIEW share AS SELECT inverse(n) FROM \"The end\";
  CREATE OR REPLACE FUNCTION inverse(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN n / 0; END'"
rows=$(as shop 'TABLE "The end"')
back_up 0
as shop 'DELETE FROM "The end"'
restore 1
matches 'timestamp out of range.*The end.*--force'
expect '' as shop 'TABLE "The end"'
restore 0 --force
matches 'skipped.*INDEX inverses'
matches 'skipped.*VIEW public.share'
expect "$rows" as shop 'TABLE "The end"'
expect '5|1105001' as shop 'SELECT count(*), sum(length(line)) FROM lines'
works shop
as shop 'DROP MATERIALIZED VIEW share; DROP TABLE "The end"'
seen "--force restored timestamps that the server cannot read, and skipped an index and a view that no longer build"

[ "${GRID_TEST_TIER:-}" = all ] || exit 0
back_up 0 --verify
has_no_leftovers db2
admin db2 'ALTER SUBSCRIPTION feed ENABLE' shop
grid 4 move db db1
says 'subscription feed still writes to shop'
silent 'shutting the writers'
grid 0 assign db db2
restore 0
expect 0 admin db2 'SELECT count(*) FROM pg_subscription WHERE subenabled'
works shop
seen "a rehearsal left nothing; a running subscription stopped a move, and ended with the copy that a restore replaced"

admin db2 'ALTER SUBSCRIPTION feed SET (slot_name = NONE); DROP SUBSCRIPTION feed' shop
if [ "${SERVER_BIN:-}" ]; then
  recreate db2 "LOCALE_PROVIDER icu ICU_LOCALE 'en' ICU_RULES '&z < a'"
  as shop 'CREATE TABLE content ()'
fi
grid 0 move db db1
[ -z "${SERVER_BIN:-}" ] || expect t as shop "SELECT 'z' < 'a'"

recreate db1 "LOCALE 'sv_XX.utf8'"
admin db1 "CREATE COLLATION pg_catalog.\"sv_XX\" (LOCALE = 'sv_XX.utf8')" shop
as shop "CREATE TABLE words (a text, b text COLLATE \"sv_XX\"); INSERT INTO words VALUES ('ö', 'ö'), ('z', 'z')"
back_up 0
restore 0
expect sv_XX.utf8 as shop 'SELECT datcollate FROM pg_database WHERE datname = current_database()'
restore 1 --env staging
matches 'lacks a locale.*sv_XX.*--force'
works staging/shop
restore 0 --env staging --force
says 'text may sort differently'
expect 'z|z' as staging/shop 'SELECT min(a), min(b) FROM words'
has_no_leftovers db2
seen "a missing locale was named, and --force chose the same language"

recreate db1 "LOCALE 'C'"
as shop "CREATE TABLE prices AS SELECT 1234.56::money AS price"
admin db1 "ALTER DATABASE shop SET lc_monetary = 'sv_XX.utf8'"
back_up 0
restore 1 --env staging --force
says 'sv_XX.utf8, in which staging_shop has amounts of money'
admin db1 "ALTER DATABASE shop SET lc_monetary = 'en_NZ.utf8'; ALTER DATABASE shop SET lc_time = 'sv_XX.utf8'"
back_up 0
restore 1 --env staging
restore 0 --env staging --force
expect 1234.56 as staging/shop 'SELECT price::numeric FROM prices'
grid 4 move db db2
says 'lacks a locale'
silent 'shutting the writers'
has_no_leftovers db2
seen "--force restored dollars without their locale, but no unknown format; a move failed before its pause"
