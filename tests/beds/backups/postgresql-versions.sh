#!/usr/bin/env bash
# bed: PostgreSQL data passes between the programs of two versions
# needs: root sshd postgresql conda:postgresql-18
# tier: all
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
# shellcheck source=tests/beds/support/database/postgresql-data.sh
. "$BEDS/support/database/postgresql-data.sh"
start_server db1
SERVER_BIN=$TOOLS/postgresql-18/bin start_server db2
packaged=$(dirname "$(readlink "$B/db1/bin/psql")")
use_programs() { ln -sf "$1"/{psql,pg_dump,pg_restore} "$B/db1/bin/"; }
grid 0 push --all
create_schema
as shop "CREATE EXTENSION unaccent;
  CREATE FUNCTION bare(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT unaccent(\$1)';
  CREATE INDEX ON orders (bare(note)); CREATE MATERIALIZED VIEW totals AS SELECT total()"

use_programs "$TOOLS/postgresql-18/bin"
back_up 0
for programs in "$TOOLS/postgresql-18/bin" "$packaged"; do
  order shop 1
  use_programs "$programs"
  restore 0
  has_total shop 2
done
seen "with a newer client in PATH, the archive suits the programs of both versions"

# grid replaces no declared client.
sed -i "s|kind = \"postgresql\"|&, as = \"postgres\", client = [\"psql\", \"-p\", \"$PORT\", \"-d\", \"postgres\"]|" \
  "$MESH/mesh.toml"
grid 0 push --all
use_programs "$TOOLS/postgresql-18/bin"
back_up 0
says 'will need pg_restore 18'
order shop 1
use_programs "$packaged"
restore 1
says 'a newer pg_dump wrote the dump of shop'
has_total shop 4
use_programs "$TOOLS/postgresql-18/bin"
restore 0
has_total shop 2
seen "client 18 alone backed up and restored the older server"

grid 0 move db db2
expect 18 as shop 'SELECT :SERVER_VERSION_NUM / 10000'
has_total shop 2
expect 2 as shop 'TABLE totals'
seen "a move to version 18 built an index and a materialized view whose functions omit the schema"
