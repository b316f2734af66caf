# shellcheck shell=sh disable=SC2034,SC2154
# Controls $unit, the temporary instance of the web process, whose file has $text. An instance stops only after its
# requests have ended, or after $drain_seconds. The receiver sets $GRID_ACTION, and $GRID_FAILED after a failure.
#
# With $GRID_DETACH, `end` only requests the stop. $stop_mark then has the time of that request, until the next `end`.
file=/run/systemd/system/$unit stop_mark=/run/$unit.stopping stop_seconds=90
since=-10min tool=/var/lib/grid-balancer/balancer
switch() {
	[ -f $tool ] || return 0
	end=$(($(date +%s) + drain_seconds))
	# The script of an earlier release waits 30 s at a time.
	while :; do
		timed_out=$(sh $tool switch "$key" "$1" "$drain_seconds") || return
		[ "$timed_out" ] || return 0
		[ "$(date +%s)" -lt $end ] || break
	done
	echo "grid-note: requests were still open after $drain_seconds s; \`web.drain_timeout\` sets this limit"
	if [ "$1" = main ]; then other=next; else other=main; fi
	end_expired_drain grid-note: "$key" $other
}
# Either instance may be the second to start in its directory.
explain_pid_file() {
	journalctl --quiet --output cat --since "@$(stat -c %Y "$file")" --unit "$unit" --unit "grid.${unit#*.}" |
		grep -qiE '(already|exists|lock).*([.]pid|pid ?file)|([.]pid|pid ?file).*(already|exists|lock)' || return 0
	echo "grid-note: with \`overlap\`, each instance needs its own pid file: put \$PORT in its name," \
		"as in [\"sh\", \"-c\", \"exec bin/rails server --pid tmp/pids/\$PORT.pid\"]"
}
is_running() { ! has "inactive failed" "$(property "$unit" ActiveState)"; }
# $stop_seconds bounds a unit without a limit of its own.
is_overdue() {
	read_stop_time "$unit"
	[ "$stop_time" -lt "$stop_seconds" ] || stop_seconds=$stop_time
	[ "$(date +%s)" -ge $((requested + stop_seconds)) ]
}
report_kill() {
	IFS=. read -r now _ </proc/uptime
	print_kills $((now - $(date +%s) + requested)) "$unit"
}
complete_stop() {
	read -r requested <"$stop_mark"
	while is_running; do
		if is_overdue; then
			echo "grid-note: warning: $unit was killed, because it had not stopped after $stop_seconds s;" \
				"give it a finite \`TimeoutStopSec\`"
			systemctl kill --signal KILL "$unit"
			systemctl stop "$unit"
			return
		fi
		sleep 0.2
	done
	report_kill
}
report_overdue_stop() {
	[ -s "$stop_mark" ] && read -r requested <"$stop_mark" && is_overdue && is_running || return 0
	echo "$unit has not stopped after $stop_seconds s; a push to this machine ends it"
}
end_overlap() {
	[ -f "$file" ] || return 0
	if [ -s "$stop_mark" ]; then
		complete_stop || exit
	else
		[ -z "${GRID_FAILED-}" ] || explain_pid_file
		report_cut_responses grid-note: "$key" main
		switch main || exit
		[ "${GRID_DETACH-}" ] && systemctl stop --no-block "$unit" && date +%s >"$stop_mark" && return
		requested=$(date +%s)
		systemctl stop "$unit" || exit
		report_kill
	fi
	report_cut_responses grid-note: "$key" next
	rm -f "$stop_mark" "$file"
}
start_overlap() {
	end_overlap
	printf '%s' "$text" | sed "s|@DIRECTORY@|releases/${PWD##*/releases/}|g" >"$file" || exit
	[ "$(property "$unit" NeedDaemonReload)" = no ] || systemctl daemon-reload || exit
	systemctl start "$unit" || unit_failed "$unit" "failed to start"
}
# With $is_watched, this instance stands in for the watch of the main one, so any exit counts against the version.
require_first_run() {
	[ "$is_watched" ] || return 0
	read_unit "$unit"
	[ "$active_state $restarts" = "active 0" ] || unit_failed "$unit" "exited right after starting"
}
case $GRID_ACTION in
start) start_overlap ;;
switch) switch next && require_first_run ;;
switch-back) switch main ;;
watch) require_first_run ;;
end) end_overlap ;;
report) report_overdue_stop ;;
check) check_units "$unit" ;;
esac || exit
[ "$GRID_ACTION" = check ] || exit 0
