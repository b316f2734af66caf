# shellcheck shell=sh disable=SC2034,SC2154
# Controls $unit, the temporary instance of the web process, whose file has $text. An instance stops only after its
# requests have ended, or after $drain_seconds. The receiver sets $GRID_ACTION, and $GRID_FAILED after a failure.
file=/run/systemd/system/$unit since=-10min tool=/var/lib/grid-balancer/balancer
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
}
# Either instance may be the second to start in its directory.
explain_pid_file() {
	journalctl --quiet --output cat --since "@$(stat -c %Y "$file")" --unit "$unit" --unit "grid.${unit#*.}" |
		grep -qiE '(already|exists|lock).*([.]pid|pid ?file)|([.]pid|pid ?file).*(already|exists|lock)' || return 0
	echo "grid-note: with \`overlap\`, each instance needs its own pid file: put \$PORT in its name," \
		"as in [\"sh\", \"-c\", \"exec bin/rails server --pid tmp/pids/\$PORT.pid\"]"
}
end_overlap() {
	[ -f "$file" ] || return 0
	[ -z "${GRID_FAILED-}" ] || explain_pid_file
	switch main || exit
	systemctl stop "$unit" || exit
	systemctl reset-failed "$unit" 2>/dev/null
	rm "$file"
}
start_overlap() {
	end_overlap
	printf '%s' "$text" | sed "s|@DIRECTORY@|releases/${PWD##*/releases/}|g" >"$file" || exit
	[ "$(property "$unit" NeedDaemonReload)" = no ] || systemctl daemon-reload || exit
	systemctl start "$unit" || unit_failed "$unit" "failed to start"
}
case $GRID_ACTION in
start) start_overlap ;;
switch) switch next ;;
end) end_overlap ;;
check) check_units "$unit" ;;
esac || exit
[ "$GRID_ACTION" = check ] || exit 0
