#!/usr/bin/env bash
# bed: a migration that times out leaves no statement, a broken home page or setting fails its push, and MariaDB is ready with a root password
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

# Lets the migration $3 of service $2 time out beside two jobs of its account, which begin before and after it.
# Server $1 has the functions $1_admin STATEMENTS, $1_job NAME and $1_sessions.
time_out() {
  local server=$1
  "${server}_admin" "DELETE FROM gate; UPDATE jobs SET runs = 0"
  at box rm -f /tmp/migrating
  "${server}_job" before
  within 20 is 1 "${server}_sessions"
  migration app "$3"
  { within 60 at box test -e /tmp/migrating && "${server}_job" after; } &
  grid 4 push box
  wait $!
  says "ended the statements of the migration of $2 on db"
  silent "may still block"
  within 20 is 2 "${server}_sessions"
  "${server}_admin" "UPDATE items SET id = id WHERE id = 1; INSERT INTO gate VALUES (1)"
  within 20 is 0 "${server}_sessions"
  expect 2 "${server}_admin" "SELECT count(*) FROM jobs WHERE runs = 1"
}
job_tables="CREATE TABLE gate (id int); CREATE TABLE jobs (name varchar(9) PRIMARY KEY, runs int);
  INSERT INTO jobs VALUES ('before', 0), ('after', 0);"
postgresql_admin() { sql app "$1"; }
postgresql_sessions() { sessions "usename = 'bed.app.1'"; }
postgresql_job() {
  at box systemd-run --quiet --collect psql "$(at box cat /var/lib/grid/bed/current/services/app/bindings/db/uri)" -c "
    CREATE TEMP TABLE batch (n int); UPDATE jobs SET runs = runs + 1 WHERE name = '$1';
    DO 'BEGIN WHILE NOT EXISTS (SELECT FROM gate) LOOP PERFORM pg_sleep(0.2); END LOOP; END'"
}

preinstall postgresql box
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
  migration $service "CREATE TABLE items AS SELECT 1 AS id; CREATE TABLE other (id int); $job_tables"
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
# `timeout` starts another process group.
migrate = ["sh", "-c", 'touch /tmp/migrating; timeout 600 psql -X -v ON_ERROR_STOP=1 -f migration.sql "$DATABASE_URL" || exit']
limits.migrate = "4s"
run.web = ["perl", "server.pl"]
END
grid 0 push box
version=$(at box ls /etc/postgresql)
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

time_out postgresql app "ALTER TABLE items ADD COLUMN running text DEFAULT pg_sleep(600)::text;"
time_out postgresql app "UPDATE items SET id = 2 WHERE pg_sleep(600) IS NOT NULL;"
time_out postgresql app "CREATE TABLE archive AS SELECT pg_sleep(600)::text;"
time_out postgresql app "BEGIN; CREATE SCHEMA next; CREATE TABLE next.items AS SELECT pg_sleep(600)::text; COMMIT;"
time_out postgresql app "UPDATE jobs SET runs = 100 WHERE name = 'before';"
expect 1 sql app "SELECT * FROM items"
expect 1 get box :8000
seen "on PostgreSQL, five kinds of statement ended with their push, and the account's jobs finished"

migration app "\! trap '' TERM; env -i setsid sleep 601 & setsid sleep 601 >/dev/null 2>&1"
grid 4 push box
silent "ended the statements"
expect 0 at box pgrep --count --full --exact "sleep 601"
seen "a migration that timed out outside the database left no process"

analyse app
migration app 'CREATE INDEX CONCURRENTLY IF NOT EXISTS by_id ON items (id);'
grid 4 push box
silent "ended the statements"
expect 1 sessions "query LIKE 'CREATE INDEX%'"
end_query report
within 20 is t sql app "SELECT indisvalid FROM pg_index WHERE indexrelid = 'by_id'::regclass"
follow_advice 0 "push --resume"
seen "a concurrent index build was left to finish"

mkdir "$MESH/front"
cat >"$MESH/front/server.pl" <<'END'
use IO::Socket;
my ($version, $requests) = `cat version`;
$SIG{PIPE} = "IGNORE";
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  do { local $/ = "\r\n\r\n"; <$client> } or next;
  my $fails = $version =~ /broken/ || $version =~ /cold/ && ++$requests < 3 || system 'psql -Xq "$DATABASE_URL" -c ""';
  print $client "HTTP/1.0 ", $fails ? 500 : 200, " -\r\n\r\n$version";
}
END
cat >>"$MESH/mesh.toml" <<'END'
[services.front]
node = "box"
consumes = ["db"]
files = [{ path = ".", source = "front/" }]
apply = ["sh", "-c", "! grep -q outage version || systemctl stop 'postgresql@*'"]
run.web = ["perl", "server.pl"]
limits.check = "6s"
web = { domains = ["shop.example"], https = false }
END
front() { echo "$2" >"$MESH/front/version" && grid "$1" push box; }
home_page() { get box / -H "Host: shop.example"; }
front 0 good
front 4 broken
says "http://shop.example/ answered with status 500"
says "web.pages = []"
expect good home_page
front 4 outage
says "rolled back"
at box systemctl start "postgresql@$version-main"
expect good home_page
front 0 cold
expect cold home_page
seen "a broken home page and a database outage were rolled back, and a slow warm-up was not"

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

# A Unix socket has no port to judge by.
at box sed -i '1i local batch all scram-sha-256' "/etc/postgresql/$version/main/pg_hba.conf"
sql postgres "SELECT pg_reload_conf()" >/dev/null
# shellcheck disable=SC2016
migration batch '\! psql "$DATABASE_URL?host=/run/postgresql" -c "UPDATE items SET id = 2 WHERE pg_sleep(600) IS NOT NULL"'
grid 4 push --behind
session=$(sql postgres "SELECT pid FROM pg_stat_activity WHERE usename = 'bed.batch.1'")
says "still have a client: $session;"
sql postgres "SELECT pg_terminate_backend($session)" >/dev/null
seen "a statement that grid could not judge was named"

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
tune 'work_mem = 9MB' 'temp_buffers = 16MB' "transaction_isolation = 'repeatable read'" 'transaction_deferrable = off' \
  "data_directory = '/var/lib/postgresql/$version/main/'"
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
accepted=$(at box cat "$tuning")
for setting in 'shared_buffers = 64kB' 'shared_buffers = 1G' 'work_memory = 1G'; do
  tune 'work_mem = 11MB' "$setting"
  grid 4 push box
  says "the setting ${setting%% *} in $tuning, line 2 is invalid"
  silent 1G
  expect "$accepted" at box cat "$tuning"
done
tune "work_mem = '11MB"
grid 4 push box
says "the configuration in $tuning, line 1 is invalid"
tune "include 'missing.txt'"
grid 4 push box
says "the server cannot read ${tuning%/*}/missing.txt"
expect "$accepted" at box cat "$tuning"
tune 'work_mem = 11MB'
edit 's/source = "tuning.conf"/&, mode = "0600"/'
grid 4 push box
says "the server cannot read $tuning"
edit 's/, mode = "0600"//'
expect 4MB sql postgres "SHOW work_mem"
seen "an invalid setting, a syntax error, a missing include and an unreadable file each failed the push, without their values"

at box sh -c "echo 'temp_file_limit = 1G' >${tuning%/*}/by-hand.conf"
tune 'max_connections = 202'
grid 0 push box
says "warning: db on box: the setting temp_file_limit in ${tuning%/*}/by-hand.conf, line 1 is invalid"
grid 6 status --probe --exit-code --json
says "the setting temp_file_limit in"
says "correct the invalid settings, and then restart PostgreSQL"
grid 0 rollback db
at box sh -c "echo \"work_mem = '1MB\" >${tuning%/*}/by-hand.conf"
grid 0 rotate db/till
grid 0 push box
grid 6 status --probe --exit-code --json
says "the configuration in ${tuning%/*}/by-hand.conf, line 1 is invalid"
at box rm "${tuning%/*}/by-hand.conf"
grid 0 status --probe --exit-code
expect "$before" postgresql_start
grid 0 rollback db --end
seen "an invalid setting in another file failed only the probe; an admin without the privilege passed its check"

stop_by_setting() {
  tune "shared_preload_libraries = 'pg_stat_statments'" "# $1"
  grid 0 push box
  at box systemctl restart postgresql
  tune 'work_mem = 13MB'
}
stop_by_setting first
grid 0 rollback db
expect "" sql postgres "SHOW shared_preload_libraries"
grid 0 rollback db --end
stop_by_setting second
grid 0 rotate db/till
grid 0 push --behind
says "the load of db found no server"
expect 13MB sql postgres "SHOW work_mem"
seen "a rollback and a correction each started the server that a delivered setting had stopped"

declare_indirect() { # INCLUDED COPIED NEIGHBOUR
  declare_tuned <<END
[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql" }
files = [
  { path = "$tuning", content = "include '/var/lib/grid/tuned/current/services/db/included.conf'" },
  { path = "${tuning%/*}/early.conf", content = "include 'copied.conf'" },
  { path = "included.conf", content = "work_mem = $1" },
  { path = "copied.conf", content = "temp_file_limit = $2" },
]
apply = ["cp", "copied.conf", "${tuning%/*}/"]
[services.tuner]
node = "box"
files = [{ path = "${tuning%/*}/neighbour.conf", content = "min_wal_size = $3" }]
END
}
declare_indirect 1GB 1GB 1GB && grid 0 push box
declare_indirect 1G 1GB 1GB && grid 4 push box
says "included.conf, line 1 is invalid"
declare_indirect 1GB 1G 1GB && grid 4 push box
says "copied.conf, line 1 is invalid"
declare_indirect 1GB 1GB 1G && grid 4 push box
says "of tuner: the setting min_wal_size"
expect 0 sql postgres "SELECT count(*) FROM pg_file_settings WHERE name <> 'max_connections' AND error IS NOT NULL"
seen "a file also failed the push if it was included, copied by \`apply\` or delivered by another service"

sed -n '/^## Tuning/,/^## PgBouncer/p' "$BEDS/../../docs/reference/postgresql.md" | sed -n '/^\[services/,/^apply/p' |
  sed "s/atlas/box/; s/17/$version/" | declare_tuned
grid 0 push box
no_setting_is_named
expect 200 sql postgres "SHOW max_connections"
before=$(postgresql_start)
edit 's/256MB/1G/'
grid 4 push box
says "the setting shared_buffers in $tuning, line 2 is invalid"
expect "$before" postgresql_start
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
mariadb_admin() { maria "USE shop; SET lock_wait_timeout = 5, innodb_lock_wait_timeout = 5; $1"; }
mariadb_sessions() { maria "SELECT count(*) FROM information_schema.processlist WHERE user = 'other.shop.1'"; }
mariadb_job() {
  local binding=/var/lib/grid/other/current/services/shop/bindings/db
  at box systemd-run --quiet --collect --setenv "MYSQL_PWD=$(at box cat $binding/password)" \
    mariadb -h "$(address box)" -u other.shop.1 --delimiter=// shop -e "
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED// START TRANSACTION// UPDATE jobs SET runs = runs + 1 WHERE name = '$1'//
    WHILE NOT EXISTS (SELECT 1 FROM gate) DO DO SLEEP(0.2); END WHILE// COMMIT//"
}
cat >>"$MESH/mesh.toml" <<'END'
files = [{ path = ".", source = "app/" }]
migrate = ["sh", "-c", 'touch /tmp/migrating; cd bindings/db && MYSQL_PWD=$(cat password) mariadb -h "$(cat host)" -u "$(cat username)" shop <../../migration.sql']
limits.migrate = "4s"
END
mariadb_admin "CREATE TABLE items (id int PRIMARY KEY, n int) SELECT seq AS id, 0 AS n FROM seq_1_to_100000; $job_tables"
migration app 'ALTER TABLE missing ADD COLUMN note text;'
grid 4 push box
says "doesn't exist"
silent "may still block"
# One long SLEEP would notice the lost client.
time_out mariadb shop "ALTER TABLE items ADD COLUMN digest text DEFAULT (sha2(repeat(id, 1000000), 512)), ALGORITHM = COPY;"
time_out mariadb shop "UPDATE items SET n = 1 + SLEEP(0.1);"
time_out mariadb shop "CREATE TABLE archive AS SELECT id, SLEEP(0.1) AS n FROM items;"
# An account cannot create a database, so its new schema consists of new tables.
time_out mariadb shop "CREATE TABLE next_items (id int); BEGIN; INSERT INTO next_items SELECT id + SLEEP(0.1) FROM items; COMMIT;"
time_out mariadb shop "UPDATE jobs SET runs = 100 WHERE name = 'before';"
expect $'1\t0' mariadb_admin "SELECT * FROM items WHERE id = 1; SELECT * FROM next_items; SHOW TABLES LIKE 'archive'"
seen "on MariaDB, five kinds of statement ended with their push, and the account's jobs finished; an error got no warning"

# shellcheck disable=SC2016
edit 's/-h "$(cat host)"/-h localhost/'
migration app "UPDATE items SET n = 1 + SLEEP(0.1);"
grid 4 push box
session=$(maria "SELECT id FROM information_schema.processlist WHERE user = 'other.shop.1'")
says "may still block a table on db: grid cannot tell whether these active sessions still have a client: $session;"
says "among the sessions of other.shop.1 in \`SHOW PROCESSLIST\`, and end it with \`KILL\`"
maria "KILL $session"
within 20 is 0 mariadb_sessions
seen "a statement that grid could not judge was named, and the advice ended it"
