set -- "$@" --batch --skip-column-names --connect-timeout=10

# The first line of every session. Without NO_AUTO_CREATE_USER, MariaDB's GRANT creates a user that has no password.
start="SET sql_mode = IF(VERSION() LIKE '%MariaDB%', 'STRICT_ALL_TABLES,NO_AUTO_CREATE_USER', 'STRICT_ALL_TABLES'),"
start="$start autocommit = 1, lock_wait_timeout = 20;"

# The MariaDB client repeats a failed statement, with its hashes, between lines of dashes.
errors() { printf '%s\n' "$result" | awk '/^-----/ { echoed = !echoed; next } !echoed && NF && !/\t/'; }
# Runs $sql and sets $result.
try_query() { result=$(printf '%s\n' "$start" "$sql" | "$@" 2>&1); }
query() { try_query "$@" || fail "$(errors)"; }
setting() { printf '%s\n' "$settings" | awk -v name="$1" '$1 == name { print $2 }'; }

# Sets $settings, and the SQL that depends on the server: $users, $locked and $sessions.
read_settings() {
	# INNODB_TRX requires the PROCESS privilege, without which the sessions of closed accounts would be invisible.
	sql="SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', 'port', 'read_only', 'general_log', 'partial_revokes',
  'lower_case_table_names', 'performance_schema', 'log_bin', 'server_id', 'mandatory_roles');
SELECT 'transactions', COUNT(*) FROM information_schema.INNODB_TRX;
SELECT 'marks', COUNT(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = '_grid' AND TABLE_NAME = 'marks';"
	query "$@"
	settings=$result
	case $(setting version) in
	'') fail "the client ran no statements; \`client\` must forward standard input" ;;
	*MariaDB*)
		locked="SELECT User FROM mysql.global_priv WHERE JSON_CONTAINS(Priv, 'true', '\$.account_locked')"
		users="SELECT 'user', User, Host, JSON_VALUE(Priv, '\$.plugin'), JSON_VALUE(Priv, '\$.authentication_string'),
  JSON_CONTAINS(Priv, 'true', '\$.account_locked'), JSON_VALUE(Priv, '\$.password_last_changed') = 0,
  JSON_VALUE(Priv, '\$.ssl_type') > 0 FROM mysql.global_priv;
SELECT 'global', CONCAT(QUOTE(User), '@', QUOTE(Host)) FROM mysql.roles_mapping;
SELECT 'routines', CONCAT(QUOTE(User), '@', QUOTE(Host)) FROM mysql.tables_priv WHERE Db = 'mysql' AND Table_name = 'proc';"
		;;
	*)
		locked="SELECT User FROM mysql.user WHERE account_locked = 'Y'"
		users="SELECT 'user', User, Host, plugin, IF(Host = '%', authentication_string, ''), account_locked = 'Y', password_expired = 'Y',
  ssl_type <> '' FROM mysql.user;
SELECT 'role', TO_USER, FROM_USER, FROM_HOST FROM mysql.role_edges WHERE TO_HOST = '%';"
		;;
	esac
	# Inside a routine or trigger, PROCESSLIST shows the definer's user and host. Only the performance schema has the
	# login, which is otherwise null here. A definer whose host is no pattern shows only if @definers lists it.
	login=NULL threads=
	[ "$(setting performance_schema)" != ON ] ||
		login=PROCESSLIST_USER threads='LEFT JOIN performance_schema.threads ON PROCESSLIST_ID = ID'
	sessions="(SELECT ID, CAST(DB AS BINARY) AS used,
  COALESCE(CAST($login AS BINARY), IF(LOCATE('%', HOST) OR (COMMAND <> 'Sleep' AND LOCATE(':', HOST)
    AND FIND_IN_SET(HEX(CONCAT(DB, ' ', USER, '@', SUBSTRING_INDEX(HOST, ':', 1))), @definers)), NULL, CAST(USER AS BINARY))) AS login,
  CAST(USER AS BINARY) AS shown FROM information_schema.PROCESSLIST $threads WHERE COMMAND NOT IN ('Killed', 'Connect')) sessions"
}

# Sets $plan to the output of plan.awk, with up to $batch accounts in a statement.
make_plan() {
	# The columns are in the order of the privileges in plan.awk.
	sql="$users
SELECT 'grant', User, Db, CONCAT(Select_priv, Show_view_priv, Insert_priv, Update_priv, Delete_priv, Create_priv, Drop_priv,
  References_priv, Index_priv, Alter_priv, Create_tmp_table_priv, Lock_tables_priv, Create_view_priv, Create_routine_priv,
  Alter_routine_priv, Execute_priv, Event_priv, Trigger_priv, Grant_priv) FROM mysql.db WHERE Host = '%';
SELECT DISTINCT IF(PRIVILEGE_TYPE = 'SHOW_ROUTINE', 'routines', 'global'), GRANTEE FROM information_schema.USER_PRIVILEGES
  WHERE PRIVILEGE_TYPE <> 'USAGE';
SELECT 'database', SCHEMA_NAME FROM information_schema.SCHEMATA;
SELECT 'replica', SUBSTRING_INDEX(HOST, ':', 1) FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%';
SELECT DISTINCT 'session', login FROM $sessions WHERE login IS NOT NULL;"
	[ "$has_marks" = 0 ] || sql="$sql SELECT 'mark', type, name, mark, evict, stem, LEFT(SHA2(stem, 256), 10)
  FROM (SELECT *, SUBSTRING_INDEX(name, '.', 2) AS stem FROM _grid.marks) marks;"
	query "$@"
	plan=$(printf '%s\n' "$settings" "$result" list "$rows" | LC_ALL=C awk -v mark="$mark" -v mode="$mode" -v batch_size="$batch" \
		-v require_tls="$require_tls" -v replicas="$replicas" -v machine="$machine" -v leaving="$leaving" "$plan_awk") ||
		fail "$plan"
}

# Runs the statements of step $step, and adds a line "failed USER MESSAGE" to $rejected for each account of one that fails.
apply() {
	statements=$(tagged "$step" "$plan")
	[ "$statements" ] || return 0
	sql="$(printf '%s\n' "$statements" | awk -F '\t' '{ print $3 }')
SELECT 'end', 1;"
	try_query "$@" --force
	found=$(printf '%s\n' "$statements" "$result" | awk -F '\t' -v step="$step" -v count="$(printf '%s\n' "$statements" | wc -l)" '
		NR <= count + 0 { users[NR + 1] = $1; summary[NR + 1] = $2; next }
		$1 == "end" { complete = 1 }
		# A grant outlasts its table, column or routine, and then cannot be copied.
		step == "inherit" && /^ERROR (1054|1146|1305) / { next }
		match($0, /^ERROR [0-9]+ [^ ]+ at line [0-9]+/) {
			split(substr($0, 1, RLENGTH), words, " ")
			cause = substr($0, RLENGTH + 3)
			if (cause ~ /strict-password-validation/)
				cause = "a password validation plugin rejects password hashes; set strict_password_validation = OFF"
			n = split(words[6] in users ? users[words[6]] : "*", names, " ")
			for (i = 1; i <= n; i++) print "failed " names[i] " failed to " summary[words[6]] ": " cause
		}
		END { exit !complete }') || fail "$(errors)"
	rejected="$rejected${found:+$found
}"
}

# Sets $definers to a statement that lists the definers in the databases of the accounts $cut.
# shellcheck disable=SC2317 # called by evict
list_definers() {
	definers=''
	[ "$cut" ] && [ "$(setting performance_schema)" != ON ] || return 0
	sql="SELECT DISTINCT 'definer', HEX(CONCAT(used, ' ', definer)) FROM (
  SELECT CAST(ROUTINE_SCHEMA AS BINARY) AS used, CAST(DEFINER AS BINARY) AS definer FROM information_schema.ROUTINES
  UNION SELECT TRIGGER_SCHEMA, DEFINER FROM information_schema.TRIGGERS) objects WHERE EXISTS ($grantees AND User IN ($cut));"
	query "$@"
	definers="SET @definers = '$(tagged definer "$result" | tr '\n' ,)';"
}

# Ends the sessions of $evicted. A session with an unknown login in an evicted account's database gets 5 s to leave its
# routine. After that, it is ended if the database has no open writer that it could belong to, or if it could belong to
# an account of $cut. After a rotation, the former account has no client left.
# shellcheck disable=SC2317 # called by evict
end_sessions() {
	grantees="SELECT 1 FROM mysql.db WHERE used LIKE CAST(Db AS BINARY)"
	# A reader enters a routine only through a view. An account shows as the definer only below another's routine.
	may_be_cut="EXISTS ($grantees AND User IN (${cut:-NULL})
  AND (Execute_priv = 'Y' OR used IN (SELECT CAST(TABLE_SCHEMA AS BINARY) FROM information_schema.VIEWS))
  AND (User <> shown OR (used, CONCAT(shown, '@%')) IN (SELECT CAST(ROUTINE_SCHEMA AS BINARY), CAST(called.DEFINER AS BINARY)
    FROM information_schema.ROUTINES called JOIN information_schema.ROUTINES caller USING (ROUTINE_SCHEMA)
    WHERE caller.DEFINER <> called.DEFINER AND LOCATE(LOWER(called.ROUTINE_NAME), LOWER(caller.ROUTINE_DEFINITION)))))"
	list_definers "$@"
	attempt=0 unknown='' sql='' is_due=FALSE
	while :; do
		[ "$attempt" != 25 ] || is_due="NOT EXISTS ($grantees AND Insert_priv = 'Y' AND User NOT IN ($locked)) OR $may_be_cut"
		sql="$sql $definers
SELECT IF(login IS NOT NULL OR $is_due, 'KILL', 'unknown'), ID, IF(login IS NULL, '; -- unknown', ';') FROM $sessions
WHERE login IN ($evicted)
  OR (login IS NULL ${unknown:+AND ID IN ($unknown)} AND EXISTS ($grantees AND CAST(User AS BINARY) IN ($evicted)));"
		query "$@"
		if kills=$(printf '%s\n' "$result" | grep '^KILL'); then
			# Error 1094 means that the session has already ended.
			error=$(printf '%s\n' "$kills" | "$@" --force 2>&1 | awk '/^ERROR/ && $2 != 1094')
			[ -z "$error" ] || fail "$error"
			ended=$(printf '%s\n' "$kills" | awk '/unknown/ { printf "%s%s", n++ ? "," : "", $2 }')
			[ -z "$ended" ] || echo "note ended session $ended on $server, which was inside a routine and may have belonged to $names"
		fi
		unknown=$(printf '%s\n' "$result" | awk '$1 == "unknown" { printf "%s%s", n++ ? "," : "", $2 }')
		[ "$unknown" ] || return 0
		[ "$attempt" != 25 ] || break
		attempt=$((attempt + 1)) sql='DO SLEEP(0.2);'
	done
	echo "note session $unknown on $server is inside a routine and may belong to $names; turn on performance_schema to identify it"
}

# Waits until the replica has locked the accounts, so that a client cannot reconnect.
# shellcheck disable=SC2317 # called by evict
end_replica_sessions() {
	read_settings "$@"
	waited=0 result=0
	while [ "$closed" ] && [ "$waited" -lt 50 ]; do
		sql="DO SLEEP(IF($waited, 0.2, 0));
SELECT COUNT(*) FROM mysql.user WHERE Host = '%' AND User IN ($closed) AND User NOT IN ($locked);"
		query "$@"
		[ "$result" != 0 ] || break
		waited=$((waited + 1))
	done
	end_sessions "$@"
	[ "$waited" -lt 50 ] || fail "the replica did not apply the change within 10 s"
}

# Runs a function that ends sessions on $server. After a failure the accounts stay flagged, so that a later load retries.
evict() {
	names=$(printf '%.200s' "$evicted" | tr -d "'")
	if output=$("$@" 2>&1); then
		collect "$output"
	else
		retry=1
		add_failures "- sessions of $names may still be open on $server: $(printf '%s\n' "$output" | awk 'NF { last = $0 } END { print last }')"
	fi
}

# Chooses how the statements are logged.
prepare_session() {
	# The server lets root write despite read_only, which would make a replica diverge.
	[ "$(setting read_only)" = OFF ] || fail "the server is running with the --read-only option"
	# Keeps hashes out of the general log, if the login is permitted to.
	if [ "$(setting general_log)" = ON ] && "$@" -e 'SET sql_log_off = 1' >/dev/null 2>&1; then start="$start SET sql_log_off = 1;"; fi
	[ "$has_marks" = 0 ] || return 0
	sql="CREATE DATABASE IF NOT EXISTS _grid;
CREATE TABLE IF NOT EXISTS _grid.marks (type VARBINARY(8), name VARBINARY(64), mark VARBINARY(160) NOT NULL,
  evict BOOL NOT NULL DEFAULT 0, PRIMARY KEY (type, name));"
	query "$@"
	has_marks=1
}

# The provider leaves this machine for another, whose server shares these accounts through replication. Closing
# them here must not reach that server.
close_only_here() {
	if "$@" -e 'SET sql_log_bin = 0' >/dev/null 2>&1; then
		start="$start SET sql_log_bin = 0;" replicas=''
		return
	fi
	note "the accounts stay open, because the server with server_id $peer shares them and the admin may not set sql_log_bin"
	[ "$mode" = check ] || { sql=$leave && query "$@"; }
	finish
}

# Closing comes first, so that no other error can block a revocation.
apply_plan() {
	rejected='' step=close
	apply "$@"
	evicted=$(tagged closed "$plan")
	[ -z "$evicted" ] || evict end_sessions "$@"
	# Marks are written before their objects. If another owner claimed a name meanwhile, nothing else may run.
	sql=$(tagged mark "$plan" | awk -F '\t' '{ print $3 }')
	if [ -z "$sql" ] || try_query "$@"; then
		step=open
		apply "$@"
	else
		add_failures "* failed to write the table _grid.marks: $(errors | awk 'NR == 1')"
	fi
	evicted=$(tagged reduced "$plan")
	[ -z "$evicted" ] || evict end_sessions "$@"
}

# Gives each new generation what the admin has given to its former ones. After a failure it stays usable, and a later
# load retries.
inherit() {
	sql="SET @mark = '$mark', @require_tls = '$require_tls'; $inherit_sql"
	rejected='' step=inherit
	try_query "$@" || { add_failures "- the new accounts have not inherited from their former generations: $(errors | awk 'NR == 1')" && return; }
	plan=$result
	apply "$@"
	add_failures "$(printf %s "$rejected" | sed 's/^failed [^ ]*/-/; s/$/; give it to the new account, or take it from the former one/')"
	kept=$(printf %s "$rejected" | awk -v quote="'" '{ printf ", %s", quote $2 quote }')
	sql=$(tagged heir "$plan" | awk -v quote="'" '{ printf ", %s", quote $1 quote }')
	sql="DELETE FROM _grid.marks WHERE type = 'inherits' AND SUBSTRING_INDEX(mark, ' ', 1) = '$mark'
  AND SUBSTRING_INDEX(mark, ' ', -1) IN (''$sql) AND SUBSTRING_INDEX(mark, ' ', -1) NOT IN (''$kept);"
	query "$@"
}

# Dumps contain the definers, and only a privileged account can read or restore the objects of another.
report_definers() {
	sql=$(tagged definers "$first_plan")
	if [ "$sql" ] && try_query "$@"; then collect "$result"; fi
}

leaving=
[ "$rows" != leaving ] || leaving=1 rows=
read_settings "$@"
[ -z "$default_socket" ] || [ "$(setting port)" = "$port" ] ||
	fail "the server on the default socket has port $(setting port), not $port; set \`client\` in \`provides\` to select a server"
has_marks=$(setting marks) batch=250 server='the server' retry='' logged=$start
make_plan "$@"
[ -z "$is_first_load" ] || refuse_other_store "$(tagged other "$plan")"
first_plan=$plan peer='' leave='' cut=''
case $plan in *"cut "*) cut=$(tagged cut "$plan") ;; esac
case $plan in *leave* | *peer*) leave=$(tagged leave "$plan") peer=$(tagged peer "$plan") ;; esac
[ -z "$peer" ] || close_only_here "$@"
if [ "$mode" = check ]; then
	difference=$(tagged differs "$plan")
	[ -z "$difference" ] || fail "the server differs from the grant list; pending change: $difference"
fi
collect "$plan"
[ "$mode" = load ] || finish
# Only statements end with a semicolon.
printf '%s\n' "$plan" | grep -e ';$' -e '^heirs$' >/dev/null || finish

prepare_session "$@"
apply_plan "$@"
if [ "$rejected" ]; then
	# One account fails the statement for its whole batch.
	batch=1
	make_plan "$@"
	apply_plan "$@"
	collect "$rejected"
fi
case $plan in *heirs*) inherit "$@" ;; esac
closed=$(tagged closed "$first_plan") reduced=$(tagged reduced "$first_plan")
evicted=$closed${closed:+${reduced:+, }}$reduced
if [ "$evicted" ]; then
	for replica in $replicas; do
		server="the replica ${replica%/*}"
		evict end_replica_sessions "$@" --protocol=tcp --host="${replica%/*}" --port="${replica#*/}"
	done
	sql="UPDATE _grid.marks SET evict = 0 WHERE mark = '$mark' AND evict;"
	[ "$retry" ] || query "$@"
	report_definers "$@"
fi
[ -z "$leave" ] || { start=$logged sql=$leave && query "$@"; }
finish
