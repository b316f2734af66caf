# shellcheck shell=sh disable=SC2015,SC2016,SC2154
# Copies MySQL and MariaDB databases. A database cannot be renamed, so a transfer locks its accounts and loads it in place.
#
# In _grid.marks, a row of type "copy" has the number of a copy, and one of type "shut" an account that a transfer locked.
# In a copy that a move has left, those accounts have the type "retired", and a row of type "left" has the move's tag.
sql() { printf '%s\n' "SET autocommit = 1, lock_wait_timeout = 300;" "$1" | eval "$client" --batch --raw --skip-column-names --connect-timeout=10 "${2-}"; }
# Runs the statements that the query $1 returns.
generate() { statements=$(sql "$1") && { [ -z "$statements" ] || sql "$statements"; }; }
key() { echo "LEFT(SHA2('$mark $db', 256), 32)"; }
name="CONCAT(QUOTE(User), '@', QUOTE(Host))"
marks="CREATE DATABASE IF NOT EXISTS _grid; CREATE TABLE IF NOT EXISTS _grid.marks (type VARBINARY(8), name VARBINARY(64),
  mark VARBINARY(160) NOT NULL, evict BOOL NOT NULL DEFAULT 0, PRIMARY KEY (type, name));"
settings=$(sql "SELECT VERSION() LIKE '%MariaDB%', @@read_only + 0, COUNT(*), @@socket FROM information_schema.TABLES
WHERE TABLE_SCHEMA = '_grid' AND TABLE_NAME = 'marks'") && [ "$settings" ] || exit 1
read -r is_mariadb is_read_only has_marks socket <<END
$settings
END
# The server lets root write despite read_only, which would make a replica diverge.
case $is_read_only$action in 0* | ?inspect | ?describe | ?dump) ;; *) fail "the server is running with the --read-only option" ;; esac
if [ "$is_mariadb" = 1 ]; then
	open="SELECT User, Host FROM mysql.global_priv WHERE JSON_VALUE(Priv, '\$.is_role') IS NULL AND JSON_CONTAINS(Priv, 'true', '\$.account_locked') IS NOT TRUE"
	members="SELECT User, Host, Role FROM mysql.roles_mapping" dump_options=""
else
	open="SELECT User, Host FROM mysql.user WHERE account_locked = 'N'"
	members="SELECT TO_USER AS User, TO_HOST AS Host, FROM_USER AS Role FROM mysql.role_edges" dump_options=--set-gtid-purged=OFF
fi

# A database that no mesh created counts as that of another mesh which writes to it.
on_inspect() {
	number=NULL owner=NULL
	[ "$has_marks" = 0 ] || number="(SELECT mark FROM _grid.marks WHERE type = 'copy' AND name = $(key))" \
		owner="(SELECT mark FROM _grid.marks WHERE type = 'database' AND name = IF(@@lower_case_table_names, LOWER('$db'), '$db')),
(SELECT MIN(mark) FROM _grid.marks, mysql.db JOIN ($open) o USING (User, Host)
  WHERE type = 'account' AND name = CAST(User AS BINARY) AND mark <> '$mark' AND '$db' LIKE Db AND Insert_priv = 'Y')"
	sql "SELECT CONCAT_WS(' ', 'found $db', COALESCE($number, '-'),
IF(EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = '$db'), COALESCE($owner, 'none'), '-'),
EXISTS (SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = '$db') OR EXISTS (SELECT 1 FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = '$db'))"
}
on_mark() { sql "$marks REPLACE INTO _grid.marks (type, name, mark) VALUES ('copy', $(key), '$number');"; }
# As a load would.
on_create() {
	sql "$marks INSERT IGNORE INTO _grid.marks (type, name, mark) SELECT 'database', IF(@@lower_case_table_names, LOWER('$db'), '$db'), '$mark'
FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = '$db');
CREATE DATABASE IF NOT EXISTS \`$db\` CHARACTER SET utf8mb4;"
}

can_define() { sql "CREATE OR REPLACE DEFINER = 'grid.probe'@'%' VIEW _grid.probe AS SELECT 1; DROP VIEW _grid.probe;" >/dev/null 2>&1; }
# Gives the events whose status matches $1 the status $2. Without the right to keep their definer, they go on running.
set_events() {
	! can_define || generate "SELECT CONCAT('ALTER DEFINER = ', QUOTE(SUBSTRING_INDEX(DEFINER, '@', 1)), '@', QUOTE(SUBSTRING_INDEX(DEFINER, '@', -1)),
' EVENT \`$db\`.\`', REPLACE(EVENT_NAME, '\`', '\`\`'), '\` $2;') FROM information_schema.EVENTS WHERE EVENT_SCHEMA = '$db' AND STATUS LIKE '$1'"
}
shut_rows() { echo "_grid.marks WHERE type = 'shut' AND LEFT(name, 32) = $(key)"; }
# Remote accounts that may write everywhere are locked too, unless the server has other databases.
on_shut() {
	grantees="SELECT User, Host FROM mysql.db WHERE '$db' LIKE Db UNION SELECT User, Host FROM mysql.tables_priv WHERE Db = '$db'
UNION SELECT User, Host FROM mysql.procs_priv WHERE Db = '$db'"
	global="SELECT User, Host FROM mysql.user WHERE Insert_priv = 'Y' AND Host NOT IN ('localhost', '127.0.0.1', '::1')"
	others="($open) o USING (User, Host) WHERE User <> '' AND CAST(CONCAT(User, '@', Host) AS BINARY) <> CAST(CURRENT_USER() AS BINARY)"
	sql "$marks INSERT IGNORE INTO _grid.marks (type, name, mark) SELECT 'shut', CONCAT($(key), LEFT(SHA2($name, 256), 32)), $name
FROM ($grantees UNION SELECT User, Host FROM ($members) m WHERE Role IN (SELECT User FROM ($grantees) g)
UNION $global AND NOT EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE NOT FIND_IN_SET(SCHEMA_NAME,
  '_grid,mysql,sys,information_schema,performance_schema,$(echo "$databases" | sed 's/,[^ ]*//g; s/ /,/g')'))) a JOIN $others" &&
		generate "SELECT CONCAT('ALTER USER IF EXISTS ', mark, ' ACCOUNT LOCK;') FROM $(shut_rows)" &&
		set_events ENABLED "DISABLE ON SLAVE" && left=$(sql "SELECT $name FROM ($global) g JOIN $others") || return
	[ -z "$left" ] || note "these accounts serve other databases too, so they can still write to $db: $(echo "$left" | tr '\n' ' ')"
	end_sessions
}
# Inside a routine a session shows its definer, so the first passes end every session in the database.
end_sessions() {
	pass=0
	while sessions=$(sql "SELECT CONCAT('KILL ', ID, ';') FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() AND COMMAND <> 'Daemon'
AND USER <> 'system user' AND ((DB = '$db' AND ($pass < 2 OR COMMAND = 'Killed'))
  OR EXISTS (SELECT 1 FROM $(shut_rows) AND LOCATE(CAST(CONCAT(QUOTE(USER), '@') AS BINARY), mark) = 1)) AND USER <> SUBSTRING_INDEX(CURRENT_USER(), '@', 1)") || return; do
		[ "$sessions" ] || [ $pass = 0 ] || return 0
		[ $((pass += 1)) -lt 600 ] || fail "the sessions in $db did not end within 2 minutes"
		sql "$sessions DO SLEEP(0.2);" --force >/dev/null 2>&1
	done
}

on_describe() { sql "SELECT CONCAT(DEFAULT_CHARACTER_SET_NAME, ' ', DEFAULT_COLLATION_NAME) FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = '$db'"; }
on_dump() {
	command=$(eval "sibling 'mariadb=mariadb-dump mysql=mysqldump' $client") || return
	plain=$(sql "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = '$db' AND ENGINE <> 'InnoDB'") || return
	consistency=--single-transaction
	[ "$plain" = 0 ] || { consistency=--lock-tables && note "$db has tables without transactions, so writers wait during its dump"; }
	eval "$command" $consistency $dump_options --routines --events --triggers --hex-blob --no-tablespaces \
		--default-character-set=utf8mb4 --max-allowed-packet=1G "$db"
}
on_summarize() {
	generate "SELECT CONCAT('SELECT ', QUOTE(CONCAT('rows of ', TABLE_NAME)), ', COUNT(*) FROM \`$db\`.\`', REPLACE(TABLE_NAME, '\`', '\`\`'), '\`;')
FROM information_schema.TABLES WHERE TABLE_SCHEMA = '$db' AND TABLE_TYPE <> 'VIEW'" || return
	for kind in TABLE ROUTINE TRIGGER EVENT; do sql "SELECT '${kind}S', COUNT(*) FROM information_schema.${kind}S WHERE ${kind}_SCHEMA = '$db'" || return; done
}

# A dump from another database may name that database, so it is loaded as the consumer, under a temporary password.
# The next load of the grant list restores the account.
log_in_as_consumer() {
	secret=aA_1$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n') pattern="REPLACE('$db', '_', '\\\\_')"
	[ "$is_mariadb" = 1 ] || pattern="IF(@@partial_revokes, '$db', $pattern)"
	pattern=$(sql "SELECT $pattern") && sql "INSERT IGNORE INTO _grid.marks (type, name, mark) VALUES ('account', '$account', '$mark');
CREATE USER IF NOT EXISTS '$account'@'%' IDENTIFIED BY '$secret'; ALTER USER '$account'@'%' IDENTIFIED BY '$secret' REQUIRE NONE ACCOUNT UNLOCK;
GRANT SELECT, SHOW VIEW, INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, LOCK TABLES, CREATE VIEW, CREATE ROUTINE,
ALTER ROUTINE, EXECUTE, EVENT, TRIGGER ON \`$pattern\`.* TO '$account'@'%';" 2>&1 | awk '/^ERROR/ { print; failed = 1 } END { exit failed }' >&2 || return
	export MYSQL_PWD="$secret"
	[ -z "$default_socket" ] || client=$(quote "$program" --no-defaults --socket="$socket")
	client="$client --user=$account"
	[ "$(sql 'SELECT CURRENT_USER()')" = "$account@%" ] || fail "failed to log in as $account; \`client\` must pass on the environment, as \`via\` does"
}
# Objects get the consumer's account as their definer, since theirs may not exist here.
on_load() (
	read -r charset collation
	definer="s/DEFINER=\`[^\`]*\`@\`[^\`]*\`/DEFINER=\`$account\`@\`%\`/" pause="" is_admin=""
	! can_define || pause='s/ PRESERVE ENABLE / PRESERVE DISABLE ON SLAVE /' is_admin=$is_same
	[ "$is_admin$copy" != 1old ] || definer=""
	on_create && sql "DROP DATABASE \`$db\`; CREATE DATABASE \`$db\` CHARACTER SET $charset COLLATE $collation;" || exit
	[ "$is_admin" ] || log_in_as_consumer || exit
	LC_ALL=C sed -E -e "/^(CREATE.{0,11} DEFINER|\\/\\*!5)/{$definer;}" -e "/^\\/\\*!50106 CREATE/{$pause;}" \
		-e 's/^ALTER DATABASE `[^`]*` CHARACTER SET/ALTER DATABASE CHARACTER SET/' -e '$a SELECT "loaded";' |
		eval "$client" --batch --skip-column-names --binary-mode --comments --max-allowed-packet=1G "$db" | grep -qx loaded
)

reopen() { generate "$marks SELECT CONCAT('ALTER USER IF EXISTS ', mark, ' ACCOUNT UNLOCK;') FROM $(shut_rows) $1" && sql "DELETE FROM $(shut_rows) $1"; }
# Undoing a later transfer must not open a retired copy. $1 is the condition on its tag.
revive() {
	sql "$marks DELETE FROM _grid.marks WHERE type = 'left' AND name = $(key) AND $1;" &&
		is_retired=$(sql "SELECT COUNT(*) FROM _grid.marks WHERE type = 'left' AND name = $(key)") || return
	[ "$is_retired" != 0 ] || {
		sql "UPDATE IGNORE _grid.marks SET type = 'shut' WHERE type = 'retired' AND LEFT(name, 32) = $(key);
DELETE FROM _grid.marks WHERE type = 'retired' AND LEFT(name, 32) = $(key);" && set_events %SIDE_DISABLED ENABLE
	} && reopen ""
}
on_undo() { revive "mark = '$tag'"; }
on_finish() { on_mark && revive TRUE; }
# This mesh's accounts stay locked until a grant list opens them, and so do others that have only this database.
on_retire() {
	sql "USE _grid; DELETE s FROM _grid.marks s, _grid.marks a WHERE s.type = 'shut' AND LEFT(s.name, 32) = $(key) AND a.type = 'account' AND a.mark = '$mark'
AND s.mark = CONCAT('''', a.name, '''@''%''')" && shared="AND mark IN (SELECT CAST($name AS BINARY) FROM mysql.db WHERE '$db' NOT LIKE Db)" &&
		left=$(sql "SELECT mark FROM $(shut_rows) $shared") && reopen "$shared" &&
		sql "REPLACE INTO _grid.marks (type, name, mark) VALUES ('left', $(key), '$tag');
UPDATE IGNORE _grid.marks SET type = 'retired' WHERE type = 'shut' AND LEFT(name, 32) = $(key); DELETE FROM $(shut_rows);" || return
	note "the old copy of $db is kept, with its accounts locked${left:+, except $(echo "$left" | tr '\n' ' ')which other databases need}"
}
run_action
