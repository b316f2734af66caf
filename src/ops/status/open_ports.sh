# shellcheck shell=sh
# Prints "open PORT OWNER" for each TCP listener that other machines can reach, and then "end".
# OWNER is a control group, or the directory of a container. Both have the name of the unit.
export LC_ALL=C
# An address is in hexadecimal, with the bytes of each word reversed.
loopback='^(......7F|0+FFFF0000......7F|0+1000000):'

# Prints "PORT PROCESS_DIRECTORY", with the port in hexadecimal.
list_listeners() {
	{
		cat /proc/net/tcp /proc/net/tcp6
		find /proc/[0-9]*/fd -lname 'socket:*' -printf '%l %h\n'
	} 2>/dev/null | awk -v loopback="$loopback" '
		$4 == "0A" && $2 !~ loopback { ports["socket:[" $10 "]"] = substr($2, length($2) - 3) }
		$1 in ports { sub("/fd$", "", $2); print ports[$1], $2 }'
}

list_listeners | sort -u | while read -r port process; do
	port=$((0x$port))
	if grep -qsx "close $port" /etc/grid-firewall/*.rules; then continue; fi
	{
		grep -s '^0::' "$process/cgroup"
		# A container is outside its unit's group, but mounts a directory with the unit's name.
		cut -d' ' -f4 "$process/mountinfo" 2>/dev/null | grep -o '/grid-containers/[^/]*' | sed 's/$/.service/'
	} | sed "s/^/open $port /"
done | sort -u
echo end
