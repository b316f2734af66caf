# shellcheck shell=sh disable=SC2154
default_socket=
if [ $# = 0 ]; then
	find_client mariadb mysql
	# A password in an option file would override the admin password.
	if [ "$admin" ]; then set -- "$program" --no-defaults; else set -- "$program" && default_socket=1; fi
fi
if [ "$admin" ]; then
	export MYSQL_PWD="$password"
	case $("$@" --version) in
	*MariaDB*)
		verify=--ssl-verify-server-cert
		# Since version 11.4, the client verifies by default.
		[ "$tls" ] || set -- "$@" --skip-ssl-verify-server-cert
		;;
	*) verify=--ssl-mode=VERIFY_IDENTITY && set -- "$@" --get-server-public-key ;;
	esac
	set -- "$@" --protocol=tcp --host="$host" --port="$port" --user="$admin"
	[ -z "$tls" ] || { find_ca && set -- "$@" "$verify" --ssl-ca="$ca_file"; }
fi
set -- "$@" --batch --skip-column-names --connect-timeout=10

# Runs $sql and sets $result. The MariaDB client repeats a failed statement, with its hashes, between lines of dashes.
query() {
	result=$(printf '%s\n' "SET sql_mode = 'STRICT_ALL_TABLES', autocommit = 1, lock_wait_timeout = 20;" "$sql" | "$@" 2>&1) ||
		fail "$(printf '%s\n' "$result" | awk '/^-----/ { echoed = !echoed; next } !echoed && NF && !/\t/')"
}
setting() { printf '%s\n' "$settings" | awk -v name="$1" '$1 == name { print $2 }'; }

# INNODB_TRX requires the PROCESS privilege, without which the sessions of closed accounts would be invisible.
sql="SHOW GLOBAL VARIABLES WHERE Variable_name IN
  ('version', 'port', 'read_only', 'general_log', 'partial_revokes', 'lower_case_table_names');
SELECT 'transactions', COUNT(*) FROM information_schema.INNODB_TRX;
SELECT 'marks', COUNT(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = '_grid' AND TABLE_NAME = 'marks';"
query "$@"
settings=$result
case $(setting version) in
'') fail "the client ran no statements; \`client\` must forward standard input" ;;
*MariaDB*)
	plugin=mysql_native_password
	sql="SELECT 'user', User, Host, JSON_VALUE(Priv, '\$.plugin'), JSON_VALUE(Priv, '\$.authentication_string'),
  JSON_CONTAINS(Priv, 'true', '\$.account_locked'), JSON_VALUE(Priv, '\$.password_last_changed') = 0 FROM mysql.global_priv;"
	;;
*)
	plugin=caching_sha2_password
	sql="SELECT 'user', User, Host, plugin, authentication_string, account_locked = 'Y', password_expired = 'Y' FROM mysql.user;"
	;;
esac
[ -z "$default_socket" ] || [ "$(setting port)" = "$port" ] ||
	fail "the server on the default socket has port $(setting port), not $port; set \`client\` in \`provides\` to select a server"

# The columns are in the order of the privileges in plan.awk.
sql="$sql
SELECT 'grant', User, Db, CONCAT(Select_priv, Show_view_priv, Insert_priv, Update_priv, Delete_priv, Create_priv, Drop_priv,
  References_priv, Index_priv, Alter_priv, Create_tmp_table_priv, Lock_tables_priv, Create_view_priv, Create_routine_priv,
  Alter_routine_priv, Execute_priv, Event_priv, Trigger_priv, Grant_priv) FROM mysql.db WHERE Host = '%';
SELECT DISTINCT 'global', GRANTEE FROM information_schema.USER_PRIVILEGES WHERE PRIVILEGE_TYPE <> 'USAGE';
SELECT 'database', SCHEMA_NAME FROM information_schema.SCHEMATA;
SELECT DISTINCT 'session', USER FROM information_schema.PROCESSLIST WHERE COMMAND NOT IN ('Killed', 'Connect');"
[ "$(setting marks)" = 0 ] || sql="$sql SELECT 'mark', type, name, mark, evict FROM _grid.marks;"
query "$@"
sql=$(printf '%s\n' "$settings" "$result" list "$rows" |
	LC_ALL=C awk -v mark="$mark" -v mode="$mode" -v plugin="$plugin" "$plan_awk") || fail "$sql"
[ "$sql" ] || exit 0

# The server lets root write despite read_only, which would make a replica diverge.
[ "$(setting read_only)" = OFF ] || fail "the server is running with the --read-only option"
# Keeps hashes out of the general log, if the login is permitted to.
if [ "$(setting general_log)" = ON ] && "$@" -e 'SET sql_log_off = 1' >/dev/null 2>&1; then sql="SET sql_log_off = 1; $sql"; fi
[ "$(setting marks)" != 0 ] || sql="CREATE DATABASE IF NOT EXISTS _grid;
CREATE TABLE IF NOT EXISTS _grid.marks (type VARBINARY(8), name VARBINARY(64), mark VARBINARY(160) NOT NULL,
  evict BOOL NOT NULL DEFAULT 0, PRIMARY KEY (type, name));
$sql"
sql="$sql
SELECT 'KILL', ID, ';' FROM information_schema.PROCESSLIST JOIN _grid.marks ON name = CAST(USER AS BINARY)
WHERE mark = '$mark' AND evict;"
query "$@"

# Error 1094 means that the session has already ended.
errors=$(printf '%s\n' "$result" | grep '^KILL' | "$@" --force 2>&1 | awk '/^ERROR/ && $2 != 1094')
[ -z "$errors" ] || fail "failed to end the sessions of closed accounts: $errors"
sql="UPDATE _grid.marks SET evict = 0 WHERE mark = '$mark' AND evict;"
query "$@"
