# Keeps the files that grid is about to replace or delete although it did not deliver them, in set-aside/SERVICE/RUN/.

set_aside_warning_kib=102400

# Sets $aside to this run's directory for $svc, and creates the parent of the relative path $1 in it.
open_set_aside() {
	local path="$root/set-aside/$svc/$run_name/$1"
	aside=$root/set-aside/$svc/$run_name
	make_private "$root/set-aside" && mkdir -p "${path%/*}" "$origins" && true >>"$origins/$svc.$run_name"
}
# Only a successful send shows notes, so they wait in a file.
announce_set_aside() {
	say "set aside $1 of $svc in $aside${2-}" >>"$root/set-aside/.unreported" || note "set aside $1 of $svc in $aside"
}
report_set_aside() {
	local line size
	[ -d "$root/set-aside" ] || return 0
	if [ -s "$root/set-aside/.unreported" ]; then
		for line in $(head -n 100 "$root/set-aside/.unreported"); do
			case $line in
			"warning "*) line=${line#* } && warn "${line%% *}" "${line#* }" ;;
			*) note "$line" ;;
			esac || return 0
		done
		true >"$root/set-aside/.unreported"
	fi
	announce tidy - 60
	size=$(du -sk "$root/set-aside") && size=${size%%"$tab"*} && [ "$size" -gt $set_aside_warning_kib ] || return 0
	note "set-aside files take $((size / 1024)) MiB in $root/set-aside; \`grid set-aside\` lists them"
}

# Moves the entry $1 of the working directory, which has the relative path $2, out of the way. A link holds no data.
displace() {
	[ ! -L "./$1" ] || { rm -f -- "./$1"; return; }
	! rmdir -- "./$1" 2>/dev/null || return 0
	open_set_aside "$2" && { ! exists "$aside/$2" || set -- "$1" "$2.$request_id"; } && mv -T -- "./$1" "$aside/$2" &&
		announce_set_aside "$2"
}
# Sets aside the file at the relative path $2 below directory $1, which is about to be replaced. A journal belongs to
# its database, and would corrupt the replacement.
set_aside_file() (
	enter "$1" "$2" && is_file "./$name" || exit 0
	open_set_aside "$2" && { ln -f -- "./$name" "$aside/$2" || cp -pP -- "./$name" "$aside/$2"; } || exit 1
	for suffix in -wal -shm -journal; do
		! is_file "./$name$suffix" || mv -T -- "./$name$suffix" "$aside/$2$suffix" || exit 1
	done
	announce_set_aside "the modified file $2" "$(! is_template "$2" || print_template_remedy "$2")"
)
print_template_remedy() {
	read_caches "$releases/$new"
	is_named_cache "$1" || say "; if $svc itself rewrites $1, add \"/$1\" to \`caches\`"
}

link_chunk() { cp -alf --parents -- "$@" "$destination/" || cp -af --parents -- "$@" "$destination/"; }
print_modes() { stat -c "%a %n" -- "$@"; }
# Links the files $1 of the working directory into directory $2, where their parents get the same modes.
link_files() {
	local destination="$2" file parents line
	# BusyBox's cp refuses a file that an adoption has already linked there, and creates parents with the default mode.
	in_chunks link_chunk "$(for file in $1; do [ "./$file" -ef "$2/$file" ] || say "$file"; done)" || return 1
	parents=$(for file in $1; do
		while [ "${file%/*}" != "$file" ]; do file=${file%/*} && say "$file"; done
	done | LC_ALL=C sort -u)
	[ "$parents" ] || return 0
	for line in $(print_difference "$(in_chunks print_modes "$parents")" "$(cd "$2" && in_chunks print_modes "$parents")"); do
		file=${line#* }/-
		(enter "$2" "${file#./}" && chmod "${line%% *}" .) || :
	done
}
# A journal is of no use without its database.
print_with_databases() {
	local path
	for path in $1; do
		say "$path"
		! is_journal "$directory/$path" || say "${path%-*}"
	done | LC_ALL=C sort -u
}
# Sets aside the files $1 of the selected directory. They are linked, since old workers may still use them. $2 is the
# directory's sums file, if any.
set_aside_files() {
	local path remedy=""
	for path in $1; do ! is_template "$path" || remedy=$(print_template_remedy "$path"); done
	open_set_aside "" && (cd "$directory" && link_files "$(print_with_databases "$1")" "$aside") || return 1
	announce_set_aside "$(name_files 3 $1)" "$remedy"
	record_origins "$1" "$2"
	return 0
}
# A new entry of `caches` may be a mistake, so the files that it matches are not deleted the first time.
set_aside_new_caches() {
	local caches earlier path written files
	[ -f "$releases/$new/commands/$svc/caches" ] && read_caches "$releases/$old" || return 0
	earlier=$caches
	read_caches "$releases/$new"
	[ "$caches" != "$earlier" ] && locate_directory "$releases/$old" && [ -f "$record.time" ] || return 0
	announce tidy - 300
	written=$(print_written "$(new=$old && print_listing /dev/null)" "$releases/$old/sums")
	files=$(for path in $written; do ! is_within_cache "$path" || say "$path"; done)
	[ -z "$files" ] || set_aside_files "$files" "$releases/$old/sums" ||
		warn "$svc" "failed to set aside its new caches, such as $(name_files 3 $files)" || :
}
# An old worker or a job may write after its directory was replaced, which is too late for a refusal or a carry.
warn_of_late_files() {
	local path late text
	late=$(for path in $1; do is_incidental "$path" || say "$path"; done)
	[ "$late" ] || return 0
	text="$svc lacks $(name_files 3 $late), which its previous version wrote after the deploy;$tab"
	say "warning $svc ${text}copy them back from $aside, and add their directory to \`persist\`" \
		>>"$root/set-aside/.unreported" || :
}
# Sets aside the files that were written in the selected directory. $1 is its sums file, if any, and $2 its state.
set_aside_written() {
	local listing files
	announce tidy - 300
	true >"$record.next"
	! is_untouched || return 0
	listing=$(print_listing "$releases/$current/services/$svc")
	has_line "$listing" "*" || return 0
	files=$(print_without_recreated "$(print_written "$listing" "$1")") listing=""
	[ -z "$files" ] || set_aside_files "$files" "$1" || {
		warn "$svc" "kept $directory, because its files $(name_files 3 $files) could not be set aside"
		return 1
	}
	[ "${2-}" != previous ] || warn_of_late_files "$files"
	# The next pass has no checksums, and must not name a file again.
	mv -T "$record.next" "$record.time" && record_files
	return 0
}
