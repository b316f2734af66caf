# shellcheck shell=sh disable=SC2154
# Ends the sessions that a killed migration has left. The server notices a lost client only after its statement.

on_clock() { sql "SELECT 'clock', floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint"; }

# Only a member of a role can see and end its sessions. The rollback withdraws that membership.
sql_as_member() {
	sql_in "$db" "BEGIN;
		SELECT format('GRANT %I TO CURRENT_USER', '$account') WHERE NOT pg_has_role('$account', 'USAGE') \\gexec
		$1;
		ROLLBACK"
}
print_account_sessions() {
	echo "pg_stat_activity WHERE usename = '$account' AND datname = :'db' AND backend_type = 'client backend'"
}
# Ending such a statement would leave an invalid index, or a partition that is half detached.
is_concurrent="(pid IN (SELECT pid FROM pg_stat_progress_create_index WHERE command LIKE '%CONCURRENTLY')
	OR query ~* '(drop[[:space:]]+index|detach[[:space:]]+partition[^;]+)[[:space:]]+concurrently')"

# Terminates the sessions of $account whose client has gone, and those that began after the millisecond $number and hold
# or await a table lock that blocks writers. The locks of a concurrent index build are weaker, or on its index.
# pg_class lacks an uncommitted table, but its creation locks the schema, which tells it from a temporary one.
terminate_sessions() {
	sql_as_member "SELECT coalesce(array_agg(pid), '{}') AS pids FROM $(print_account_sessions) AND (
			client_port IN ($lost_ports) AND NOT $is_concurrent
			OR backend_start >= to_timestamp($number / 1000.0) AND pid IN (
				SELECT pid FROM pg_locks WHERE locktype = 'relation'
				AND mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
				AND relation NOT IN (SELECT oid FROM pg_class WHERE relkind IN ('i', 'I') OR relpersistence = 't')
				AND (relation IN (SELECT oid FROM pg_class) OR pid IN (
					SELECT pid FROM pg_locks WHERE classid = 'pg_namespace'::regclass
					AND objid IN (SELECT oid FROM pg_namespace WHERE left(nspname, 3) <> 'pg_')
				))
			)) \\gset
		SELECT DISTINCT 'blocker', usename
		FROM unnest(:'pids'::int[]) waiting, unnest(pg_blocking_pids(waiting)) blocking, pg_stat_activity
		WHERE pid = blocking AND pid <> ALL (:'pids'::int[]) AND usename IS NOT NULL;
		SELECT 'session', pid FROM unnest(:'pids'::int[]) pid WHERE pg_terminate_backend(pid)"
}
# Prints the sessions without a known socket whose statement may be the migration's.
print_unknown_sessions() {
	sql_as_member "SELECT 'unknown', pid FROM $(print_account_sessions) AND state = 'active'
		AND client_port NOT IN ($live_ports) AND NOT $is_concurrent
		AND query_start BETWEEN to_timestamp($number / 1000.0) AND now() - interval '1 second' ORDER BY query_start"
}
on_end_sessions() {
	# A proxy needs a moment to pass the client's end on.
	server_port=$(sql "SELECT current_setting('port') FROM pg_sleep(1)") || return
	for _ in 1 2 3 4 5 6 7 8 9 10; do
		read_client_ports "$server_port"
		terminated=$(terminate_sessions) || return
		[ "$terminated" ] || { print_unknown_sessions && echo end; return; }
		printf '%s\n' "$terminated"
		sleep 1
	done
	fail "a session still has its lock after 10 s"
}
