# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# Counts the watch of a lone web process on its temporary instance, which has run the same version for longer.
# The receiver sets $GRID_OVERLAP_STARTED to the uptime at that start, but not in a rollback, a repair or a recovery.
# It tests that instance after the check.

watch_overlap() {
	# A longer watch is for a main instance that has been crashing.
	[ "${GRID_OVERLAP_STARTED-}" ] && [ "$watch" = 2 ] || { watch_start; return; }
	sleep "$(LC_ALL=C awk -v started="$GRID_OVERLAP_STARTED" -v watch="$watch" \
		'{ left = started + watch - $1; printf "%.2f", (left > 0 ? left : 0) }' /proc/uptime)" || sleep "$watch"
	read_unit "$daemons"
	[ "$active_state $restarts" = "active 0" ] || unit_failed "$daemons" "exited right after starting"
}
