# shellcheck shell=sh disable=SC2086,SC2154
# Controls the units whose names start with $prefix. The other variables list units: $daemons and $jobs have the services
# without and with a schedule, $sockets and $timers their triggers.

# Stops and disables the units that the lists lack. Their files may be gone, so systemd is asked for their names.
stop_others() {
	[ -d /run/systemd/system ] || return 0
	for link in /etc/systemd/system/*.wants/"$prefix"*; do
		has "$daemons $sockets $timers" "${link##*/}" || rm -f "$link"
	done
	has_others || return 0
	# The timers go first, or one could start its job after the listing.
	stop_matching "$prefix*.timer"
	stop_matching "$prefix*"
	# A job's failure stays until its next run.
	for unit in $(systemctl list-units --plain --full --no-legend --state failed "$prefix*" | cut -d' ' -f1); do
		has "$jobs" "$unit" || systemctl reset-failed "$unit"
	done
}
# Whether a unit has failed, or runs although the lists lack it.
has_others() {
	systemctl list-units --plain --full --no-legend --state active,activating,deactivating,reloading,failed "$prefix*" | {
		while read -r listed _ activity _; do [ "$activity" != failed ] && has "$daemons $sockets $timers" "$listed" || exit 0; done
		exit 1
	}
}
stop_matching() {
	others=""
	for unit in $(systemctl list-units --plain --full --no-legend --state active,activating,deactivating,reloading "$1" | cut -d' ' -f1); do
		has "$daemons $sockets $timers" "$unit" && continue
		# A running job may finish, but a daemon that became a job may not.
		if [ "$(property "$unit" SubState)" = start ] && [ "$(property "$unit" Restart)" = no ]; then
			has "$jobs" "$unit" && continue
			[ -z "$daemons$jobs" ] || { echo "grid-note: $unit is no longer declared, but its current run continues" && continue; }
			echo "grid-note: the current run of $unit was stopped"
		fi
		others="$others $unit"
	done
	[ -z "$others" ] || output=$(systemctl stop $others 2>&1) || fail "$output" "failed to stop$others"
}

# A reload is slow, so it needs a change since the last one. systemd's own test misses a file that an older one replaced.
load_units() {
	[ "$(list_unit_files)" != "$(cat "/run/${prefix}loaded" 2>/dev/null)" ] || return 0
	[ -z "$daemons$timers" ] || systemctl enable --quiet --no-reload $daemons $sockets $timers || exit
	unit_files=$(list_unit_files)
	systemctl daemon-reload || exit
	printf '%s\n' "$unit_files" >"/run/${prefix}loaded"
}
list_unit_files() { echo "$daemons $sockets $timers" && { find /etc/systemd/system -printf '%i %C@\n' 2>/dev/null || date +%s%N; }; }

restart_all() {
	since=@$(date +%s) watch=2
	for unit in $daemons; do
		read_unit "$unit"
		# A restart alone would pass for the repair of a process that crashes some time after each start.
		! is_crashing "$unit" || [ "$lifetime" -lt $watch ] || watch=$((lifetime + 1))
	done
	[ $watch -le 2 ] || [ $watch -le $((${GRID_TIMEOUT:-60} / 2)) ] || watch=$((${GRID_TIMEOUT:-60} / 2))
	stop_others
	load_units
	# Stopping a socket drops the waiting connections, so only a changed one stops. Each copies its file to /run on start.
	for unit in $sockets; do
		[ "$(cat "/run/$unit" 2>/dev/null)" = "$(cat "/etc/systemd/system/$unit")" ] || systemctl stop "$unit" "${unit%.*}.service"
	done
	for unit in $sockets; do systemctl start "$unit" 2>/dev/null || unit_failed "$unit" "failed to listen"; done
	[ -z "$daemons" ] || restart_daemons
	# A timer that starts with the time of an earlier run would make up for the runs since then.
	for unit in $timers; do
		is_active "$unit" || { rm -f "/var/lib/systemd/timers/stamp-$unit" && systemctl start "$unit"; } || unit_failed "$unit" "failed to start"
	done
}
restart_daemons() {
	earlier=$(property "$daemons" InvocationID | tr '\n' ' ')
	output=$(systemctl restart $daemons 2>&1)
	for unit in $daemons; do
		read_unit "$unit"
		[ "$active_state" = active ] || unit_failed "$unit" "exited right after starting"
		! has "$earlier" "$invocation" || fail "$output" "systemd refused to restart $unit"
		[ -z "$(journalctl --quiet --since "$since" "UNIT=$unit" UNIT_RESULT=timeout 2>/dev/null)" ] ||
			echo "grid-note: $unit was killed, because it had not stopped after $(property "$unit" TimeoutStopUSec)"
	done
	# Restarts are counted from here.
	systemctl reset-failed $daemons
	mark_applied
}

# Watches the daemons for $watch seconds. An interpreter can take longer to reach its first error, so the watch lasts up to 10
# seconds while those in $unchecked use the CPU.
watch_start() {
	seconds=0 before=0
	while [ "$daemons" ] && sleep 1; do
		used=0 seconds=$((seconds + 1))
		for unit in $daemons; do
			read_unit "$unit"
			[ "$active_state $restarts" = "active 0" ] || unit_failed "$unit" "exited right after starting"
			has "$unchecked" "$unit" || continue
			case $nanoseconds in "" | *[!0-9]*) ;; *) used=$((used + nanoseconds / 1000000)) ;; esac
		done
		[ $seconds -lt $watch ] || { [ $seconds -lt 10 ] && [ $((used - before)) -gt 20 ]; } || break
		before=$used
	done
}
