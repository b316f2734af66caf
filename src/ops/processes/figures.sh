# shellcheck shell=sh disable=SC2154
# Follows processes.sh. Prints the machine's time, and then a second paragraph for each unit, with its figures.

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
echo "figures $(date +%s)"
properties=Id,MemoryCurrent,CPUUsageNSec,NextElapseUSecRealtime
set --
for file in "$prefix"*; do
	unit=${file##*/}
	if grep -qs '^Environment=GRID_CONTAINER=' "$file"; then
		systemctl show --property $properties "$unit" && print_container "${unit%.service}" 2>/dev/null
		echo
	else
		set -- "$@" "$unit"
	fi
done
[ $# = 0 ] || systemctl show --property $properties "$@"
