# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2086,SC2154,SC3013,SC3043
# Lists the files that were written in the selected directory after its deployment.
# There may be very many. Appending to a variable takes quadratic time, so lists are printed instead.
#
# Needs: BASICS, CACHES, a newline as IFS and `set -f`, $root, $releases, $svc, $directory, $record, and the releases
#   $old and $new, whose `caches` apply
# Provides: each_persistent, print_persistent, is_above, is_within, find_pinned, print_modified, print_sums,
#   print_files, print_listing, is_untouched, print_later_files, is_from_start

# Calls function $2 for each persistent path of $svc in release directory $1, with $kind, $path, $stored and
# $data_owner.
each_persistent() {
	local kind entry path stored data_owner
	[ -f "$1/commands/$svc/persist" ] || return 0
	{
		IFS=$tab read -r _ data_owner
		while IFS=$tab read -r kind entry path; do
			stored=$root/data/$svc/$entry
			"$2" </dev/null || return 1
		done
	} <"$1/commands/$svc/persist"
}
print_persistent() { say "$path"; }
is_above() { case $nl$1 in *"$nl$2/"*) ;; *) return 1 ;; esac }
# Sets $pinned to the adopted paths in the selected directory, with the files that SQLite keeps beside a database.
find_pinned() {
	local link target prefix="../..${directory#"$root"}/"
	pinned=""
	list_directory "$root/data/$svc"
	for link in $entries; do
		[ -L "$link" ] && target=$(readlink "$link") || continue
		case $target in "$prefix"*) target=${target#"$prefix"} ;; *) continue ;; esac
		pinned=$pinned$target$nl$target-wal$nl$target-shm$nl$target-journal$nl
	done
}
# Whether the list $1 has the relative path $2 or one of its parent directories.
is_within() {
	local path="$2"
	until has_line "$1" "$path"; do
		case $path in */*) path=${path%/*} ;; *) return 1 ;; esac
	done
}

# An unreadable file must not keep the later ones from being hashed.
print_sums() { sha256sum "$@" || :; }
# Prints those of the files $3, relative to directory $1, that have no matching line in the sums file $2.
print_modified() {
	local path files
	files=$(for path in $3; do ! is_file "$1/$path" || say "./$path"; done)
	[ -z "$files" ] || {
		(cd "$1" && in_chunks print_sums "$files")
		cat "$2" "$2"
	} | select_lines -u | cut -b69-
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
# Prints the files of the selected directory, as print_files does. $1 is the value of $live. Runs in a subshell.
print_listing() {
	since=$record.time live=$1
	read_caches "$releases/$new" "$releases/$old"
	find_pinned
	cd "$directory" || exit
	# Only a directory without a build has hard links into the live one.
	{ [ "$live" = /dev/null ] || [ -s "$record.built" ]; } && [ -z "$pinned" ] && read_deployed_time && find_files ||
		print_files ""
}
# Sets $time for "-newermt", which then matches the entries that are not clearly older than the record. Fails without
# GNU find, and for a small directory, which the shell lists faster than a process starts.
read_deployed_time() {
	[ "${request_indexed-}" ] || [ -s "$record.built" ] && time=$(LC_ALL=C find "$record.time" -printf %T@) || return 1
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
	# Most entries are old files, which need no comparison with the caches.
	found=$(
		cd "$directory" && LC_ALL=C exec find . -name "*$nl*" -print -quit -o -type f ! -newermt "$time" -o \
			! -path . $cache_test -prune -o ! -type l -newermt "$time" -print -quit
	) && [ -z "$found" ]
}

# Prints the files in listing $1 that were written after the deployment.
print_later_files() {
	local path
	if [ -f "$record.files" ]; then
		{ say "$1" | LC_ALL=C sort -u && cat "$record.files" "$record.files"; } | select_lines -u | cut -b2-
	else
		for path in $1; do case $path in +*) say "${path#+}" ;; esac done | LC_ALL=C sort -u
	fi
}
# Whether the file $1 of the selected directory may be the output of its first start.
is_from_start() { [ -f "$record.started" ] && ! [ "$directory/$1" -nt "$record.started" ]; }
