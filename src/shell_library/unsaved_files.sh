# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2086,SC2154,SC3013,SC3043
# Warns of the files that a service has written in its directory, outside `persist` and `caches`.
#
# Needs: BASICS, CACHES, SERVICE_DIRECTORY, $root
# Provides: summarize_unsaved, print_stray_data, print_unsaved_warning

# Prints the entries of `persist` that would keep the files in the input. Logs and bytecode need none.
summarize_unsaved() {
	local path entry found="" count=0
	while IFS= read -r path && [ $count -lt 5 ]; do
		case /$path in
		/ | *.log | *.log[.-]* | */log/* | */logs/* | */nohup.out | *.pyo | *.class | *.elc | /tmp/* | */.next/cache/*) continue ;;
		*-wal | *-shm | *-journal) [ ! -f "$directory/${path%-*}" ] || continue ;;
		esac
		for entry in $found; do case $path in "${entry%/}"/*) continue 2 ;; esac done
		select_entry "$path"
		found=$found$entry$nl count=$((count + 1))
	done
	print_toml_items "$found"
}
# Sets $entry to the top directory of the file $1 that has no delivered files but placeholders, or else to the file.
select_entry() {
	local rest="$1"
	entry=""
	while [ "${rest#*/}" != "$rest" ]; do
		entry=$entry${rest%%/*}/ rest=${rest#*/}
		grep -F " ./services/$svc/$entry" "$root/current/sums" | grep -qvE '/(\.[^/]*|README[^/]*|delete\.me|empty)$' || return 0
	done
	entry=$1
}
# Prints the files of the selected directory that are newer than its deployment, and are not delivered.
print_unsaved_files() {
	local path cache_test caches since="$record.time"
	[ ! "$record.started" -nt "$since" ] || since=$record.started
	read_caches "$root/current"
	# shellcheck disable=SC2013 # IFS is a newline
	for path in $(cut -sf3 "$root/current/commands/$svc/persist"); do caches=$caches$nl/$path; done
	build_cache_test
	cd "$directory" && timeout 20 find . ! -path . $cache_test -prune -o -type f -newer "$since" -print |
		awk -v home="./services/$svc" 'FILENAME != "-" { delivered[substr($0, 67)]; next }
			/^\.\// && !((home substr($0, 2)) in delivered) { print substr($0, 3) }' "$root/current/sums" -
}
# Prints the paths of the selected directory that lead to files in data/, although the release directories "$@" do not
# persist them. The link stays after an entry is removed, or after the push that added it fails.
print_stray_data() {
	local entry path kept persistent
	list_directory "$root/data/$svc"
	[ "$entries" ] || return 0
	persistent=$(for kept; do cut -sf3 "$kept/commands/$svc/persist"; done)
	for entry in $entries; do
		case $nl$persistent$nl in *"$nl${entry##*/}$nl"*) continue ;; esac
		path=$(say "${entry##*/}" | sed 's,%2F,/,g; s,%25,%,g')
		for kept in $persistent; do
			case $path/ in "$kept"/*) continue 2 ;; esac
			case $kept in "$path"/*) continue 2 ;; esac
		done
		[ "$directory/$path" -ef "$entry" ] && [ "$(find -H "$entry" -type f | head -n 1)" ] || continue
		if [ -d "$entry" ]; then say "$path/"; else say "$path"; fi
	done
}
print_unsaved_warning() ( # SERVICE
	IFS=$nl svc=$1 releases=$root/releases
	set -f
	exec 2>/dev/null
	locate_directory "$root/current" && [ -f "$record.time" ] && [ ! -f "$directory/.container" ] || exit 0
	unsaved=$({ print_stray_data "$root/current"; print_unsaved_files; } | summarize_unsaved)
	[ -z "$unsaved" ] ||
		say "the next version of $svc starts without the files in $unsaved, and backups omit them;${tab}add each to \`persist\` or \`caches\`"
)
