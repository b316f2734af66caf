# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2086,SC2154,SC3013,SC3043
# Warns of the files that a service has written in its directory, outside `persist` and `caches`.
#
# Needs: BASICS, CACHES, SERVICE_DIRECTORY, $root
# Provides: is_disposable, is_incidental, is_placeholder, print_entries, summarize_unsaved, print_stray_data,
#   print_unsaved_warning

# Whether the file $1 needs no entry in `persist`: a log, bytecode, or the journal of a database.
is_disposable() {
	case /$1 in
	/ | *.log | *.log[.-]* | */log/* | */logs/* | */nohup.out | *.pyo | *.class | *.elc | /tmp/* | */.next/cache/*) ;;
	*-wal | *-shm | *-journal) [ -f "$directory/${1%-*}" ] ;;
	*) return 1 ;;
	esac
}
# Whether the file $1 stops neither a deploy nor a backup, unless it is a database.
is_incidental() { case /$1 in */.*/*) ;; *) is_disposable "$1" ;; esac }
# Whether the file $1 may exist only so that its directory does.
is_placeholder() {
	case /$1 in */.git* | */.keep | */.htaccess | */README* | */delete.me | */empty) ;; *) return 1 ;; esac
}
# Prints the paths of the selected directory that belong to the deployment, other than placeholders.
print_deployed_paths() {
	local path delivered paths
	delivered=$(cut -b69- "$1/sums")
	paths=$(
		for path in $delivered; do case $path in "services/$svc/"*) say "${path#services/"$svc"/}" ;; esac done
		cut -b2- "$record.files"
	)
	for path in $paths; do is_placeholder "$path" || say "$path"; done
}
# Prints the paths that an entry of `persist` must not contain: code, templates, and the paths that other keys name.
print_fixed_paths() {
	local path caches
	for path in $deployed; do
		case ${path##*.} in
		png | jpg | jpeg | gif | svg | webp | ico | pdf | txt | html | json | csv | db | sqlite*) ;;
		*) say "$path" ;;
		esac
	done
	for path in ${request_templates-}; do say "${path#services/"$svc"/}"; done
	read_caches "$1"
	for path in $caches; do case $path in /*) path=${path#/} && say "${path%/}/" ;; esac done
	cut -sf3 "$1/commands/$svc/persist"
	cut -sf2 "$1/commands/$svc/dependencies.key"
}
has_path_below() { case $nl$1 in *"$nl$2"*) ;; *) return 1 ;; esac }
# Sets $entry to the top directory of the path $1 in which nothing is deployed, or else to its own directory, or to $1.
select_entry() {
	local rest="$1"
	entry=""
	while [ "${rest#*/}" != "$rest" ]; do
		entry=$entry${rest%%/*}/ rest=${rest#*/}
		has_path_below "$deployed" "$entry" || has_path_below "$fixed" "$entry" || return 0
	done
	[ "$entry" ] && ! has_path_below "$fixed" "$entry" || entry=$1
}
# Prints up to $2 entries of `persist` that would keep the paths $3 with release directory $1. None lies in another.
print_entries() {
	local deployed fixed path entry other found="" count=0
	deployed=$(print_deployed_paths "$1")
	fixed=$(print_fixed_paths "$1")
	for path in $3; do
		for entry in $found; do case $path in "${entry%/}"/*) continue 2 ;; esac done
		select_entry "$path"
		case $entry in *[*?\\[:cntrl:]]* | bindings/* | grants.*) continue ;; esac
		found=$(for other in $found; do case $other in "${entry%/}"/*) ;; *) say "$other" ;; esac done)$nl$entry
		[ $((count += 1)) -lt "$2" ] || break
	done
	for entry in $found; do say "$entry"; done
}
# Prints the first entries for the files in the input, as the items of an array.
summarize_unsaved() {
	local path paths
	paths=$(while IFS= read -r path; do is_disposable "$path" || say "$path"; done)
	[ -z "$paths" ] || print_toml_items "$(print_entries "$root/current" 5 "$paths")"
}
# Prints the files of the selected directory that are newer than its deployment, and are not delivered.
print_unsaved_files() {
	local path cache_test caches since="$record.time" list="$root/current/commands/$svc/persist"
	[ ! "$record.started" -nt "$since" ] || since=$record.started
	read_caches "$root/current"
	# shellcheck disable=SC2013 # IFS is a newline
	[ ! -f "$list" ] || for path in $(cut -sf3 "$list"); do caches=$caches$nl/$path; done
	build_cache_test
	cd "$directory" && timeout 20 find . ! -path . $cache_test -prune -o -type f -newer "$since" -print |
		awk -v home="./services/$svc" 'FILENAME != "-" { delivered[substr($0, 67)]; next }
			/^\.\// && !((home substr($0, 2)) in delivered) { print substr($0, 3) }' "$root/current/sums" -
}
# Prints the paths of the selected directory that lead to files in data/, although the release directories "$@" do not
# persist them. The link stays after the push that added an entry has failed.
# A rebuild leaves such links too.
print_stray_data() {
	local entry path kept persistent
	list_directory "$root/data/$svc"
	[ "$entries" ] || return 0
	persistent=""
	for kept; do
		[ ! -f "$kept/commands/$svc/persist" ] || while IFS=$tab read -r _ _ path; do
			persistent=$persistent$path$nl
		done <"$kept/commands/$svc/persist"
	done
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
	unsaved=$(print_stray_data "$root/current"; print_unsaved_files)
	[ "$unsaved" ] && unsaved=$(say "$unsaved" | summarize_unsaved)
	[ -z "$unsaved" ] ||
		say "backups omit the files that $svc has written in $unsaved, and a new version would lack them;${tab}add each to \`persist\` or \`caches\`"
)
