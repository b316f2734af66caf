# Runs the migrations of $request_migrations, and leaves no process of one that has timed out.

migrate_service() {
	local migration
	#@ tested
	for migration in $request_migrations; do
		[ "${migration%:*}" = "$svc" ] || continue
		# A controller that was cancelled during a build has closed this output.
		[ -z "$is_slow" ] || say "step migrate $svc 20" || fail switch - "the controller has disconnected" || return
		is_slow=1
		own_data "$new" || return 1
		if ! run_migration "${migration#*:}"; then
			# The launcher of a container removes it.
			! has "$failure_codes" timeout || has_image "$new" "$new" || kill_migration
			return 1
		fi
		announce migrated "$svc" 20
		note "ran the migration of $svc" || :
	done
}
run_migration() {
	local GRID_MIGRATION="$request_id.$svc."
	export GRID_MIGRATION
	run_incoming migrate "$1"
}
# `timeout` signals only its own process group, and an orphan no longer shows its parent. So a process is recognised by
# its environment, or else by its output.
print_migration_processes() {
	local path IFS="$nl"
	set +f
	for path in $(grep -lsF "GRID_MIGRATION=$request_id.$svc." /proc/[0-9]*/environ) /proc/[0-9]*/fd/[12]; do
		case $path in */fd/*) [ "$path" -ef "$scratch/output.$run_count" ] || continue ;; esac
		path=${path#/proc/}
		say "${path%%/*}"
	done
}
kill_migration() {
	local signal processes
	for signal in TERM KILL KILL KILL; do
		processes=$(print_migration_processes)
		[ "$processes" ] || return 0
		kill -$signal $processes
		sleep 1
	done
}
