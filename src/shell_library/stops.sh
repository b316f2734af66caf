# shellcheck shell=sh disable=SC2034,SC3043
# Every command waits for a process as long as its unit says, and warns of a kill.
#
# Needs: nothing
# Provides: read_stop_time, print_kills, print_running_jobs

# Sets $stop_time to the seconds that the units "$@" may take to stop. A unit without a limit adds nothing.
read_stop_time() {
	local IFS=" " spans line part seconds
	stop_time=0
	[ $# != 0 ] && [ -d /run/systemd/system ] || return 0
	spans=$(systemctl show --value --property TimeoutStopUSec -- "$@" 2>/dev/null)
	while read -r line; do
		seconds=0
		for part in $line; do
			case $part in
			*[0-9]d) seconds=$((seconds + ${part%d} * 86400)) ;;
			*[0-9]h) seconds=$((seconds + ${part%h} * 3600)) ;;
			*min) seconds=$((seconds + ${part%min} * 60)) ;;
			*[0-9]s) seconds=$((seconds + ${part%%[.s]*})) ;;
			*[0-9]w | *month | *[0-9]y) seconds=$((seconds + 604800)) ;;
			esac
		done
		# The limit applies to ExecStop, and again to the signal.
		[ $((seconds * 2)) -le $stop_time ] || stop_time=$((seconds * 2))
	done <<-END
		$spans
	END
}
# Prints a warning for each of the units "$@" that systemd has killed since the uptime $1.
print_kills() {
	local uptime unit since="$1"
	shift
	[ $# != 0 ] && [ -d /run/systemd/system ] || return 0
	IFS=. read -r uptime _ </proc/uptime
	# shellcheck disable=SC2046 # unit names
	for unit in $(journalctl --quiet --output cat --since "-$((uptime - since + 1))s" UNIT_RESULT=timeout \
		$(printf 'UNIT=%s\n' "$@") 2>/dev/null | cut -d: -f1); do
		# A job has a timeout of its own.
		! grep -qsx Type=oneshot "/etc/systemd/system/$unit" || continue
		since=${unit%.service} && since=${since%_*}
		printf '%s;\t%s\n' "grid-note: warning(process): $unit was killed, because it had not stopped in time" \
			"\`run.${since##*.}.systemd.Service.TimeoutStopSec\` gives it longer"
	done
}
# Prints those of the units "$@" that are in the middle of a scheduled run.
print_running_jobs() {
	[ $# != 0 ] && [ -d /run/systemd/system ] || return 0
	systemctl list-units --plain --full --no-legend --state start -- "$@" | cut -d' ' -f1
}
