# shellcheck shell=sh disable=SC2154
# Prints a paragraph of properties for each unit whose file starts with $prefix, and a further one for each job.
export TZ=UTC LC_ALL=C
print_overdue() {
	[ "$(systemctl show --value --property SubState "$unit")" = start ] || return 0
	started=$(systemctl show --value --property ExecMainStartTimestamp "$unit")
	calendar=$(sed -n 's/^OnCalendar=//p' "$timer" | head -n 1)
	next=$(unset TZ && systemd-analyze calendar --base-time "$started" -- "$calendar" |
		sed -n 's/^ *\(Next elapse\|(in UTC)\): //p' | tail -n 1)
	[ -z "$next" ] || [ "$next" = never ] || [ "$(date -d "$next" +%s)" -ge "$(date +%s)" ] || echo Overdue=yes
}
# systemd forgets a job's result at a reboot. The messages are "Failed with result" and "Deactivated successfully".
print_last_result() {
	journalctl --quiet --lines 1 --output export "UNIT=$unit" \
		MESSAGE_ID=d9b373ed55a64feb8242e02dbe79a49c MESSAGE_ID=7ad2d189f7e94e70a38c781354912448 2>/dev/null
}

set --
for file in "$prefix"*; do [ -d "$file" ] || set -- "$@" "${file##*/}"; done
states=$(systemctl show --property Id,Type,ActiveState,SubState,NRestarts,Result \
	--property ExecMainStartTimestamp,ExecMainExitTimestamp "$@") || exit
printf '%s\n' "$states"
# grid-watch records the time of each restart of a hung process, which systemd does not count.
for unit; do
	[ -f "/run/$unit.hangs" ] || continue
	awk -v unit="$unit" -v applied="$(cat "/run/${unit%.*.*}.applied" 2>/dev/null)" '
		$1 >= applied + 0 { count++ } END { printf "\nId=%s\nHangs=%d\n", unit, count }' "/run/$unit.hangs"
done
for unit; do
	timer=${prefix%/*}/${unit%.service}.timer
	[ -f "$timer" ] || continue
	echo "Id=$unit"
	case $states in *SubState=start*) print_overdue ;; esac
	print_last_result
done | sed -n 's/^Id=/\n&/p; /^Overdue=/p; s/^UNIT_RESULT=/JournalResult=/p; s/^__REALTIME_TIMESTAMP=/JournalTime=/p'
echo
