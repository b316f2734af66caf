# A new `persist` entry takes back the files that deploys have set aside from its path.
#
# set-aside/ also has replaced data, secrets and databases. So only the files in the record $origins/SERVICE.RUN return,
# and they leave that record when they do. Its lines are "DIRECTORY/./PATH", where DIRECTORY is "." or a container's.

origins=$root/set-aside/.written

# Records those of the files $1 that the application itself has created in the selected directory. $2 has the checksums.
record_origins() {
	local path own excluded
	excluded=$(
		cut -b2- "$record.files"
		cut -b$((79 + ${#svc}))- <<-END
			$(grep -F " ./services/$svc/" "${2:-/dev/null}" "$root/current/sums" -h)
		END
		for path in $(in_chunks print_paged_files "$1"); do ! is_sqlite "$directory/$path" || say "$path"; done
	)
	own=$(print_difference "$1" "$excluded")
	for path in $own; do is_journal "$directory/$path" || say "././$path"; done >>"$origins/$svc.$run_name"
}

take_back_files() {
	[ ! -d "$root/set-aside/$svc" ] || is_paused || each_persistent "$releases/$new" take_back_path || :
}
take_back_path() {
	local run left="$scratch/left"
	! was_persistent && true >"$left" || return 0
	list_directory "$root/set-aside/$svc"
	# Of two files with one name, the later one returns.
	reverse "$entries"
	for run in $reversed; do
		[ -f "$origins/$svc.${run##*/}" ] && take_back_run "$origins/$svc.${run##*/}" || suggest_copy
	done
	[ ! -s "$left" ] || report_left_files
	return 0
}
report_left_files() {
	local list="$root/set-aside/.left.$svc.${stored##*/}" names
	names=$(head -n 8 "$left") && names=$(name_files 8 $names)
	if [ "$(wc -l <"$left")" -gt 8 ] || [ ${#names} -gt 200 ]; then
		cp "$left" "$list" && names="the $(($(wc -l <"$left"))) files that $list names"
	fi
	warn "$svc" "$path takes back no existing name, SQLite database or deployed file, so these stay in $root/set-aside/$svc: $names"
}
suggest_copy() {
	local source
	entries=$run
	! has_image "$new" "$new" || list_directory "$run"
	for source in $entries; do
		source=$source/$path
		exists "$source" && ! is_sqlite "$source" || continue
		[ "$kind" = file ] && set -- "" || set -- /.
		warn "$svc" "earlier files of $path are set aside;${tab}if they are the application's own, run \`cp -an $(quote_word "$source$1") $(quote_word "$stored$1")\`"
	done
}
quote_word() { say "'$(say "$1" | sed "s/'/'\\\\''/g")'"; }
# Takes back the files of $run that its record $1 has below $path.
take_back_run() {
	local data source homes=. home listed="$1" files count=0 own
	[ "$kind" = file ] || locate_own_data || return 1
	if has_image "$new" "$new"; then
		list_directory "$run"
		homes=$(for home in . $entries; do say "${home##*/}"; done)
	fi
	for home in $homes; do
		source=$run/$home/$path
		# No link of the application may lead elsewhere.
		(enter "$run/$home" "$path" && { is_file "./$name" || is_directory "./$name"; }) || continue
		announce tidy - 300
		own=$(print_below "$home/./$path" "$(LC_ALL=C sort -u "$listed")")
		true >"$scratch/returned"
		if [ "$own" ]; then
			"return_$kind" || return 1
			print_difference "$(LC_ALL=C sort -u "$listed")" "$own" >"$scratch/origins" && mv -T "$scratch/origins" "$listed"
		fi
		count=$((count + $(wc -l <"$scratch/returned")))
		print_left_files >>"$left"
	done
	[ $count = 0 ] || note "$path of $svc took back $count of its files from $run"
}
print_below() {
	local line
	for line in $2; do case $line/ in "$1"/*) say "$line" ;; esac done
}
# Prints "./PATH" for each file below $1, or "." if that is a file itself.
print_tree() (
	[ -d "$1" ] || { say . && exit; }
	since=/dev/null/none live=/dev/null caches="" pinned=""
	cd "$1" && for line in $(print_files ""); do [ "$line" = "*" ] || say "./${line#?}"; done | LC_ALL=C sort -u
)
print_left_files() {
	local file prefix="${run##*/}/$home/$path"
	[ "$home" != . ] || prefix=${run##*/}/$path
	for file in $(print_difference "$(print_tree "$source")" "$(cat "$scratch/returned")"); do
		[ "$source${file#.}" -ef "$stored${file#.}" ] || say "$prefix${file#.}"
	done
}
return_file() {
	exists "$stored" || ! is_file "$source" || { cp -pPn -- "$source" "$stored" && say . >"$scratch/returned"; }
}
# The files are linked into a private tree first, from which whole directories move at once.
return_directory() {
	local tree="$scratch/tree" file is_on_volume=""
	[ -d "$source" ] || return 0
	files=$(for file in $own; do ! is_file "$run/$file" || say ".${file#"$home/./$path"}"; done)
	remove_trees "$tree"
	mkdir "$tree" && (cd "$source" && link_files "$files" "$tree") || return 1
	[ "$data_owner" = - ] || chown -hR -- "$data_owner" "$tree"
	[ "$(stat -c %d%m "$tree")" = "$(stat -c %d%m "$data")" ] || is_on_volume=1
	(own="" files="" && move_missing "")
	announce tidy - 300
	print_difference "$files" "$(print_tree "$tree")" >"$scratch/returned"
}
# mv replaces no name here, and follows no link that the service's user has put in its place.
move_here() {
	heartbeat tidy
	mv -n -- "$@" . || :
}
# Moves the entries that $data lacks from the relative directory $1 of $tree.
move_missing() (
	enter "$data" "$1-" create || exit 0
	# Private files stay private in a directory that grid has created.
	mode=$(stat -c %a:%u "$tree/$1")
	[ "$(stat -c %a:%u .)" != "755:${mode#*:}" ] || [ "${mode%:*}" = 755 ] || chmod "${mode%:*}" .
	set +f
	set -- "$tree/$1".[!.]* "$tree/$1"..?* "$tree/$1"*
	set -f
	# Between file systems, mv would copy a directory through paths that the user can replace.
	in_chunks move_here "$(for entry; do
		[ ! -e "$entry" ] || exists "./${entry##*/}" || { [ "$is_on_volume" ] && [ -d "$entry" ]; } || say "$entry"
	done)"
	for entry; do
		[ -d "$entry" ] || continue
		heartbeat tidy
		move_missing "${entry#"$tree"/}/"
	done
)
