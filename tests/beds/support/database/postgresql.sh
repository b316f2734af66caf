# shellcheck shell=bash disable=SC2034
# The PostgreSQL commands for databases.sh.
# shellcheck source=tests/beds/support/database/sql.sh
. "$BEDS/support/database/sql.sh"
QUOTE='"'
LOGIN_FAILED='authentication failed'
HALFWAY=gexec

start() {
  local options=(-c log_statement=all -c fsync=off)
  if [ "$MANAGED" ]; then
    chown postgres "$B/tls.key"
    options+=(-c ssl=on -c ssl_cert_file="$B/tls.pem" -c ssl_key_file="$B/tls.key")
  fi
  postgresql_start "$SERVER" "$PORT" "${options[@]}"
}
admin() { postgresql_admin "$SERVER" "${@:2}" <<<"SET log_statement = none; $1"; }
connect() { PGSSLROOTCERT=$B/bound/$1/certificates "$SERVER/bin/psql" -XqtAw "$2" -c "$3"; }
client() { connect "$1" "$(entry "$1" uri)" "$2"; }
read_shop() { connect "$1" "$(entry "$1" uri | sed "s,$PORT/$1,$PORT/shop,")" 'SELECT 1'; }
hold() { client "$1" 'SELECT pg_sleep(900)'; }
sessions() { admin "SELECT usename FROM pg_stat_activity WHERE wait_event = 'PgSleep'"; }

create_operator() { admin "CREATE USER operator CREATEROLE CREATEDB PASSWORD '$ADMIN_PASSWORD'"; }
create_stranger() { admin "CREATE USER \"$1\" PASSWORD 'stranger'"; }
stranger_logs_in() { connect none "postgresql://$1:stranger@127.0.0.1:$PORT/postgres" 'SELECT 1'; }
disable_account() { admin "ALTER ROLE \"$1\" NOLOGIN PASSWORD NULL"; }
block_account() { admin "${MANAGED:+SET ROLE operator;} ALTER ROLE \"$1\" CONNECTION LIMIT 0"; }
widen_account() { admin "${MANAGED:+SET ROLE operator;} GRANT \"grid.bed.db.shop.write\" TO \"$1\""; }
read_only() { admin "ALTER SYSTEM SET default_transaction_read_only = $1; SELECT pg_reload_conf(), pg_sleep(0.2)" >/dev/null; }
half_loaded() { [ "$(admin "SELECT datallowconn FROM pg_database WHERE datname = 'late'")" = f ]; }
create_legacy_database() { admin 'CREATE ROLE legacy ROLE operator; CREATE DATABASE "Old_data" OWNER legacy'; }
legacy() { admin "SET ROLE legacy; $1" -d Old_data; }

before_rotation() {
  client shop 'CREATE SCHEMA extra; CREATE TABLE extra."odd ""name" (id serial)'
  returns 0 client reports 'SELECT count(*) FROM extra."odd ""name"'
  client shop 'SET ROLE NONE; CREATE TABLE t_personal AS SELECT 4 AS n'
  admin "${MANAGED:+SET ROLE operator;}"'ALTER ROLE "bed.shop.1" SET search_path = public, "No, such", extra;
    ALTER ROLE "bed.shop.1" IN DATABASE shop SET work_mem = 5000; ALTER ROLE "bed.shop.1" CONNECTION LIMIT 40'
}
after_rotation() {
  client shop 'ALTER TABLE t_first ADD note text; ALTER TABLE t_personal ADD note text'
  returns 4 get reports personal
  returns '' admin "SELECT rolname FROM pg_roles WHERE rolname = 'bed.shop.1'"
  has_settings
}
has_settings() {
  returns '0|public, "No, such", extra|5000kB|40' client shop "SELECT count(*), current_setting('search_path'), current_setting('work_mem'),
    (SELECT rolconnlimit FROM pg_roles WHERE rolname = session_user) FROM \"odd \"\"name\""
}
# The reader gets one column and some rows of another database.
grant_elsewhere() {
  admin "${MANAGED:+SET ROLE operator;} CREATE DATABASE elsewhere"
  admin "${MANAGED:+SET ROLE operator;} CREATE TABLE t (n int, secret int); INSERT INTO t VALUES (5, 0), (6, 0);
    ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON t TO \"$1\" USING (n = 5); GRANT SELECT (n) ON t TO \"$1\"" -d elsewhere
}
read_elsewhere() { connect "$1" "$(entry "$1" uri | sed "s,$PORT/shop,$PORT/elsewhere,")" "SELECT $2 FROM t"; }
block_copy() { admin 'ALTER DATABASE elsewhere ALLOW_CONNECTIONS false'; }
unblock_copy() { admin 'ALTER DATABASE elsewhere ALLOW_CONNECTIONS true'; }
print_inheritance() { admin "SELECT shobj_description(oid, 'pg_authid') FROM pg_roles WHERE rolname = '$1'"; }
kind_steps() {
  # The account has been revoked and issued again.
  has_settings
  inheritance
  adopt_database
  admin 'ALTER DATABASE "Old_data" SET default_transaction_read_only = on'
  if [ "$MANAGED" ]; then
    # The failing statement contains a verifier, which must stay out of the log.
    admin 'ALTER ROLE operator NOCREATEROLE'
    grid 0 rotate db/heir
    push 4
    says 'failed to create account bed.heir.2: permission denied'
    admin 'ALTER ROLE operator CREATEROLE'
    push
  else
    admin "ALTER ROLE \"bed.heir.1\" PASSWORD 'changed'"
    SETTINGS=', as = "postgres"' push
  fi
  returns 9 get heir old
}
