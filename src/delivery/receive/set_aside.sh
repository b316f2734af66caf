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
# Whether the relative path $1 of $svc is rendered from a template, and so cannot be in `persist`.
is_template() { has_line "$request_templates" "services/$svc/$1"; }
print_template_remedy() {
	read_caches "$releases/$new"
	is_named_cache "$1" || say "; if $svc itself rewrites $1, add \"/$1\" to \`caches\`"
}

# Prints the regular files below the relative directory $1 of the working directory: "+PATH" if newer than the file
# $since, otherwise "=PATH". "*" means that an entry is not clearly older. Skips $caches, $pinned, and hard links into
# the directory $live. A name that a line cannot hold is represented by its directory.
print_files() {
	local entry prefix="$1"
	[ "$since" -nt "./$prefix" ] || say "*"
	set +f
	set -- "$prefix".[!.]* "$prefix"..?* "$prefix"*
	set -f
	for entry; do
		[ ! -L "./$entry" ] && ! has_line "$pinned" "$entry" || continue
		case $entry in *"$nl"*) say "+${prefix:-.}$nl*" && continue ;; esac
		if [ -d "./$entry" ]; then
			is_cache "$entry/" || print_files "$entry/"
		elif [ ! -f "./$entry" ] || [ "./$entry" -ef "$live/$entry" ]; then
			continue
		elif [ "$since" -nt "./$entry" ]; then
			say "=$entry"
		elif is_cache "$entry"; then
			continue
		elif [ ! -f "$since" ] || [ "./$entry" -nt "$since" ]; then
			say "+$entry$nl*"
		else
			say "=$entry$nl*"
		fi
	done
}
# Prints the files of the selected directory, as print_files does. $1 is the value of $live.
print_listing() (
	since=$record.time live=$1
	read_caches "$releases/$new" "$releases/$old"
	find_pinned
	cd "$directory" || exit
	# Only a directory without a build has hard links into the live one.
	{ [ "$live" = /dev/null ] || [ -s "$record.built" ]; } && [ -z "$pinned" ] && read_deployed_time && find_files ||
		print_files ""
)
# Sets $time for "-newermt", which then matches the entries that are not clearly older than the record. Fails without
# GNU find, and for a small directory, which the shell lists faster than a process starts.
read_deployed_time() {
	[ "$request_indexed" ] || [ -s "$record.built" ] && time=$(LC_ALL=C find "$record.time" -printf %T@) || return 1
	# The time has ten decimals, and -newermt needs the nanosecond before it.
	case $time in [1-9]*.??????????) time=${time%?} && time=$((${time%.*}${time#*.} - 1)) ;; *) return 1 ;; esac
	time=@${time%?????????}.${time#"${time%?????????}"}
}
# Does the work of print_files ten times faster.
find_files() {
	local cache_test
	build_cache_test
	LC_ALL=C find . -type l -o -name "*$nl*" -printf "+%h$nl*$nl" -prune -o \
		-type d \( ! -path . $cache_test -prune -o -newermt "$time" -printf "*$nl" \) -o \
		-type f \( ! -newermt "$time" -printf "=%P$nl" -o $cache_test -o \
		-newer "$since" -printf "+%P$nl*$nl" -o -printf "=%P$nl*$nl" \)
}
# Whether the listing of the selected directory would have no "*". That is the usual case, and needs no listing.
is_untouched() {
	local time found caches cache_test
	read_deployed_time || return 1
	read_caches "$releases/$new" "$releases/$old"
	build_cache_test
	found=$(
		cd "$directory" && LC_ALL=C exec find . -name "*$nl*" -print -quit -o ! -path . $cache_test -prune -o \
			! -type l -newermt "$time" -print -quit
	) && [ -z "$found" ]
}
# Records the files of the selected directory as deployed. Without room for the names, only the time is known.
record_files() {
	umask 077
	print_listing /dev/null >"$record.files" || rm -f "$record.files"
	umask 022
}
record_deployed_state() { true >"$record.time" && record_files; }
has_new_files() { ! is_untouched && case $nl$(print_listing /dev/null) in *"$nl+"*) ;; *) return 1 ;; esac }

# Prints the files in listing $1 that were written after the deployment or differ from the sums file $2.
print_written() {
	local written delivered="" rewritten="" path files=""
	if [ -f "$record.files" ]; then
		written=$({ say "$1" | LC_ALL=C sort -u && cat "$record.files" "$record.files"; } | select_lines -u)
	else
		written=$(for path in $1; do case $path in +*) say "$path" ;; esac done | LC_ALL=C sort -u)
	fi
	written=$(say "$written" | cut -b2-)
	if [ -f "$2" ]; then
		delivered=$({ for path in $1; do say "services/$svc/${path#?}"; done | LC_ALL=C sort -u && cut -b69- "$2"; } |
			select_lines -d)
		[ ! -s "$record.rewritten" ] || rewritten=$(cat "$record.rewritten")
	fi
	# A delivered file counts if its content changed, unless the build changed it.
	for path in $delivered; do has_line "$rewritten" "${path#services/"$svc"/}" || files=$files$path$nl; done
	for path in $(print_modified "${directory%/services/*}" "$2" "$files"); do say "${path#services/"$svc"/}"; done
	for path in $files; do path=${path#services/"$svc"/} && say "$path$nl$path"; done |
		{ cat && say "$written"; } | select_lines -u
}
link_aside() {
	local file
	# BusyBox's cp refuses a file that an adoption has already linked there.
	for file; do
		shift
		[ "./$file" -ef "$aside/$file" ] || set -- "$@" "$file"
	done
	[ $# = 0 ] || cp -alf --parents -- "$@" "$aside/" || cp -af --parents -- "$@" "$aside/"
}
# Sets aside the files that were written in the selected directory. They are linked, since old workers may still use
# them. $1 is the directory's sums file, if any.
set_aside_written() {
	local listing path files="" count=0 named="" remedy="; \`persist\` keeps such paths in place"
	announce tidy - 300
	true >"$record.next"
	! is_untouched || return 0
	listing=$(print_listing "$releases/$current/services/$svc")
	has_line "$listing" "*" || return 0
	for path in $(print_written "$listing" "$1"); do
		files=$files$path$nl count=$((count + 1))
		[ $count -gt 3 ] || named=$named${named:+, }$path
		! is_template "$path" || remedy=$(print_template_remedy "$path")
		# A journal is of no use without its database.
		case $path in *-wal | *-journal) [ ! -f "$directory/${path%-*}" ] || files=$files${path%-*}$nl ;; esac
	done
	[ $count -le 3 ] || named="$named and $((count - 3)) more files"
	if [ $count != 0 ]; then
		open_set_aside "" && (cd "$directory" && in_chunks link_aside "$(say "$files" | LC_ALL=C sort -u)") || {
			note "kept $directory, because its files $named could not be set aside"
			return 1
		}
		announce_set_aside "$named" "$remedy"
		record_origins "$files" "$1"
	fi
	# The next pass has no checksums, and must not name a file again.
	mv -T "$record.next" "$record.time" && record_files
	return 0
}
