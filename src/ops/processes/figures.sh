# shellcheck shell=sh disable=SC2154
# Follows processes.sh, whose arguments are the units. Prints the figures of each unit.

# A container's processes are not in the control group of its unit. These lines replace those of the unit.
print_container() {
	printf '%s\n' MemoryCurrent= CPUUsageNSec=
	[ -d "/run/grid-containers/$1" ] && read -r engine <"$root/engine" || return 0
	# shellcheck disable=SC2086 # words
	pid=$(timeout 10 $engine inspect --format '{{.State.Pid}}' "$1") || return 0
	group=$(sed -n 's|^0::/||p' "/proc/$pid/cgroup")
	case $group in *"$1.service"* | "") return 0 ;; esac
	sed 's/^/MemoryCurrent=/' "/sys/fs/cgroup/$group/memory.current"
	sed -n 's/^usage_usec \(.*\)/CPUUsageNSec=\1000/p' "/sys/fs/cgroup/$group/cpu.stat"
}
systemctl show --property Id,MemoryCurrent,CPUUsageNSec,NextElapseUSecRealtime "$@" || exit
grep -ls '^Environment=GRID_CONTAINER=' "$prefix"* | while read -r file; do
	unit=${file##*/}
	printf '\nId=%s\n' "$unit"
	# A container may end meanwhile, and a machine with cgroup v1 lacks these files.
	print_container "${unit%.service}" 2>/dev/null </dev/null || :
done
