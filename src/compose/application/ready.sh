# shellcheck shell=sh disable=SC2154
# Fails until the web process $unit has run for two seconds. Standard input has the uptime at the start of `apply`.
exec >/dev/null 2>&1
sleep 0.3
read -r applied _
started=$(property "$unit" ActiveEnterTimestampMonotonic)
is_active "$unit" && LC_ALL=C awk -v applied="$applied" -v started="$started" \
	'{ exit !(started / 1e6 > applied && $1 - started / 1e6 >= 2) }' /proc/uptime || exit
