# shellcheck shell=sh disable=SC2034,SC2086,SC2154
# Follows systemd.sh. Leaves exactly the units "$@" active, apart from jobs, and restarts none.
scale_to() {
	for unit; do
		case $unit in
		*.socket) sockets="$sockets $unit" ;;
		*.timer) timers="$timers $unit" ;;
		*) if grep -qx Type=oneshot "/etc/systemd/system/$unit"; then jobs="$jobs $unit"; else daemons="$daemons $unit"; fi ;;
		esac
	done
	stop_others
	[ $# != 0 ] || return 0
	since=@$(date +%s) unchecked=""
	load_units "$prefix $daemons $sockets $timers" || exit
	# The change may end the crashes of a daemon, so that one is watched afresh, like those that start.
	for unit in $daemons; do
		read_unit "$unit"
		if [ "$active_state" != active ] || is_crashing "$unit"; then unchecked="$unchecked $unit"; fi
	done
	daemons=$unchecked
	choose_watch_time
	start_sockets
	for unit in $timers; do is_active "$unit" || start_timer "$unit"; done
	[ "$daemons" ] || return 0
	systemctl start $daemons 2>/dev/null
	systemctl reset-failed $daemons
	watch_start
}
