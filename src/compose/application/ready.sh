# shellcheck shell=sh disable=SC2154
# Fails until the web process $unit has run for two seconds. Standard input has the uptime at the start of `apply`.
# Exits with 211 if the process has crashed while `apply`, which would report that, still waits for a worker.
has_started() { # PROPERTY SECONDS_AGO
	LC_ALL=C awk -v applied="$applied" -v started="$(property "$unit" "$1")" -v age="$2" \
		'{ exit !(started / 1e6 > applied && $1 - started / 1e6 >= age) }' /proc/uptime
}
has_crashed() {
	[ "$(property "$unit" SubState)" = auto-restart ] && has_started ExecMainStartTimestampMonotonic 1 &&
		[ "$(systemctl list-units --no-legend --state deactivating "${unit%.*.*}.*")" ]
}
sleep 0.3
read -r applied _
if has_crashed; then
	show_journal "$unit"
	echo "$unit exited right after starting"
	exit 211
fi
exec >/dev/null 2>&1
is_active "$unit" && has_started ActiveEnterTimestampMonotonic 2 || exit
