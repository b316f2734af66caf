# shellcheck shell=sh disable=SC2154
# Prints the number of messages in $vhosts, which has one name on each line. `ctl` runs rabbitmqctl.
cat >/dev/null
printf '%s\n' "$vhosts" | {
	total=0
	while IFS= read -r vhost; do
		[ "$vhost" ] || continue
		queues=$(ctl -q list_queues --timeout 60 "--vhost=$vhost" messages </dev/null) || exit
		total=$((total + $(printf '%s\n' "$queues" | awk '{ sum += $1 } END { printf "%.0f", sum }')))
	done
	echo "count $total"
}
