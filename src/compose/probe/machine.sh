# shellcheck shell=sh disable=SC2015,SC2034,SC2086,SC2154,SC3043
# Finds the faults of the machine itself, as the lines `warning TEXT` and `unhealthy SERVICE TEXT`.
# It needs $root, $releases, a newline as IFS and `set -f`.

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
