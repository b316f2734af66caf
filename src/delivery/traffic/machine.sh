# shellcheck shell=sh
# Waits for the connections of a drained machine: SERVICE TIMEOUT
release=$GRID_RELEASE service=$1 limit=$2

# Counts the established connections to the TCP sockets of the service's `run`.
count_connections() {
	ports=$(sed -n 's/^ListenStream=[^/]*:\([0-9]*\)$/\1/p' "$release/installs/$service"/etc/systemd/system/*.socket 2>/dev/null)
	[ "$ports" ] || { echo 0 && return; }
	# shellcheck disable=SC2086 # a list of numbers
	cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | grep -cE "^ *[0-9]+: [0-9A-F]+:($(printf '%04X|' $ports)none) [0-9A-F:]+ 01 "
}

end=$(($(date +%s) + limit))
while open=$(count_connections); [ "$open" != 0 ]; do
	[ "$(date +%s)" -lt $end ] || { echo "note $open connections were still open after $limit s" && break; }
	sleep 0.2 2>/dev/null || sleep 1
done
