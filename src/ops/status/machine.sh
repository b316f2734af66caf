# shellcheck shell=sh disable=SC2015,SC2034,SC2086,SC2154,SC3043
# Reads the health of the machine itself, and changes nothing. The lines are:
#
#   warning TEXT              a condition that may lead to a failure
#   unhealthy SERVICE TEXT    a service that would not work after its next start
set -uf
IFS=$nl
PATH=${PATH:-/usr/bin:/bin}:/usr/local/sbin:/usr/sbin:/sbin
export LC_ALL=C
releases=$root/releases

# Prints a line of `df` with the option $1 for each file system that has releases, data, images or logs.
print_file_systems() {
	local option="$1" path
	set --
	for path in / "$root" "$root/data/" /var/log /var/tmp /var/lib/postgresql /var/lib/mysql /var/lib/redis \
		/var/lib/containers /var/lib/docker; do
		[ ! -d "$path" ] || set -- "$@" "$path"
	done
	timeout 10 df -P "$option" "$@" 2>/dev/null | awk 'NR > 1 && $2 > 0 && !seen[$6]++'
}
# On a large disk, a small share is still plenty.
report_disks() {
	print_file_systems -k | awk '$4 * 10 < $2 && $4 < 5 * 1024 * 1024 {
		printf "warning %s has only %d of %d MiB free;\t`du -xh -d 3 %s | sort -h | tail` shows the largest directories\n",
			$6, $4 / 1024, $2 / 1024, $6
	}'
	print_file_systems -i | awk '$4 * 10 < $2 && $4 < 100000 {
		printf "warning %s has only %d of %d inodes free;\t`du -x --inodes -d 3 %s | sort -n | tail` shows their users\n",
			$6, $4, $2, $6
	}'
}
# --dmesg would leave out earlier boots.
report_oom_kills() {
	installed journalctl || return 0
	timeout 20 journalctl --quiet --output cat --since -24h --identifier kernel 2>/dev/null |
		sed -n 's/.*ut of memory.*: Killed process [0-9]* (\([^)]*\)).*/\1/p' | awk '
		!seen[$0]++ && ++distinct <= 5 { names = names (distinct > 1 ? ", " : "") $0 }
		END {
			if (NR) print "warning the kernel killed " names " for lack of memory in the last 24 hours;\tadd swap or" \
				" memory; `journalctl -t kernel --since -24h -g \"Killed process\"` lists the kills"
		}'
}

report_builds() {
	local path system
	system=$(print_system)
	list_directory "$root/current/commands"
	for path in $entries; do
		svc=${path##*/}
		locate_directory "$root/current" || continue
		read_line "$record.dependencies"
		if [ -f "$path/dependencies.key" ] && [ "$first_line" ] && [ "${first_line%%[-_]*}" != "$system" ]; then
			echo "unhealthy $svc its dependencies were built for ${first_line%%[-_]*}, but the machine runs $system"
		elif ! builds_on_system "$root/current"; then
			continue
		elif is_built_for_other_system "$system"; then
			echo "unhealthy $svc it was built for ${first_line:-another Python}, but the machine runs $system"
		elif [ -f "$record.built" ] && [ ! -s "$record.built" ]; then
			echo "unhealthy $svc its last build did not finish"
		fi
	done
}
report_needrestart() {
	[ -f /etc/needrestart/needrestart.conf ] && [ ! -f "$needrestart_file" ] || return 0
	list_directory "$root/current/commands"
	for path in $entries; do
		[ -f "$path/stop" ] || [ -f "$path/balancer" ] || continue
		echo "warning needrestart may restart jobs, containers and the balancer;$tab\`grid push $node --keep-versions\` exempts them"
		return
	done
}

report_disks
report_oom_kills
report_builds
report_needrestart
echo end
