# shellcheck shell=sh disable=SC2015,SC2034,SC2086,SC2154,SC3013,SC3043
# Tells the files that declared commands have written in the selected directory from those of the application.
#
# A stamp is the line "DATE TIME ZONE ./PATH". The record "commands" has those that a command left, so a file counts as
# the application's from its next change. So does a file that the application had written before the command.
#
# Processes also start outside any command, as after a crash. So the record "output" describes the files of the first
# start, in lines "CHECKSUM  ./PATH". Those of up to 512 bytes that the previous version's first start wrote differently
# also have a line "SIZE ./PATH".
#
# Needs: BASICS, CACHES, $root, $svc, $directory, $record
# Provides: print_application_stamps, record_command_files, record_rewritten_output, print_command_files,
#   record_start_output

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
# Prints the stamps $1 of the paths that the stamps $2 lack.
print_other_stamps() { printf "%s\n" "$1" "$2" "$2" | LC_ALL=C sort -k 4 | LC_ALL=C uniq -u -f 3; }
# Precedes a command.
print_application_stamps() {
	local stamps
	stamps=$(print_stamps) || return 1
	[ -z "$stamps" ] || [ ! -s "$record.output" ] || stamps=$(print_other_stamps "$stamps" "$(print_start_output)")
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
		print_other_stamps "$stamps" "$1" >"$record.commands"
	) 2>/dev/null || :
}
# Follows a check or a start instead. An upload that coincides with one must stay the application's.
record_rewritten_output() {
	local stamps
	stamps=$(print_application_stamps) && [ "$stamps" != "$1" ] || return 0
	record_command_files "$1$nl$(print_other_stamps "$stamps" "$(print_known_paths | sed 's/^/- - - /')")"
}
# Prints "./PATH" for each file that the deployment or a command has made.
print_known_paths() {
	print_output_paths
	sed -n 's,^=,./,p' "$record.files"
	cut -d " " -f 4- "$record.commands"
} 2>/dev/null
print_command_files() {
	[ -s "$record.commands" ] || [ -s "$record.output" ] || return 0
	{
		[ ! -s "$record.commands" ] || { print_stamps; cat "$record.commands"; } | select_lines -d
		print_start_output
	} | cut -d / -f 2-
}

# Follows the first start, which began at the time of the file $1. $2 is the previous version's record.
record_start_output() (
	cd "$directory" || exit 0
	read_caches "$root/current"
	build_cache_test
	output=$(timeout 20 find . ! -path . $cache_test -prune -o -type f -newer "$1" -size -131072 -print)
	output=$(for path in $output; do is_disposable "${path#./}" || say "$path"; done)
	[ -z "$output" ] || output=$(say "$output" | tr "\n" "\0" | timeout 20 xargs -0 sha256sum)
	if [ "$output" ] && [ -s "$2" ]; then
		varying=$({ print_difference "$output" "$(cat "$2")" && cat "$2"; } | print_summed_paths | select_lines -d)
		[ -z "$varying" ] || output=$(say "$output" && in_chunks print_small_sizes "$varying")
	fi
	umask 077
	[ -z "$output" ] && [ ! -f "$record.output" ] || say "$output" >"$record.output"
) 2>/dev/null
# Prints "- - - ./PATH" for each file of the first start that has gained no data.
print_start_output() (
	IFS=$nl
	set -f
	[ -s "$record.output" ] && cd "$directory" || exit 0
	{
		{ in_chunks print_present_sums "$(print_output_paths)"; cat "$record.output"; } |
			select_lines -d | print_summed_paths
		print_renewed_output
	} | sed 's/^/- - - /'
) 2>/dev/null
print_summed_paths() { sed -n 's,^[0-9a-f]*  \./,./,p'; }
print_output_paths() { print_summed_paths <"$record.output"; }
print_small_sizes() { find "$@" -prune -size -2 -exec stat -c "%s %n" {} + || :; }
print_present_sums() { timeout 20 find "$@" -prune -type f -size -131072 -exec sha256sum {} + || :; }
print_times() { stat -c "%Y %s %n" "$@" || :; }
# A process ID or a time differs after each start, whereas a counter begins alike. This is limited to small files that
# have not grown, and to the first two minutes of a process that the receiver has not watched. In a crash loop, the
# previous process may be the writer.
print_renewed_output() {
	local small unit units
	small=$(sed -n 's,^[0-9]* \./,./,p' "$record.output")
	read_line "$root/current/commands/$svc/processes"
	units=$(IFS=" " && for unit in $first_line; do case $unit in *.service) say "$unit" ;; esac done)
	[ "$small" ] && [ "$units" ] || return 0
	{
		say "now $(date +%s) $(cat /proc/uptime)"
		stat -c "watched %Y" "$record.watched"
		timeout 10 systemctl show --property NRestarts,ExecMainStartTimestampMonotonic $units
		say ""
		cat "$record.output"
		in_chunks print_times "$small"
	} | LC_ALL=C awk -F "[ =]" '
		{ path = substr($0, index($0, "./")) }
		$1 == "now" { boot = $2 - $3 }
		$1 == "watched" { watched = $2 }
		$1 == "NRestarts" { restarts = $2 }
		$1 == "ExecMainStartTimestampMonotonic" && $2 > 0 { start = boot + $2 / 1e6 }
		!NF && start > watched - 1 { earliest[++count] = start - (restarts ? 120 : 2); latest[count] = start + 120 }
		!NF { start = 0 }
		/^[0-9]+ [.]/ { size[path] = $1 + 0 }
		/^[0-9]+ [0-9]+ [.]/ && $2 <= size[path] {
			for (i = 1; i <= count; i++) if ($1 >= earliest[i] && $1 <= latest[i]) { print path; break }
		}'
}
