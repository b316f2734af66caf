# shellcheck shell=sh disable=SC2086,SC2154
# Controls the units whose names start with $prefix. After `restart_all`, exactly the listed units are active, every
# Unix socket has its file, and no job has been started.
#
# $daemons and $jobs list the services without and with a schedule, $sockets and $timers their triggers.

running_states=active,activating,deactivating,reloading
list_units() { systemctl list-units --plain --full --no-legend --state "$1" "$2"; }
should_run() { has "$daemons $sockets $timers" "$1"; }

# Stops and disables the units that the lists lack. Their files may be gone, so systemd is asked for their names.
stop_others() {
	[ -d /run/systemd/system ] || return 0
	for link in /etc/systemd/system/*.wants/"$prefix"*; do
		should_run "${link##*/}" || rm -f "$link"
	done
	has_others || return 0
	# The timers go first, or one could start its job after the listing.
	stop_matching "$prefix*.timer"
	stop_matching "$prefix*"
	# A job's failure stays until its next run.
	for unit in $(list_units failed "$prefix*" | cut -d' ' -f1); do
		has "$jobs" "$unit" || systemctl reset-failed "$unit"
	done
}
# Whether a unit has failed, or runs although the lists lack it.
has_others() {
	list_units $running_states,failed "$prefix*" | {
		while read -r listed _ activity _; do
			if [ "$activity" = failed ] || ! should_run "$listed"; then exit 0; fi
		done
		exit 1
	}
}
stop_matching() {
	others=""
	for unit in $(list_units $running_states "$1" | cut -d' ' -f1); do
		should_run "$unit" && continue
		# A running job may finish, but a daemon that became a job may not.
		if [ "$(property "$unit" SubState)" = start ] && [ "$(property "$unit" Restart)" = no ]; then
			has "$jobs" "$unit" && continue
			if [ "$daemons$jobs" ]; then
				echo "grid-note: $unit is no longer declared, but its current run continues"
				continue
			fi
			echo "grid-note: the current run of $unit was stopped"
		fi
		others="$others $unit"
	done
	[ -z "$others" ] || output=$(systemctl stop $others 2>&1) || fail "$output" "failed to stop$others"
	# The receiver has kept these copies for the stop.
	for unit in $others; do rm -f "/run/systemd/system/$unit"; done
}

# Each socket copies its unit file to /run when it starts.
is_socket_current() { [ "$(cat "/run/$1" 2>/dev/null)" = "$(cat "/etc/systemd/system/$1")" ]; }
# Prints the paths of socket $1 that have no socket file. systemd does not notice a deletion.
missing_socket_files() {
	property "$1" Listen | sed -n 's,^\(/.*\) (Stream)$,\1,p' | while IFS= read -r socket_path; do
		[ -S "$socket_path" ] || printf '%s\n' "$socket_path"
	done
}
has_socket_files() { [ -z "$(missing_socket_files "$1")" ]; }
start_socket() { systemctl start "$1" 2>/dev/null || unit_failed "$1" "failed to listen"; }
stop_socket() { systemctl stop "$1" "${1%.*}.service"; }
# Stopping a socket drops the waiting connections, so only one that is changed or unreachable stops.
start_sockets() {
	for unit in $sockets; do
		if ! is_socket_current "$unit" || ! has_socket_files "$unit"; then stop_socket "$unit"; fi
	done
	for unit in $sockets; do start_socket "$unit"; done
}
# Some programs delete their socket file when they exit, although it belongs to systemd.
recreate_deleted_sockets() {
	for unit in $sockets; do
		has_socket_files "$unit" && continue
		echo "grid-note: the restart deleted $(missing_socket_files "$unit"), so $unit was restarted too"
		stop_socket "$unit"
		start_socket "$unit"
		systemctl start "${unit%.*}.service"
	done
}
check_sockets() {
	for unit in $sockets; do
		has_socket_files "$unit" || fail "the socket file $(missing_socket_files "$unit") of $unit is missing"
	done
}

# A timer that starts makes up for the runs since the time of its stamp or, without one, since its previous start.
start_timer() {
	if [ "$(property "$1" Persistent)" = yes ]; then
		mkdir -p /var/lib/systemd/timers && touch "/var/lib/systemd/timers/stamp-$1" || exit
	else
		# This timer reads no stamp. systemd unloads it while it is disabled, and so forgets the previous start.
		systemctl disable --quiet "$1" && systemctl enable --quiet "$1" || exit
	fi
	systemctl start "$1" || unit_failed "$1" "failed to start"
}

# Sets $watch. A restart alone would pass for the repair of a process that crashes some time after each start.
# Also sets $earlier to the present invocations.
choose_watch_time() {
	watch=2 longest_watch=$((${GRID_TIMEOUT:-60} / 2)) earlier=""
	for unit in $daemons; do
		read_unit "$unit"
		earlier="$earlier $invocation"
		if is_crashing "$unit" && [ "$lifetime" -ge $watch ]; then watch=$((lifetime + 1)); fi
	done
	if [ $watch -gt 2 ] && [ $watch -gt $longest_watch ]; then watch=$longest_watch; fi
}

restart_all() {
	[ -z "${GRID_RESTARTED-}" ] || { follow_restart; return; }
	since=@$(date +%s)
	choose_watch_time
	stop_others
	set -- "$prefix $daemons $sockets $timers"
	are_units_loaded "$1" || load_units "$1" || exit
	start_sockets
	[ -z "$daemons" ] || restart_daemons
	for unit in $timers; do is_active "$unit" || start_timer "$unit"; done
}
restart_daemons() {
	output=$(systemctl restart $daemons 2>&1)
	recreate_deleted_sockets
	confirm_restart
	# Restarts are counted from here.
	systemctl reset-failed $daemons
	mark_applied
}
# Takes over a restart that the receiver has begun. $GRID_RESTARTED has its time, and the invocations before it.
follow_restart() {
	since=@${GRID_RESTARTED%% *} earlier=${GRID_RESTARTED#* } output="" watch=2
	while [ "$(systemctl list-jobs --no-legend $daemons)" ]; do sleep 0.5 || sleep 1; done
	confirm_restart
	mark_applied
}
confirm_restart() {
	for unit in $daemons; do
		read_unit "$unit"
		[ "$active_state" = active ] || unit_failed "$unit" "exited right after starting"
		! has "$earlier" "$invocation" || fail "$output" "systemd refused to restart $unit"
		[ -z "$(journalctl --quiet --since "$since" "UNIT=$unit" UNIT_RESULT=timeout 2>/dev/null)" ] ||
			echo "grid-note: $unit was killed, because it had not stopped after $(property "$unit" TimeoutStopUSec)"
	done
}

# Watches the daemons for $watch seconds. An interpreter can take longer to reach its first error, so the watch lasts
# up to 10 seconds while those in $unchecked use the CPU.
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
