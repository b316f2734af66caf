# shellcheck shell=sh disable=SC2015
# Finds the listeners on a TCP port.
#
# Needs: PRELUDE
# Provides: listening_sockets, require_port
listening_sockets() {
	awk -v port="$1" '$4 == "0A" && substr($2, length($2) - 4) == sprintf(":%04X", port) { print $10 }' \
		/proc/net/tcp /proc/net/tcp6 2>/dev/null
}
# Fails if port $1 belongs to a process whose control group does not match the pattern $2. $3 is a hint.
require_port() {
	for inode in $(listening_sockets "$1"); do
		# A listener's children hold its socket too, and may end at any moment.
		# shellcheck disable=SC2044 # the paths have only numbers
		for descriptor in $(find /proc/[0-9]*/fd -lname "socket:\[$inode\]" 2>/dev/null); do
			process=${descriptor%/fd/*}
			if grep -qs "$2" "$process/cgroup"; then continue 2; fi
			# A container is outside its unit's group, but mounts a directory with the unit's name.
			if grep -so '/grid-containers/[^ ]*' "$process/mountinfo" | grep -q "$2"; then continue 2; fi
			read -r program 2>/dev/null <"$process/comm" || continue
			holder="$program (process ${process#/proc/})"
		done
		[ -z "${holder-}" ] || fail "port $1 is in use by $holder${3-}"
	done
}
