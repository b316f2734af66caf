# shellcheck shell=sh
# Prints "listener PORT EXPOSURE OWNER" for each TCP listener, "marker NAME" for each port of the firewall, and "end".
# OWNER is a control group, or the directory of a container. Both have the name of the unit.
export LC_ALL=C
# An address is in hexadecimal, with the bytes of each word reversed.
loopback='^(......7F|0+FFFF0000......7F|0+1000000):'

# Prints "PORT open|loopback PROCESS_DIRECTORY", with the port in hexadecimal.
list_listeners() {
	{
		cat /proc/net/tcp /proc/net/tcp6
		find /proc/[0-9]*/fd -lname 'socket:*' -printf '%l %h\n'
	} 2>/dev/null | awk -v loopback="$loopback" '
		$4 == "0A" { ports["socket:[" $10 "]"] = substr($2, length($2) - 3) ($2 ~ loopback ? " loopback" : " open") }
		$1 in ports { sub("/fd$", "", $2); print ports[$1], $2 }'
}

list_listeners | sort -u | while read -r port exposure process; do
	port=$((0x$port))
	if [ "$exposure" = open ] && grep -qsx "close $port" /etc/grid-firewall/*.rules; then exposure=closed; fi
	{
		grep -s '^0::' "$process/cgroup"
		# A container is outside its unit's group, but mounts a directory with the unit's name.
		cut -d' ' -f4 "$process/mountinfo" 2>/dev/null | grep -o '/grid-containers/[^/]*' | sed 's/$/.service/'
	} | sed "s/^/listener $port $exposure /"
done | sort -u
for marker in "${GRID_RELEASE:-}"/commands/grid-firewall/port.*; do
	[ ! -e "$marker" ] || echo "marker ${marker##*/}"
done
echo end
