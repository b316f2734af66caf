# shellcheck shell=sh disable=SC2015,SC2034,SC2086,SC2154,SC3013,SC3043
# Tells the files that the operator's commands have written in the selected directory from those of the application.
#
# A stamp is the line "DATE TIME ZONE ./PATH". The record "commands" has those that a command left, so a file counts as
# the application's from its next change. So does a file that the application had written before the command.
#
# Needs: BASICS, CACHES, $root, $svc, $directory, $record
# Provides: print_application_stamps, record_command_files, print_command_files

# Prints the stamps of the files that are newer than the deployment and its first start. Fails if it misses any.
print_stamps() (
	IFS=$nl
	set -f
	since=$record.time
	[ ! "$record.started" -nt "$since" ] || since=$record.started
	[ -f "$since" ] && cd "$directory" || exit
	read_caches "$root/current"
	build_cache_test
	TZ=UTC timeout 20 find . ! -path . $cache_test -prune -o -type f -newer "$since" -exec stat -c "%y %n" {} +
	# A file may vanish meanwhile.
	[ $? -le 1 ]
) 2>/dev/null
# Precedes a command.
print_application_stamps() {
	local stamps
	stamps=$(print_stamps) || return 1
	[ "$stamps" ] || return 0
	if [ -s "$record.commands" ]; then
		print_difference "$stamps" "$(cat "$record.commands" 2>/dev/null)"
	else
		say "$stamps"
	fi
}
# Follows the command. $1 is the output of print_application_stamps.
record_command_files() {
	local stamps
	stamps=$(print_stamps) && [ "$stamps" ] || return 0
	[ "$stamps" != "$1" ] || [ -s "$record.commands" ] || return 0
	(
		umask 077
		printf "%s\n" "$stamps" "$1" "$1" | LC_ALL=C sort -k 4 | LC_ALL=C uniq -u -f 3 >"$record.commands"
	) 2>/dev/null || :
}
print_command_files() {
	[ ! -s "$record.commands" ] || { print_stamps; cat "$record.commands"; } | select_lines -d | cut -d / -f 2-
}
