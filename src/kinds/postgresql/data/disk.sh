# shellcheck shell=sh disable=SC2154,SC2016,SC2034
# Keeps a load from filling the disk. PostgreSQL stops, and cannot start again, when its write-ahead log finds no room.

reserve_mib=256
too_full="less than $reserve_mib MiB is left on the disk of the write-ahead log,"
too_full="$too_full and PostgreSQL stops when that disk is full"
fail_below_reserve='NR > 1 && $4 < reserve * 1024 { exit 1 }'
drop_largest="SELECT format('DROP TABLE IF EXISTS %s CASCADE', o.oid::regclass)
	FROM $relations AND relkind = 'r' ORDER BY pg_total_relation_size(o.oid) DESC LIMIT 10 \\gexec"
# Fails unless the server can write a mebibyte. DROP DATABASE makes a checkpoint, which stops a server that cannot.
require_room="CREATE TEMP TABLE room AS SELECT repeat('x', 1024) FROM generate_series(1, 1024); DROP TABLE room"

# Extends the reserve to the disk of the tables, for a load during which the application writes.
tables=""
watch_tables() { tables=base/ too_full="less than $reserve_mib MiB is left on a disk of the server"; }

# Runs the load "$@", and stops it at the reserve. Only a superuser sees the disk.
within_reserve() {
	wal=$(sql "SELECT setting || '/pg_wal/' FROM pg_settings
		WHERE name = 'data_directory' AND inet_server_addr() IS NOT DISTINCT FROM inet_client_addr()") || return
	# A check for 0 MiB passes whenever the server can run the command.
	if [ ! -d "$wal" ] && [ "$(check_disk_on_server 0)" != 00000 ]; then
		"$@"
		return
	fi
	has_reserve || fail "$too_full"
	stop_load_at_reserve >/dev/null 2>&1 &
	output=$("$@" 2>&1)
	status=$?
	kill $! 2>/dev/null
	if wait $! 2>/dev/null; then
		fail "$(printf '%s\n' "$output" | grep '^grid-note:')" "the load was stopped: $too_full"
	fi
	printf '%s\n' "$output" >&2
	return $status
}

has_reserve() {
	if [ -d "$wal" ]; then
		df -Pk "$wal" ${tables:+"${wal%pg_wal/}$tables"} 2>/dev/null | awk -v reserve=$reserve_mib "$fail_below_reserve"
	else
		[ "$(check_disk_on_server $reserve_mib)" != 38000 ]
	fi
}

# For a server in a container or on another machine.
# Prints the SQLSTATE: 00000 if $1 MiB are left, and 38000 if the command failed.
check_disk_on_server() {
	sql "SHOW is_superuser \\gset
		\\if :is_superuser
		\\set ON_ERROR_STOP off
		COPY (SELECT WHERE false) TO PROGRAM 'df -Pk pg_wal/ $tables | awk -v reserve=$1 ''$fail_below_reserve''';
		\\echo :SQLSTATE
		\\endif" 2>/dev/null
}

# Runs beside the load until it is killed. Exit 0 means that it stopped the load.
stop_load_at_reserve() {
	while has_reserve || ! has_database "$(copy_name "$scratch")"; do
		kill -0 $$ && sleep 0.1 || return
	done
	trap '' TERM
	sql "ALTER DATABASE :\"new\" ALLOW_CONNECTIONS false; $end_sessions_in :'new'" || :
}

# Runs "$@", and frees its space if it fails. A server with a full disk can refuse logins, so that session starts first.
freeing_space_on_failure() {
	outcome=$({
		if ("$@") >&2; then echo loaded >&3; else printf '%s\n' "$drop_largest"; fi |
			session "$(copy_name "$scratch")" >/dev/null 2>&1
	} 3>&1)
	[ "$outcome" = loaded ]
}
