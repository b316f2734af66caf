# shellcheck shell=sh disable=SC2154
# Prints a paragraph of properties for each unit whose file starts with $prefix.
export TZ=UTC LC_ALL=C
show_units() {
	systemctl show --property Id,Type,ActiveState,SubState,NRestarts,Result \
		--property ExecMainStartTimestamp,ExecMainExitTimestamp "$@"
}
set --
for file in "$prefix"*; do
	unit=${file##*/} timer=${file%.service}.timer
	# Only a job needs more than its properties, so the other units share one call.
	[ -f "$timer" ] || { set -- "$@" "$unit" && continue; }
	state=$(show_units "$unit") || exit
	printf '%s\n' "$state"
	if printf '%s\n' "$state" | grep -qx SubState=start; then
		started=$(printf '%s\n' "$state" | sed -n 's/^ExecMainStartTimestamp=//p')
		next=$(unset TZ && systemd-analyze calendar --base-time "$started" -- "$(sed -n 's/^OnCalendar=//p' "$timer" | head -n 1)" |
			sed -n 's/^ *\(Next elapse\|(in UTC)\): //p' | tail -n 1)
		[ -z "$next" ] || [ "$next" = never ] || [ "$(date -d "$next" +%s)" -ge "$(date +%s)" ] || echo Overdue=yes
	fi
	# systemd forgets a job's result at a reboot. The messages are "Failed with result" and "Deactivated successfully".
	if [ "$timer" != "$file" ]; then
		journalctl --quiet --lines 1 --output export "UNIT=$unit" MESSAGE_ID=d9b373ed55a64feb8242e02dbe79a49c MESSAGE_ID=7ad2d189f7e94e70a38c781354912448 2>/dev/null |
			sed -n 's/^UNIT_RESULT=/JournalResult=/p; s/^__REALTIME_TIMESTAMP=/JournalTime=/p'
	fi
	echo
done
[ $# = 0 ] || show_units "$@"
