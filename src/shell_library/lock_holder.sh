# shellcheck shell=sh disable=SC2015,SC2034,SC2086,SC2154,SC3043
# Finds the holder of the machine's lock, without taking it.
#
# Needs: BASICS, $root, a newline as IFS and `set -f`
# Provides: read_start_time, read_boot_id, find_highest_lock; is_locked, after read_boot_id

# Sets $start_time to the start time of process $1; fails if the process is not alive.
read_start_time() {
	local IFS=" " status
	start_time=""
	[ -r "/proc/$1/stat" ] && read -r status <"/proc/$1/stat" || return 1
	set -- ${status##*) }
	start_time=${20-}
	[ "${1-Z}" != Z ]
}
read_boot_id() {
	read_line /proc/sys/kernel/random/boot_id
	boot_id=${first_line:--}
}
find_highest_lock() {
	local number
	highest_lock=0
	list_directory "$root/lock"
	for number in $entries; do
		number=${number##*/}
		case $number in *[!0-9]*) ;; *) [ "$number" -le "$highest_lock" ] || highest_lock=$number ;; esac
	done
}
# Whether a live process ($holder_pid, $holder) has the lock.
is_locked() {
	local started="" booted=""
	holder_pid="" holder=""
	find_highest_lock
	[ "$highest_lock" = 0 ] || IFS=" " read -r holder_pid started booted holder <"$root/lock/$highest_lock"
	[ "$holder_pid" ] && [ "$booted" = "$boot_id" ] && read_start_time "$holder_pid" && [ "$start_time" = "$started" ]
}
