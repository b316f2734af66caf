# shellcheck shell=sh disable=SC2154,SC2034
# Keeps writers out of a database during a transfer. An account is recorded before it is locked, and only a recorded
# account is unlocked.
#
# In _grid.marks, a row of type "shut" has an account that a transfer locked. In a copy that a move has left, those
# accounts have the type "retired", and a row of type "left" has the move's tag.
name="CONCAT(QUOTE(User), '@', QUOTE(Host))"
if [ "$is_mariadb" = 1 ]; then
	open="SELECT User, Host FROM mysql.global_priv WHERE JSON_VALUE(Priv, '\$.is_role') IS NULL
AND JSON_CONTAINS(Priv, 'true', '\$.account_locked') IS NOT TRUE"
	members="SELECT User, Host, Role FROM mysql.roles_mapping"
else
	open="SELECT User, Host FROM mysql.user WHERE account_locked = 'N'"
	members="SELECT TO_USER AS User, TO_HOST AS Host, FROM_USER AS Role FROM mysql.role_edges"
fi

can_define() {
	sql "CREATE OR REPLACE DEFINER = 'grid.probe'@'%' VIEW _grid.probe AS SELECT 1; DROP VIEW IF EXISTS _grid.probe;" \
		>/dev/null 2>&1
}

# Ends the sessions that meet the condition $1, and waits for them. In the condition, @pass counts from 0.
end_sessions() {
	pass=0
	while :; do
		sessions=$(sql "SET @pass = $pass; SELECT CONCAT('KILL ', ID, ';') FROM information_schema.PROCESSLIST
WHERE ID <> CONNECTION_ID() AND COMMAND <> 'Daemon' AND USER <> 'system user' AND $1") || return
		[ "$sessions" ] || return 0
		[ $((pass += 1)) -lt 600 ] || fail "the sessions in $db did not end within 2 minutes"
		sql "$sessions DO SLEEP(0.2);" --force >/dev/null 2>&1
	done
}
# Inside a routine a session shows its definer, so the first passes end every session in the database.
end_writers() {
	end_sessions "USER <> SUBSTRING_INDEX(CURRENT_USER(), '@', 1)
AND ((DB = '$db' AND (@pass < 1 OR COMMAND = 'Killed'))
OR EXISTS (SELECT 1 FROM $(shut_rows) AND LOCATE(CAST(CONCAT(QUOTE(USER), '@') AS BINARY), mark) = 1))"
}

shut_rows() { echo "_grid.marks WHERE type = 'shut' AND LEFT(name, 32) = $(key)"; }
# Remote accounts that may write everywhere are locked too, unless the server has other databases.
on_shut() {
	grantees="SELECT User, Host FROM mysql.db WHERE '$db' LIKE Db
UNION SELECT User, Host FROM mysql.tables_priv WHERE Db = '$db'
UNION SELECT User, Host FROM mysql.procs_priv WHERE Db = '$db'"
	global="SELECT User, Host FROM mysql.user WHERE Insert_priv = 'Y' AND Host NOT IN ('localhost', '127.0.0.1', '::1')"
	others="($open) o USING (User, Host)
WHERE User <> '' AND CAST(CONCAT(User, '@', Host) AS BINARY) <> CAST(CURRENT_USER() AS BINARY)"
	known="_grid,mysql,sys,information_schema,performance_schema,$(echo "$databases" | sed 's/,[^ ]*//g; s/ /,/g')"
	sql "$marks INSERT IGNORE INTO _grid.marks (type, name, mark)
SELECT 'shut', CONCAT($(key), LEFT(SHA2($name, 256), 32)), $name
FROM ($grantees UNION SELECT User, Host FROM ($members) m WHERE Role IN (SELECT User FROM ($grantees) g)
UNION $global AND NOT EXISTS (SELECT 1 FROM information_schema.SCHEMATA
WHERE NOT FIND_IN_SET(SCHEMA_NAME, '$known') AND SCHEMA_NAME NOT REGEXP $side_copy)) a JOIN $others" || return
	generate "SELECT CONCAT('ALTER USER IF EXISTS ', mark, ' ACCOUNT LOCK;') FROM $(shut_rows)" || return
	left=$(sql "SELECT $name FROM ($global) g JOIN $others") || return
	[ -z "$left" ] ||
		note "warning: these accounts serve other databases too, so they can still write to $db: $(echo "$left" | tr '\n' ' ')"
	# A login that began before the lock shows a moment later.
	end_writers && set_events ENABLED "DISABLE ON SLAVE" && sql "DO SLEEP(0.2)" && end_writers
}

reopen() {
	generate "$marks SELECT CONCAT('ALTER USER IF EXISTS ', mark, ' ACCOUNT UNLOCK;') FROM $(shut_rows) $1" &&
		sql "DELETE FROM $(shut_rows) $1"
}
# Undoing a later transfer must not open a retired copy. $1 is the condition on its tag.
revive() {
	is_retired=$(sql "$marks DELETE FROM _grid.marks WHERE type = 'left' AND name = $(key) AND $1;
SELECT COUNT(*) FROM _grid.marks WHERE type = 'left' AND name = $(key)") || return
	if [ "$is_retired" = 0 ]; then
		sql "UPDATE IGNORE _grid.marks SET type = 'shut' WHERE type = 'retired' AND LEFT(name, 32) = $(key);
DELETE FROM _grid.marks WHERE type = 'retired' AND LEFT(name, 32) = $(key);" || return
		set_events %SIDE_DISABLED ENABLE || return
	fi
	reopen ""
}
# This mesh's accounts stay locked until a grant list opens them, and so do others that have only this database.
on_retire() {
	sql "USE _grid; DELETE s FROM _grid.marks s, _grid.marks a WHERE s.type = 'shut' AND LEFT(s.name, 32) = $(key)
AND a.type = 'account' AND a.mark = '$mark' AND s.mark = CONCAT('''', a.name, '''@''%''')" || return
	shared="AND mark IN (SELECT CAST($name AS BINARY) FROM mysql.db WHERE '$db' NOT LIKE Db)"
	left=$(sql "SELECT mark FROM $(shut_rows) $shared") && reopen "$shared" || return
	sql "REPLACE INTO _grid.marks (type, name, mark) VALUES ('left', $(key), '$tag');
UPDATE IGNORE _grid.marks SET type = 'retired' WHERE type = 'shut' AND LEFT(name, 32) = $(key);
DELETE FROM $(shut_rows);" || return
	[ -z "$left" ] || left=", except $(echo "$left" | tr '\n' ' ')which other databases need"
	note "the old copy of $db is kept, with its accounts locked$left"
}

new_secret() { echo "aA_1$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')"; }
# Keeps the statements $1, which have a password, out of the error.
sql_with_secret() { sql "$1; SELECT '#end';" 2>&1 | labeled_errors >&2; }
# Gives the account $1 a writer's privileges on the database $2. A missing account is created locked.
create_user() {
	pattern="REPLACE('$2', '_', '\\\\_')"
	[ "$is_mariadb" = 1 ] || pattern="IF(@@partial_revokes, '$2', $pattern)"
	# A pattern has at most 64 characters. Only a scratch name can exceed that, and its tag is unique.
	[ "$2" = "$db" ] || pattern="'$2'"
	pattern=$(sql "SELECT $pattern") || return
	sql_with_secret "CREATE USER IF NOT EXISTS '$1'@'%' IDENTIFIED BY '$(new_secret)'
PASSWORD EXPIRE NEVER ACCOUNT LOCK;
GRANT SELECT, SHOW VIEW, INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, LOCK TABLES, CREATE VIEW,
CREATE ROUTINE, ALTER ROUTINE, EXECUTE, EVENT, TRIGGER ON \`$pattern\`.* TO '$1'@'%'"
}
# Marks a new account as the load of a grant list would. The next load sets its password, privileges and TLS rule.
create_consumer() {
	for type in ${require_tls:+tls} account; do
		sql "INSERT IGNORE INTO _grid.marks (type, name, mark) SELECT '$type', '$account', '$mark' FROM DUAL
WHERE NOT EXISTS (SELECT 1 FROM mysql.user WHERE User = '$account')" || return
	done
	create_user "$account" "$db"
}
# Makes later sessions those of the account $1, under a temporary password.
log_in_as() {
	secret=$(new_secret)
	sql_with_secret "ALTER USER '$1'@'%' IDENTIFIED BY '$secret' REQUIRE NONE ACCOUNT UNLOCK" || return
	export MYSQL_PWD="$secret"
	[ -z "$default_socket" ] || client=$(quote "$program" --no-defaults --socket="$socket")
	client="$client --user=$1" relaxed=""
	[ "$(sql 'SELECT CURRENT_USER()')" = "$1@%" ] ||
		fail "failed to log in as $1; \`client\` must pass on the environment, as \`via\` does"
}
