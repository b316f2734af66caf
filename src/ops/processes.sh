# shellcheck shell=sh disable=SC2154
# Prints a paragraph of properties for each unit whose file starts with $prefix.
export TZ=UTC LC_ALL=C
for file in "$prefix"*; do
	unit=${file##*/} timer=${file%.service}.timer
	state=$(systemctl show --property Id,Type,ActiveState,SubState,NRestarts,Result,ExecMainStartTimestamp,ExecMainExitTimestamp "$unit") || exit
	printf '%s\n' "$state"
	if [ -f "$timer" ] && printf '%s\n' "$state" | grep -qx SubState=start; then
		started=$(printf '%s\n' "$state" | sed -n 's/^ExecMainStartTimestamp=//p')
		next=$(unset TZ && systemd-analyze calendar --base-time "$started" -- "$(sed -n 's/^OnCalendar=//p' "$timer" | head -n 1)" |
			sed -n 's/^ *\(Next elapse\|(in UTC)\): //p' | tail -n 1)
		[ -z "$next" ] || [ "$next" = never ] || [ "$(date -d "$next" +%s)" -ge "$(date +%s)" ] || echo Overdue=yes
	fi
	echo
done
