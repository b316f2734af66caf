#!/usr/bin/env bash
# bed: a migration that times out leaves no silent lock, PostgreSQL's settings are checked, and MariaDB is ready with a root password
# needs: root ip nsenter cgroup2 curl bare
# slow
# all: debian-12
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

edit() { sed -i "$1" "$MESH/mesh.toml"; }
sql() { at box runuser -u postgres -- env PGOPTIONS=-cstatement_timeout=5s psql -XqtA -d "$1" -c "$2"; }
sessions() { sql postgres "SELECT count(*) FROM pg_stat_activity WHERE $1"; }
columns() { sql "$1" "SELECT attname FROM pg_attribute WHERE attrelid = 'items'::regclass AND attnum > 0"; }
# Keeps a transaction open until `end_query`.
begin_query() { # NAME URL STATEMENT
  at box systemd-run --quiet --collect --setenv "PGAPPNAME=$1" psql "$2" -c "$3; SELECT pg_sleep(900)"
  within 20 is 1 sessions "application_name = '$1' AND wait_event = 'PgSleep'"
}
end_query() {
  sql postgres "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = '$1'" >/dev/null
  within 20 is 0 sessions "application_name = '$1'"
}
analyse() { begin_query report "postgresql://analyst:secret@127.0.0.1/$1" "SELECT count(*) FROM items"; }
migration() { echo "$2" >"$MESH/$1/migration.sql"; }

machines box
grid 0 init "$B/fresh"
mkdir "$MESH/app" "$MESH/batch"
cat >"$MESH/app/server.pl" <<'END'
use IO::Socket;
my $listener = IO::Socket::INET->new(LocalPort => 8000, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  do { local $/ = "\r\n\r\n"; <$client> };
  print $client "HTTP/1.0 200 OK\r\n\r\n", `timeout 3 psql -XtA "\$DATABASE_URL" -c 'SELECT count(*) FROM items'`;
}
END
for service in app batch; do
  migration $service 'CREATE TABLE items AS SELECT 1 AS id; CREATE TABLE other (id int);'
done
cat >"$MESH/mesh.toml" <<END
mesh.name = "bed"
nodes.box = { address = "$(address box)", user = "root", firewall = false }
secrets.admin.command = ["echo", "correct-horse"]
[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql", host = "127.0.0.1" }
END
cat >>"$MESH/mesh.toml" <<'END'
[services.app]
node = "box"
consumes = ["db"]
files = [{ path = ".", source = "app/" }]
migrate = ["sh", "-c", 'psql -X -v ON_ERROR_STOP=1 -f migration.sql "$DATABASE_URL"']
limits.migrate = "4s"
run.web = ["perl", "server.pl"]
END
grid 0 push box
sql postgres "CREATE ROLE analyst LOGIN PASSWORD 'secret' IN ROLE pg_read_all_data"
sql postgres "GRANT CONNECT ON DATABASE app TO analyst"

analyse app
begin_query earlier "$(at box cat /var/lib/grid/bed/current/services/app/bindings/db/uri)" "LOCK other IN SHARE MODE"
# The push knows the start of a migration only to within the delay of its connection, which grows with the load.
within 20 is 1 sessions "application_name = 'earlier' AND backend_start < now() - interval '8 seconds'"
migration app 'ALTER TABLE items ADD COLUMN queued int;'
grid 4 push box
expect 1 get box :8000
says "ended the statements of the migration of app on db, which waited for a table that analyst was using"
follow_advice 0 rollback
expect 1 get box :8000
expect 2 sessions "application_name IN ('report', 'earlier')"
end_query report
end_query earlier
expect id columns app
seen "a queued ALTER ended with its push; the analyst's query and an earlier session of the account went on"

migration app "ALTER TABLE items ADD COLUMN running text DEFAULT pg_sleep(600)::text;"
grid 4 push box
expect 1 get box :8000
says "because they had locked a table"
expect 0 sessions "query LIKE 'ALTER%'"
expect id columns app
migration app "CREATE TABLE archive AS SELECT pg_sleep(600)::text;"
grid 4 push box
says "ended the statements"
expect 0 sessions "query LIKE 'CREATE TABLE archive%'"
seen "a running ALTER ended too, and so did the creation of a table"

migration app '\! touch /tmp/migrating; sleep 600'
{
  within 60 at box test -e /tmp/migrating
  begin_query job "$(at box cat /var/lib/grid/bed/current/services/app/bindings/db/uri)" "CREATE TEMP TABLE batch (n int)"
} &
grid 4 push box
wait $!
silent "ended the statements"
expect 1 sessions "application_name = 'job'"
end_query job
seen "a job with an uncommitted temporary table outlasted a migration that timed out outside the database"

analyse app
migration app 'CREATE INDEX CONCURRENTLY IF NOT EXISTS by_id ON items (id);'
grid 4 push box
silent "ended the statements"
expect 1 sessions "query LIKE 'CREATE INDEX%'"
end_query report
within 20 is t sql app "SELECT indisvalid FROM pg_index WHERE indexrelid = 'by_id'::regclass"
follow_advice 0 "push --resume"
seen "a concurrent index build was left to finish"

sql postgres "CREATE ROLE manager LOGIN CREATEROLE CREATEDB PASSWORD 'correct-horse'"
cat >>"$MESH/mesh.toml" <<'END'
[services.managed]
node = "box"
provides = { kind = "postgresql", host = "localhost", admin = { user = "manager", secret = "admin" } }
[services.batch]
node = "box"
consumes = ["managed"]
files = [{ path = ".", source = "batch/" }]
migrate = ["sh", "-c", 'psql -X -v ON_ERROR_STOP=1 -f migration.sql "$DATABASE_URL"']
limits.migrate = "4s"
END
grid 0 push box
sql postgres "GRANT CONNECT ON DATABASE batch TO analyst"
memberships=$(sql postgres "SELECT count(*) FROM pg_auth_members")
analyse batch
migration batch 'TRUNCATE items;'
grid 4 push --behind
says "which waited for a table that analyst was using"
end_query report
expect 1 sql batch "SELECT count(*) FROM items"
expect "$memberships" sql postgres "SELECT count(*) FROM pg_auth_members"
seen "an admin that is no superuser ended a TRUNCATE, and gained no membership"

migration batch 'BEGIN; LOCK items; SELECT pg_sleep(600);'
{
  within 60 is 1 sessions "datname = 'batch' AND wait_event = 'PgSleep'"
  sql postgres "ALTER ROLE manager NOLOGIN"
} &
grid 4 push --behind
wait $!
says "a statement of the migration of batch may still block a table on managed"
says "among the sessions of bed.batch.1 in \`pg_stat_activity\`"
seen "without a login, the push said what to check"

rm -r "$MESH/.grid"
version=$(at box ls /etc/postgresql)
tuning=/etc/postgresql/$version/main/conf.d/tuning.conf
tune() { printf '%s\n' "$@" >"$MESH/tuning.conf"; }
postgresql_start() { sql postgres "SELECT pg_postmaster_start_time()"; }
no_setting_is_named() { silent "is invalid" && silent "waits for a restart"; }
declare_tuned() {
  printf '%s\n' 'mesh.name = "tuned"' 'secrets.admin.command = ["echo", "correct-horse"]' \
    "nodes.box = { address = \"$(address box)\", user = \"root\", firewall = false }" \
    'services.till = { node = "box", consumes = ["db"] }' >"$MESH/mesh.toml"
  cat >>"$MESH/mesh.toml"
}
sql postgres "ALTER ROLE manager LOGIN"
declare_tuned <<END
[services.unprivileged]
node = "box"
provides = { kind = "postgresql", host = "localhost", admin = { user = "manager", secret = "admin" } }
[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql" }
units = ["postgresql"]
files = [{ path = "$tuning", source = "tuning.conf" }]
END
tune 'work_mem = 7MB'
GRID=${GRID_BASELINE:-$GRID} grid 0 push box
before=$(postgresql_start)
grid 0 push box
silent applied
tune 'work_mem = 9MB' 'temp_buffers = 16MB' "data_directory = '/var/lib/postgresql/$version/main/'"
grid 0 push box
no_setting_is_named
expect 9MB sql postgres "SHOW work_mem"
seen "settings that a reload applies got no warning"

tune 'max_connections = 201' 'shared_buffers = 77MB'
grid 0 push box
says "the change of max_connections in $tuning, line 1 waits for a restart"
silent "is invalid"
silent 77MB
expect 100 sql postgres "SHOW max_connections"
tune 'max_connections = 201' 'shared_buffers = 64kB'
grid 0 push box
says "the setting shared_buffers in $tuning, line 2 is invalid"
tune 'max_connections = 201' 'shared_buffers = 1G'
grid 0 push box
says "warning: db on box: the setting shared_buffers in $tuning, line 2 is invalid"
silent 1G
grid 0 status --probe --exit-code --json
says "the setting shared_buffers in $tuning, line 2 is invalid"
says "correct the invalid settings, and then restart PostgreSQL"
expect "$before" postgresql_start
seen "a pending and an invalid setting were named without their values; an admin without the privilege passed its check"

sed -n '/^## Tuning/,/^## PgBouncer/p' "$BEDS/../../docs/reference/postgresql.md" | sed -n '/^\[services/,/^apply/p' |
  sed "s/atlas/box/; s/17/$version/" | declare_tuned
grid 0 push box
no_setting_is_named
expect 200 sql postgres "SHOW max_connections"
edit 's/256MB/1G/'
grid 4 push box
says "rolled back"
expect 256MB sql postgres "SHOW shared_buffers"
edit 's/1G/256MB/'
at box sh -c "echo \"pg_ctl_options = '-o --max_connections=150'\" >${tuning%/*/*}/pg_ctl.conf && systemctl restart postgresql@$version-main"
expect 150 sql postgres "SHOW max_connections"
grid 0 status --probe --exit-code
no_setting_is_named
seen "the manual's example restarted the server and survived a typo; a setting from the command line got no warning"

rm -r "$MESH/.grid"
cat >"$MESH/mesh.toml" <<END
mesh.name = "other"
nodes.box = { address = "$(address box)", user = "root", firewall = false }
secrets.admin.command = ["echo", "correct-horse"]
[services.db]
node = "box"
packages = ["mariadb-server"]
setup = ["mariadb", "-e", "GRANT ALL ON *.* TO ops@'$(address box)' IDENTIFIED BY 'correct-horse' WITH GRANT OPTION"]
units = ["mariadb"]
provides = { kind = "mysql", admin = { user = "ops", secret = "admin" } }
[services.shop]
node = "box"
consumes = ["db"]
END
server_start() { at box systemctl show --value --property InvocationID mariadb; }
GRID=${GRID_BASELINE:-$GRID} grid 0 push box
says "logged in to db as shop"
before=$(server_start)
grid 0 push box
at box mariadb -e "ALTER USER root@localhost IDENTIFIED BY 'correct-horse'"
grid 0 push box
grid 0 status --probe --exit-code
expect "$before" server_start
seen "a new MariaDB was opened to its admin, and stayed ready without a restart after root had got a password"

edit 's/^units = .*/&\nfiles = [{ path = "tuning", content = "1" }]/'
grid 0 push box
says "applied db"
grid 0 status --probe --exit-code
seen "its next change was applied as the admin"

# The changed file makes `apply` run, which another admin alone does not.
edit 's/user = "ops"/user = "root", host = "127.0.0.1"/; s/content = "1"/content = "2"/'
# The manual restart uses up systemd's limit of starts.
at box sh -c 'mkdir -p /etc/systemd/system/mariadb.service.d && cd /etc/systemd/system/mariadb.service.d &&
  printf "[Unit]\nStartLimitIntervalSec=1h\nStartLimitBurst=1\n" >limit.conf &&
  systemctl daemon-reload && systemctl reset-failed mariadb'
at box sh -c 'rm /etc/mysql/mariadb.conf.d/zz-grid.cnf && systemctl restart mariadb'
grid 0 push box
grid 0 status --probe --exit-code
expect '*' at box env MYSQL_PWD=correct-horse mariadb -BNe 'SELECT @@bind_address'
seen "with root as its admin, a closed server was opened again, despite the limit of starts"

maria() { at box env MYSQL_PWD=correct-horse mariadb -BNe "$1"; }
statements() { maria "SELECT count(*) FROM information_schema.processlist WHERE info LIKE '$1%'"; }
cat >>"$MESH/mesh.toml" <<'END'
files = [{ path = ".", source = "app/" }]
migrate = ["sh", "-c", 'cd bindings/db && MYSQL_PWD=$(cat password) mariadb -h "$(cat host)" -u "$(cat username)" shop <../../migration.sql']
limits.migrate = "4s"
END
maria 'CREATE TABLE shop.items AS SELECT 1 AS id'
migration app 'ALTER TABLE missing ADD COLUMN note text;'
grid 4 push box
says "doesn't exist"
silent "may still block"
# The statement must be busy for longer than the push.
maria 'INSERT INTO shop.items SELECT seq FROM shop.seq_1_to_100000'
migration app "ALTER TABLE items ADD COLUMN digest text DEFAULT (sha2(repeat(id, 1000000), 512)), ALGORITHM = COPY;"
grid 4 push box
says "a statement of the migration of shop may still block a table on db"
says "among the sessions of other.shop.1 in \`SHOW PROCESSLIST\`, and end it with \`KILL\`"
expect 1 statements ALTER
maria "KILL $(maria 'SHOW PROCESSLIST' | awk '$2 == "other.shop.1" { print $1 }')"
within 20 is 0 statements ALTER
seen "on MariaDB, the push warned of a running ALTER and ended no session; the advice ended it; an error got no warning"
