# shellcheck shell=sh disable=SC2154
# Ends the sessions that a killed migration has left. The server notices a lost client only after its statement.

on_clock() { sql "SELECT 'clock', floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint"; }

# Terminates the sessions of $account that began after the millisecond $number, and hold or await a table lock that
# blocks writers. The locks of a concurrent index build are weaker, or on its index.
# pg_class lacks an uncommitted table, but its creation locks the schema, which tells it from a temporary one.
# Only a member of a role can see and end its sessions. The rollback withdraws that membership.
terminate_sessions() {
	sql_in "$db" "BEGIN;
		SELECT format('GRANT %I TO CURRENT_USER', '$account') WHERE NOT pg_has_role('$account', 'USAGE') \\gexec
		SELECT coalesce(array_agg(pid), '{}') AS pids FROM pg_stat_activity
		WHERE usename = '$account' AND datname = :'db' AND backend_type = 'client backend'
			AND backend_start >= to_timestamp($number / 1000.0) AND pid IN (
				SELECT pid FROM pg_locks WHERE locktype = 'relation'
				AND mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
				AND relation NOT IN (SELECT oid FROM pg_class WHERE relkind IN ('i', 'I') OR relpersistence = 't')
				AND (relation IN (SELECT oid FROM pg_class) OR pid IN (
					SELECT pid FROM pg_locks WHERE classid = 'pg_namespace'::regclass
					AND objid IN (SELECT oid FROM pg_namespace WHERE left(nspname, 3) <> 'pg_')
				))
			) \\gset
		SELECT DISTINCT 'blocker', usename
		FROM unnest(:'pids'::int[]) waiting, unnest(pg_blocking_pids(waiting)) blocking, pg_stat_activity
		WHERE pid = blocking AND pid <> ALL (:'pids'::int[]) AND usename IS NOT NULL;
		SELECT 'session', pid FROM unnest(:'pids'::int[]) pid WHERE pg_terminate_backend(pid);
		ROLLBACK"
}
on_end_sessions() {
	for _ in 1 2 3 4 5 6 7 8 9 10; do
		terminated=$(terminate_sessions) || return
		[ "$terminated" ] || { echo end && return; }
		printf '%s\n' "$terminated"
		sleep 1
	done
	fail "a session still has its lock after 10 s"
}
