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
  ('version', 'port', 'read_only', 'general_log', 'partial_revokes', 'lower_case_table_names', 'performance_schema');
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

# Inside a routine or trigger, PROCESSLIST shows the definer's user and host. Only the performance schema has the login,
# which is otherwise null here.
login=NULL threads=
[ "$(setting performance_schema)" != ON ] ||
	login=PROCESSLIST_USER threads='LEFT JOIN performance_schema.threads ON PROCESSLIST_ID = ID'
sessions="(SELECT ID, CAST(DB AS BINARY) AS used,
  COALESCE(CAST($login AS BINARY), IF(LEFT(HOST, 1) = '%', NULL, CAST(USER AS BINARY))) AS login
  FROM information_schema.PROCESSLIST $threads WHERE COMMAND NOT IN ('Killed', 'Connect')) sessions"

# The columns are in the order of the privileges in plan.awk.
sql="$sql
SELECT 'grant', User, Db, CONCAT(Select_priv, Show_view_priv, Insert_priv, Update_priv, Delete_priv, Create_priv, Drop_priv,
  References_priv, Index_priv, Alter_priv, Create_tmp_table_priv, Lock_tables_priv, Create_view_priv, Create_routine_priv,
  Alter_routine_priv, Execute_priv, Event_priv, Trigger_priv, Grant_priv) FROM mysql.db WHERE Host = '%';
SELECT DISTINCT 'global', GRANTEE FROM information_schema.USER_PRIVILEGES WHERE PRIVILEGE_TYPE <> 'USAGE';
SELECT 'database', SCHEMA_NAME FROM information_schema.SCHEMATA;
SELECT DISTINCT 'session', login FROM $sessions WHERE login IS NOT NULL;"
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

evicted="(SELECT name FROM _grid.marks WHERE mark = '$mark' AND evict)"
grantees="SELECT 1 FROM mysql.db WHERE used LIKE CAST(Db AS BINARY)"
locked="SELECT User FROM mysql.user WHERE account_locked = 'Y'"
[ "$plugin" = caching_sha2_password ] ||
	locked="SELECT User FROM mysql.global_priv WHERE JSON_CONTAINS(Priv, 'true', '\$.account_locked')"
# A session with an unknown login in an evicted account's database gets 5 s to leave its routine. After that, it is
# ended only if the database has no open writer that it could belong to.
attempt=0 unknown=
while :; do
	sql="$sql
SELECT IF(login IS NOT NULL OR ($attempt = 25 AND NOT EXISTS ($grantees AND Insert_priv = 'Y' AND User NOT IN ($locked))),
  'KILL', 'unknown'), ID, ';' FROM $sessions
WHERE login IN $evicted
  OR (login IS NULL ${unknown:+AND ID IN ($unknown)} AND EXISTS ($grantees AND CAST(User AS BINARY) IN $evicted));"
	query "$@"
	if kills=$(printf '%s\n' "$result" | grep '^KILL'); then
		# Error 1094 means that the session has already ended.
		errors=$(printf '%s\n' "$kills" | "$@" --force 2>&1 | awk '/^ERROR/ && $2 != 1094')
		[ -z "$errors" ] || fail "failed to end the sessions of closed accounts: $errors"
	fi
	unknown=$(printf '%s\n' "$result" | awk '$1 == "unknown" { printf "%s%s", n++ ? "," : "", $2 }')
	if [ -z "$unknown" ] || [ "$attempt" = 25 ]; then break; fi
	attempt=$((attempt + 1)) sql='DO SLEEP(0.2);'
done
sql="UPDATE _grid.marks SET evict = 0 WHERE mark = '$mark' AND evict;"
query "$@"
