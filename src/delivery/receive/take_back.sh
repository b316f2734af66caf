# A new `persist` entry takes back the files that deploys have set aside from its path.
#
# set-aside/ also has replaced data, secrets and databases. So only the files in the record $origins/SERVICE.RUN return,
# and they leave that record when they do. Its lines are "DIRECTORY/./PATH", where DIRECTORY is "." or a container's.

origins=$root/set-aside/.written

# Records those of the files $1 that the application itself has created in the selected directory. $2 has the checksums.
record_origins() {
	local path own excluded unsaved
	excluded=$(
		cut -b2- "$record.files"
		cut -b$((79 + ${#svc}))- <<-END
			$(grep -F " ./services/$svc/" "${2:-/dev/null}" "$root/current/sums" -h)
		END
		for path in $(in_chunks print_paged_files "$1"); do ! is_sqlite "$directory/$path" || say "$path"; done
	)
	own=$({ say "$1" | LC_ALL=C sort -u && say "$excluded$nl$excluded"; } | select_lines -u)
	for path in $own; do
		case $path in *-wal | *-shm | *-journal) ;; *) say "././$path" ;; esac
	done >>"$origins/$svc.$run_name"
	! is_live "$directory" && [ -d "$root/current/services/$svc" ] || return 0
	unsaved=$(print_outside_persist "$own" | summarize_unsaved)
	[ -z "$unsaved" ] || say "warning $svc the new version lacks the files in $unsaved, which are in $aside; add each to \`persist\`, which takes them back, or to \`caches\`" \
		>>"$root/set-aside/.unreported"
}
print_outside_persist() {
	local file entry persistent
	persistent=$(each_persistent "$root/current" print_persistent)
	for file in $1; do
		for entry in $persistent; do case $file/ in "$entry"/*) continue 2 ;; esac done
		say "$file"
	done
}

take_back_files() {
	[ ! -d "$root/set-aside/$svc" ] || is_paused || each_persistent "$releases/$new" take_back_path || :
}
take_back_path() {
	local run
	! was_persistent || return 0
	list_directory "$root/set-aside/$svc"
	# Of two files with one name, the later one returns.
	reverse "$entries"
	for run in $reversed; do
		announce tidy - 300
		[ -f "$origins/$svc.${run##*/}" ] && take_back_run "$origins/$svc.${run##*/}" || suggest_copy
	done
	return 0
}
suggest_copy() {
	local source
	entries=$run
	! has_image "$new" "$new" || list_directory "$run"
	for source in $entries; do
		source=$source/$path
		exists "$source" && ! is_sqlite "$source" || continue
		[ "$kind" = file ] && set -- "" || set -- /.
		warn "$svc" "earlier files of $path are set aside; if they are the application's own, run \`cp -an $(quote_word "$source$1") $(quote_word "$stored$1")\`"
	done
}
quote_word() { say "'$(say "$1" | sed "s/'/'\\\\''/g")'"; }
# Passes the lines of the record $1 below $path to `return_files`, a directory at a time.
take_back_run() {
	local line data parent="" count=0 listed="$1"
	[ "$kind" = file ] || locate_own_data || return 1
	set --
	true >"$scratch/origins" && true >"$scratch/returned" || return 1
	for line in $(LC_ALL=C sort -u "$listed") ""; do
		[ $# = 0 ] || { [ "${line%/*}" = "$parent" ] && [ $# -lt 200 ]; } || { return_files "$@" && set --; } || return 1
		case ${line#*/./}/ in
		"$path"/*) parent=${line%/*} && set -- "$@" "$run/$line" ;;
		*) say "$line" >>"$scratch/origins" ;;
		esac
	done
	[ "$parent" ] || return 0
	mv -T "$scratch/origins" "$listed"
	count=$(wc -l <"$scratch/returned")
	[ "$count" -eq 0 ] || note "$path of $svc took back $((count)) of its files from $run"
}
# Neither ln nor cp replaces a name here, or follows a link that the service's user has put in its place.
return_files() (
	heartbeat tidy
	if [ "$kind" = file ]; then
		exists "$stored" || ! is_file "$1" || { cp -pPn -- "$1" "$stored" && echo >>"$scratch/returned"; }
		exit
	fi
	file=${1#"$run"/} && enter "$data" "${file#*/./"$path"/}" create || exit
	for file; do
		shift
		exists "./${file##*/}" || ! is_file "$file" || set -- "$@" "$file"
	done
	[ $# != 0 ] || exit 0
	[ "$data_owner" = - ] || chown -h -- "$data_owner" "$@"
	{ ln -- "$@" . || cp -pPn -- "$@" .; } && printf "%s\n" "$@" >>"$scratch/returned"
)
