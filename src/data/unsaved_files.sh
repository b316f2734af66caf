# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2086,SC2154,SC3043
# Reports the files that $service has written outside `persist` and `caches`.
# Those that would stop a deploy are problems.

# Prints the paths of the selected directory for which the receiver would refuse a new version.
print_data_at_risk() {
	local path written caches
	read_caches "$root/current"
	for path in $(print_stray_data "$root/current"); do is_within_cache "$path" || say "$path"; done
	written=$(print_unsaved_files)
	[ "$written" ] || return 0
	print_difference "$(for path in $written; do is_incidental "$path" || say "$path"; done)" "$(print_command_files)"
	# The changes of a database may be in its write-ahead log alone.
	written=$(say "$written" | sed 's/-wal$//' | sort -u)
	for path in $(in_chunks print_paged_files "$written"); do
		! is_sqlite "$directory/$path" || say "$path"
	done
}
print_directory_problem() (
	IFS=$nl svc=$service releases=$root/releases
	set -f
	exec 2>/dev/null
	locate_directory "$root/current" && [ -f "$record.time" ] && [ ! -f "$directory/.container" ] || exit 0
	paths=$(print_data_at_risk)
	[ "$paths" ] || exit 0
	entries=$(print_entries "$root/current" 5 "$paths")
	entries=$(print_toml_items "${entries:-${paths%%"$nl"*}}")
	say "grid-problem: the backup omits the files that $svc has written in $entries; add each to \`persist\` or \`caches\`"
)
review_directory() {
	local problem
	problem=$(print_directory_problem)
	if [ "$problem" ]; then say "$problem"; else print_unsaved_warning "$service" | sed 's/^/grid-note: warning: /'; fi >&2
}
# The review of containers fails for a database that a restart would delete.
review_containers() {
	local messages status=0 risk="a restart would delete the SQLite data"
	messages=$(on_containers review 2>&1) || status=$?
	say "$messages" | sed "/$risk/{ s/^.*$risk/grid-problem: the backup omits the SQLite data/; s/$tab/ /g; }" >&2
	case $messages in *"$risk"*) ;; *) return $status ;; esac
}
