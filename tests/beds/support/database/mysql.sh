# shellcheck shell=bash disable=SC2034
# The MySQL and MariaDB commands for databases.sh.
# shellcheck source=tests/beds/support/database/sql.sh
. "$BEDS/support/database/sql.sh"
QUOTE="'"
LOGIN_FAILED='Access denied'
HALFWAY='^CREATE USER'

start() {
  local options=(--general-log --general-log-file="$SERVER/general.log")
  [ -z "$MANAGED" ] || options+=(--ssl-cert="$B/tls.pem" --ssl-key="$B/tls.key" --require-secure-transport --performance-schema)
  mysql_start "$SERVER" "$PORT" "${options[@]}"
}
admin() { mysql_admin "$SERVER" -e "SET sql_log_off = 1; $1"; }
client() {
  MYSQL_PWD=$(entry "$1" password) mysql --no-defaults -NB -h "$(entry "$1" host)" -P "$(entry "$1" port)" \
    -u "$(entry "$1" username)" ${MANAGED:+"--ssl-ca=$B/bound/$1/certificates"} "$(entry "$1" database)" -e "$2"
}
read_shop() { client "$1" 'SELECT n FROM shop.t_first'; }
hold() { client "$1" 'SELECT SLEEP(900)'; }
sessions() { admin "SELECT USER FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"; }

create_operator() {
  local kill='CONNECTION ADMIN'
  [ -z "${SERVER_BIN:-}" ] || kill=CONNECTION_ADMIN
  admin "CREATE USER operator IDENTIFIED BY '$ADMIN_PASSWORD';
    GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, CREATE TEMPORARY TABLES, LOCK TABLES,
      CREATE VIEW, SHOW VIEW, CREATE ROUTINE, ALTER ROUTINE, EXECUTE, EVENT, TRIGGER, CREATE USER, PROCESS, $kill
    ON *.* TO operator WITH GRANT OPTION"
}
create_stranger() { admin "CREATE USER '$1' IDENTIFIED BY 'stranger'"; }
stranger_logs_in() { "$SERVER/bin/mariadb" -u "$1" -pstranger -e 'SELECT 1'; }
disable_account() { admin "ALTER USER '$1' IDENTIFIED BY 'changed' PASSWORD EXPIRE"; }
# Only MariaDB has such a limit.
block_account() { admin "ALTER USER '$1' WITH MAX_USER_CONNECTIONS /*M! -1 MAX_UPDATES_PER_HOUR */ 0"; }
widen_account() { admin "GRANT CREATE, INSERT ON *.* TO '$1'"; }
read_only() { admin "SET GLOBAL read_only = $1"; }
half_loaded() { [ "$(admin "SHOW GRANTS FOR 'bed.late.1'" | wc -l)" = 1 ]; }
create_legacy_database() { admin 'CREATE DATABASE Old_data; CREATE DATABASE OldXdata'; }
legacy() { admin "USE Old_data; $1"; }

before_rotation() {
  client shop 'CREATE TABLE t_doubled (n int); CREATE VIEW t_view AS SELECT n FROM t_doubled;
    CREATE TRIGGER doubling BEFORE INSERT ON t_doubled FOR EACH ROW SET NEW.n = NEW.n * 2'
  admin "ALTER USER 'bed.shop.1' WITH MAX_USER_CONNECTIONS 40"
}
after_rotation() {
  client shop 'INSERT INTO t_doubled VALUES (21)'
  returns 42 get reports view
  client shop 'CREATE OR REPLACE VIEW t_view AS SELECT 1 AS n; DROP TRIGGER doubling'
  has_settings
}
has_settings() { returns 40 client shop 'SELECT @@max_user_connections'; }
# The reader gets one column of another database. The grant on the second table outlasts it.
grant_elsewhere() {
  admin "CREATE DATABASE elsewhere; USE elsewhere; CREATE TABLE t SELECT 5 AS n, 0 AS secret; CREATE TABLE gone (n int);
    GRANT SELECT (n) ON t TO '$1'; GRANT SELECT ON gone TO '$1'; DROP TABLE gone"
}
read_elsewhere() { client "$1" "SELECT $2 FROM elsewhere.t"; }
# The operator may not pass this privilege on.
block_copy() {
  admin "REVOKE TRIGGER ON *.* FROM operator; GRANT TRIGGER ON shop.* TO operator; GRANT TRIGGER ON elsewhere.t TO '$1'"
  SETTINGS=${SETTINGS:-$login}
}
unblock_copy() { admin "GRANT TRIGGER ON elsewhere.t TO '$1'; GRANT TRIGGER ON *.* TO operator"; }
print_inheritance() { admin "SELECT * FROM _grid.marks WHERE type = 'inherits' AND mark LIKE '% $1' ORDER BY name"; }
kind_steps() {
  # The account has been revoked and issued again.
  has_settings
  inheritance
  adopt_database
  refused "$DENIED" client heir 'CREATE TABLE OldXdata.t (n int)'
  seen "an underscore in a database name is not a wildcard"
  sessions_in_routines
}

napping() { [ "$(admin "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE DB = 'jobs' AND STATE = 'User sleep'")" = "$1" ]; }
# The process list shows these sessions under the routine's definer.
sessions_in_routines() {
  CONSUMERS+=(['jobs']='' [caller]='database = "jobs"')
  push
  client jobs 'CREATE PROCEDURE nap() DO SLEEP(900)'
  client caller 'CREATE PROCEDURE doze() DO SLEEP(2)'
  { client caller 'CALL nap()' || :; } >/dev/null 2>&1 &
  local caller=$!
  { client jobs "$(printf 'CALL doze(); DO SLEEP(2); %.0s' {1..100})" || :; } >/dev/null 2>&1 &
  within 20 napping 2
  unset 'CONSUMERS[jobs]'
  push
  within 10 napping 1
  idle
  kill -0 "$caller" || fail "a session was ended for running a closed account's routine"
  seen "a session inside a routine outlasted the definer's account"

  CONSUMERS['second']='database = "jobs"'
  push
  grid 0 rotate db/second
  push
  kill -0 "$caller" || fail "a rotation ended the session of another account"
  admin 'CREATE PROCEDURE jobs.slumber() DO SLEEP(900)'
  { client caller 'CALL slumber()' || :; } >/dev/null 2>&1 &
  within 20 napping 2
  grid 0 rotate db/caller --cut
  push
  within 10 napping 0
  unset 'CONSUMERS[caller]' 'CONSUMERS[second]'
  push
  seen "beside a second writer, sessions inside routines outlasted its rotation, and ended with their own account's cut"
}
