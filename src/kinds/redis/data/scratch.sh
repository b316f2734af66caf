# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# Loads a dump into a scratch server. It runs the live server's program as the same user, and has only a Unix socket.

# Sets $unit, $uid, $gid and $directory.
locate_server() {
	[ "$(id -u)" = 0 ] || fail "only root can use the server's files: set \`become = \"sudo\"\` for this machine"
	pid=$(field process_id)
	unit=$(sed -n 's,.*/\([^/]*\.service\)$,\1,p' "/proc/$pid/cgroup" 2>/dev/null | head -n 1)
	[ "$unit" ] && [ "$(systemctl show --value --property MainPID "$unit")" = "$pid" ] &&
		grep -Eq 'redis|valkey' "/proc/$pid/comm" || fail "the server at $host:$port is no systemd service of this machine"
	uid=$(awk '$1 == "Uid:" { print $2 }' "/proc/$pid/status")
	gid=$(awk '$1 == "Gid:" { print $2 }' "/proc/$pid/status")
	directory=$(setting dir) && cd / || exit
}
# The server's user could redirect root's access to its directory.
as_server() { setpriv --reuid "$uid" --regid "$gid" --clear-groups "$@"; }
save_input() { as_server dd "of=$scratch/$1" bs=64k status=none; }

# Creates $scratch, which is deleted at the end unless $scratch is cleared.
open_scratch() {
	scratch=$directory/$1 scratch_pid=""
	trap close_scratch EXIT
	trap 'exit 143' HUP INT PIPE TERM
	as_server rm -rf "$scratch" && as_server mkdir -m 700 "$scratch" || exit
}
close_scratch() {
	[ -z "$scratch_pid" ] || { kill -KILL "$scratch_pid" && wait "$scratch_pid"; } 2>/dev/null
	[ -z "$scratch" ] || as_server rm -rf "$scratch"
	[ -z "$ca" ] || rm -f "${ca_file-}"
}
# Runs a function against the scratch server.
in_scratch() (
	unset REDISCLI_AUTH
	client=$(quote "$program" -e --raw -s "$scratch/socket")
	"$@"
)
# Starts the server on $scratch/dump.rdb. Sets $cause if the server refuses that file.
start_scratch() {
	database_count=$(setting databases) && log_name=$(setting appendfilename) || exit
	set -- --dir "$scratch" --port 0 --unixsocket socket --logfile messages --save "" --appendfsync always \
		--databases "$database_count" --appendfilename "$log_name" --appenddirname log
	for module in $(ask MODULE LIST | grep '^/.*\.so$'); do set -- "$@" --loadmodule "$module"; done
	setpriv --reuid "$uid" --regid "$gid" --clear-groups --pdeathsig KILL "$(field executable)" "$@" \
		</dev/null >/dev/null 8>&- &
	scratch_pid=$!
	# If the memory runs out, the kernel must choose this process.
	{ echo 1000 >"/proc/$scratch_pid/oom_score_adj"; } 2>/dev/null
	until [ "$(in_scratch redis PING 2>&1)" = PONG ]; do
		kill -0 "$scratch_pid" 2>/dev/null && sleep 0.05 && continue
		wait "$scratch_pid"
		cause="exit status $?" scratch_pid=""
		logged=$(as_server sed -n '/WARNING/d; s/^[0-9]*:M [^#]*# //p' "$scratch/messages" | grep -v 'Server initialized')
		cause=$(printf '%s\n' "${logged:-$cause}" | head -n 1)
		return 1
	done
}

read_description() {
	read -r header bytes last_database
	echo "$header $bytes $last_database" | grep -Eqx '[A-Z]+[0-9]+ [1-9][0-9]{0,15} [0-9]{1,9}' ||
		fail "the dump's description is invalid"
}
# A full disk would make the live server refuse writes. The dump and its log each take at most about the size in memory.
require_room() {
	[ -z "$is_forced" ] || return 0
	needed=$((bytes / 1048576 + 16))
	free=$(awk '$1 == "MemAvailable:" || $1 == "SwapFree:" { sum += $2 } END { print int(sum / 1024) }' /proc/meminfo)
	[ "$free" -ge $needed ] || fail "a second copy of the keys needs $needed MiB of memory, but $free MiB are available"
	require_disk $((needed * 2))
}
require_disk() {
	free=$(df -Pk "$directory" | awk 'NR == 2 { print int($4 / 1024) }')
	[ "$free" -ge "$1" ] || fail "a second copy of the keys needs $1 MiB, but $directory has $free MiB free"
}
# The server verifies the dump's checksum.
load_input() {
	open_scratch "$1"
	save_input dump.rdb || exit
	start_scratch || fail "a scratch server failed to load the dump: $cause"
}

on_rehearse() {
	read_description && connect && locate_server && require_room
	load_input grid-rehearsal
	echo rehearsed
}
