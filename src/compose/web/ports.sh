# shellcheck shell=sh disable=SC2015
listening_sockets() {
	cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk -v port="$(printf :%04X "$1")" '$4 == "0A" && substr($2, length($2) - 4) == port { print $10 }'
}
require_listener() { [ "$(listening_sockets "$1")" ] || fail "nothing listens on port $1; the web process must use \$PORT"; }
# Fails if port $1 belongs to a process whose control group does not match the pattern $2. $3 is a hint.
require_port() {
	for inode in $(listening_sockets "$1"); do
		# A listener's children hold its socket too, and may end at any moment.
		for pid in $(find /proc/[0-9]*/fd -lname "socket:\[$inode\]" 2>/dev/null | cut -d/ -f3); do
			group=$(cat "/proc/$pid/cgroup" 2>/dev/null) && program=$(cat "/proc/$pid/comm" 2>/dev/null) || continue
			# A container is outside its unit's group, but mounts a directory with the unit's name.
			group="$group $(grep -o '/grid-containers/[^ ]*' "/proc/$pid/mountinfo" 2>/dev/null)"
			if printf '%s\n' "$group" | grep -q "$2"; then continue 2; fi
			holder="$program (process $pid)"
		done
		[ -z "${holder-}" ] || fail "port $1 is in use by $holder${3-}"
	done
}
