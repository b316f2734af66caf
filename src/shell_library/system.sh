# shellcheck shell=sh disable=SC2015,SC2034,SC2154,SC3043
# Identifies the machine's operating system, and the builds that its upgrade has outdated.
#
# Needs: BASICS, $svc, a newline as IFS and `set -f`; $directory and $record from SERVICE_DIRECTORY
# Provides: $needrestart_file, print_system, builds_on_system, is_built_for_other_system

needrestart_file=/etc/needrestart/conf.d/grid.conf

# Runs in a subshell.
print_system() {
	# shellcheck source=/dev/null
	[ ! -r /etc/os-release ] || . /etc/os-release
	system=${ID-linux}${VERSION_ID-${VERSION_CODENAME-}}
	case $system in *[!a-z0-9.]*) say "$system" | tr -cd "a-z0-9." ;; *) printf %s "$system" ;; esac
}
# Whether `build` of $svc runs on the machine's own system. $1 is the release directory.
builds_on_system() { [ -f "$1/commands/$svc/build" ] && [ ! -f "$1/services/$svc/.container" ]; }
# Whether the selected directory has a virtual environment whose interpreter is gone, or has another version by now.
has_stale_virtualenv() {
	local path program
	list_directory "$directory"
	for path in $entries; do
		[ -f "$path/pyvenv.cfg" ] && [ -L "$path/bin/python" ] && is_directory "$path" || continue
		[ -e "$path/bin/python" ] || return 0
		program=$(readlink -f "$path/bin/python")
		case ${program##*/} in python[0-9].[0-9]*) [ -d "$path/lib/${program##*/}" ] || return 0 ;; esac
	done
	return 1
}
# Whether the selected directory was built for another system than $1. Up to 30c51789, that was not recorded.
is_built_for_other_system() {
	read_line "$record.system"
	if [ "$first_line" ]; then [ "$first_line" != "$1" ]; else has_stale_virtualenv; fi
}
