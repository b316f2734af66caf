# shellcheck shell=sh disable=SC2154
# Fails until the web process $unit has run for two seconds. Standard input has the uptime at the start of `apply`, and
# the check's time limit. While `apply` still waits for a worker, the script exits with 211 if the process has crashed,
# and with 212 if it fails the check after that limit.
has_started() { # PROPERTY SECONDS_AGO
	LC_ALL=C awk -v applied="$applied" -v started="$(property "$unit" "$1")" -v age="$2" \
		'{ exit !(started / 1e6 > applied && $1 - started / 1e6 >= age) }' /proc/uptime
}
has_stopping_worker() { [ "$(systemctl list-units --no-legend --state deactivating "${unit%.*.*}.*")" ]; }
has_crashed() { [ "$(property "$unit" SubState)" = auto-restart ] && has_started ExecMainStartTimestampMonotonic 1; }
if [ "${1-}" != last-try ]; then
	sleep 0.3
	read -r applied _
	read -r limit
	if has_crashed && has_stopping_worker; then
		show_journal "$unit"
		classify "unit $unit"
		echo "$unit exited right after starting"
		exit 211
	fi
	is_active "$unit" && has_started ActiveEnterTimestampMonotonic 2 || exit
	if has_started ActiveEnterTimestampMonotonic $((limit + 2)) && has_stopping_worker; then
		sh "$0" last-try || exit 212
		exit
	fi
	exec >/dev/null 2>&1
fi
