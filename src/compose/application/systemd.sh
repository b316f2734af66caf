# shellcheck shell=sh disable=SC2086,SC2154
# Controls the units whose names start with $prefix. The other variables list units: $daemons and $jobs have the services
# without and with a schedule, $sockets and $timers their triggers.
has() { case " $1 " in *" $2 "*) ;; *) return 1 ;; esac }
property() { systemctl show --value --property "$2" "$1"; }
is_active() { [ "$(property "$1" ActiveState)" = active ]; }
show_journal() {
	journalctl --sync
	journalctl --quiet --no-pager --output cat --lines 25 --since "$since" --unit "$1"
} 2>/dev/null
unit_failed() {
	show_journal "$1"
	fail "$1 $2"
}

# Stops and disables the units that the lists lack. Their files may be gone, so systemd is asked for their names.
stop_others() {
	[ -d /run/systemd/system ] || return 0
	for link in /etc/systemd/system/*.wants/"$prefix"*; do
		has "$daemons $sockets $timers" "${link##*/}" || rm -f "$link"
	done
	# The timers go first, or one could start its job after the listing.
	stop_matching "$prefix*.timer"
	stop_matching "$prefix*"
	systemctl reset-failed "$prefix*"
}
stop_matching() {
	others=""
	for unit in $(systemctl list-units --plain --full --no-legend --state active,activating,deactivating,reloading "$1" | cut -d' ' -f1); do
		has "$daemons $sockets $timers" "$unit" && continue
		# A running job may finish, but a daemon that became a job may not.
		has "$jobs" "$unit" && [ "$(property "$unit" SubState)" = start ] && continue
		others="$others $unit"
	done
	[ -z "$others" ] || output=$(systemctl stop $others 2>&1) || fail "$output" "failed to stop$others"
}

restart_all() {
	since=@$(date +%s)
	stop_others
	[ -z "$daemons$timers" ] || systemctl enable --quiet --no-reload $daemons $sockets $timers || exit
	systemctl daemon-reload || exit
	# Stopping a socket drops the waiting connections, so only a changed one stops. Each copies its file to /run on start.
	for unit in $sockets; do
		[ "$(cat "/run/$unit" 2>/dev/null)" = "$(cat "/etc/systemd/system/$unit")" ] || systemctl stop "$unit" "${unit%.*}.service"
	done
	for unit in $sockets; do systemctl start "$unit" 2>/dev/null || unit_failed "$unit" "failed to listen"; done
	[ -z "$daemons$timers" ] || systemctl restart $daemons $timers 2>/dev/null
	for unit in $daemons $timers; do is_active "$unit" || unit_failed "$unit" "exited right after starting"; done
	# Restarts are counted from here.
	systemctl reset-failed "$prefix*"
}

# Watches the daemons for 2 seconds. An interpreter can take longer to reach its first error, so the watch lasts up to 10
# seconds while those in $unchecked use the CPU.
watch_start() {
	seconds=0 before=0
	while [ "$daemons" ] && sleep 1; do
		used=0 seconds=$((seconds + 1))
		for unit in $daemons; do
			{ is_active "$unit" && [ "$(property "$unit" NRestarts)" = 0 ]; } || unit_failed "$unit" "exited right after starting"
			has "$unchecked" "$unit" || continue
			nanoseconds=$(property "$unit" CPUUsageNSec)
			case $nanoseconds in "" | *[!0-9]*) ;; *) used=$((used + nanoseconds / 1000000)) ;; esac
		done
		[ $seconds -lt 2 ] || { [ $seconds -lt 10 ] && [ $((used - before)) -gt 20 ]; } || break
		before=$used
	done
}

# A daemon in a crash loop is active for a moment, so one that has restarted must have stayed up for 10 seconds.
check_units() {
	since=-2min
	for unit in $sockets $timers $daemons; do is_active "$unit" || unit_failed "$unit" "is not running"; done
	for unit in $daemons; do
		[ "$(property "$unit" NRestarts)" != 0 ] || continue
		read -r now _ </proc/uptime
		[ $((${now%.*} - $(property "$unit" ActiveEnterTimestampMonotonic) / 1000000)) -ge 10 ] ||
			unit_failed "$unit" "restarted less than 10 seconds ago"
	done
}
