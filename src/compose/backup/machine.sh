# shellcheck shell=sh disable=SC1091,SC2015,SC2034,SC2154
# The start of the backup job of the machine at $root. It reads the active release, and never takes the machine's lock.
# Its faults and its buffers are in memory, so that it works on a full disk.
set -uf
IFS=$nl
PATH=${PATH:-/usr/bin:/bin}:/usr/sbin:/sbin
own=$root/current/commands/grid-backup faults=/run/grid-backup/$unit
# Its time is the start of the last run without a failure, or else that of the timer's installation.
last_success=$root/setup/.grid-backup.saved
directory="" endpoint="" region="" schedule=""
. "${0%/*}/destination"

# Prints the first time of the schedule after the Unix time $1, or nothing.
print_next_time() {
	next=$(LC_ALL=C systemd-analyze calendar --base-time "@$1" -- "$schedule" |
		sed -n 's/^ *\(Next elapse\|(in UTC)\): //p' | tail -n 1)
	[ -z "$next" ] || [ "$next" = never ] || date -d "$next" +%s
}
# Runs the command "$@" with the private directory $work.
with_buffers() {
	work=$(mktemp -d "/dev/shm/$unit.XXXXXX") || exit
	trap 'rm -rf "$work"' EXIT
	trap 'exit 143' HUP INT TERM
	"$@"
}

# Every send, restore and move changes an entry of the root.
print_activity() { stat -c %y "$root/"; }
# Whether no send and no transfer of $service is running, or has run since $activity was read.
is_undisturbed() {
	read_boot_id
	[ "$(print_activity)" = "$activity" ] && ! is_locked &&
		[ ! -e "$root/.transfer.$service" ] && [ ! -e "$root/paused/$service" ]
}

# Cuts the input into files of $1 MiB, and calls function $2 with each file and its number, from 1.
# Up to $3 calls run while the next file is filled. The files are reused, since new pages cost more than the copy.
in_parts() (
	bytes=$(($1 << 20)) consumer=$2 limit=$3 number=0
	set --
	while part=$work/$consumer.$(((number += 1) % (limit + 1))); do
		summary=$(LC_ALL=C dd bs=64K count=$((bytes >> 16)) iflag=fullblock conv=notrunc of="$part" 2>&1) ||
			fail "$summary"
		summary=${summary##*"$nl"} && size=${summary%% *}
		[ "$size" != 0 ] || break
		[ "$size" = $bytes ] || truncate -s "$size" "$part" || exit
		[ $# -lt "$limit" ] || { wait "$1" && shift; } || exit
		"$consumer" "$part" "$number" &
		set -- "$@" $!
	done
	for call; do wait "$call" || exit; done
	[ "$number" -gt 1 ] || fail "the dump is empty"
)
