# shellcheck shell=sh disable=SC3043
# Shows the end of the journal without the lines of earlier runs, which may have the former value of a secret.
#
# Provides: print_journal

# Prints the time of the last restart or reload among the units that the options "$@" select. A restart dates from the
# end of the previous run. One after a crash does not count, since it would hide the cause.
# The messages are "Scheduled restart", "Reloading", "Starting", "Started" and "Failed to start".
print_last_restart() {
	journalctl --quiet --output export --output-fields UNIT,MESSAGE_ID "$@" _PID=1 | awk -F = '
		NF { field[$1] = $2; next }
		{ unit = field["UNIT"]; message = field["MESSAGE_ID"]; time = field["__REALTIME_TIMESTAMP"] + 0 }
		message == "5eb03494b6584870a536b337290809b3" { has_crashed[unit] = 1 }
		message == "d34d037fff1847e6ae669a370e694725" { last = time }
		message == "7d4958e842da4a758f6c1cdc7b36dcc5" || message == "39f53479d3a045ac8e11786248231fbf" {
			if (!has_crashed[unit] && previous[unit] > last) last = previous[unit]
		}
		message == "39f53479d3a045ac8e11786248231fbf" || message == "be02cf6855d2428ba40df7e9d022f03d" {
			has_crashed[unit] = 0
		}
		{ previous[unit] = time; split("", field) }
		END { if (last) { last = sprintf("%.0f", last + 1); sub(/......$/, ".&", last); print "@" last } }'
}
# SINCE LINES --unit UNIT... With --since, systemd 252 takes --lines from the start.
print_journal() {
	local start="$1" count="$2" restart
	shift 2
	journalctl --sync
	restart=$(print_last_restart --since "$start" "$@")
	journalctl --quiet --no-pager --output cat --since "${restart:-$start}" "$@" | tail -n "$count"
} 2>/dev/null
