# Persistent paths. Each is a link from the service's directory to its entry in data/SERVICE/.
#
# Data that an application already wrote is adopted where it is: the entry becomes a link to it, which pins that part of
# the directory. No move is safe while the application runs. SQLite, for one, finds its -wal file by the old path.

# Calls function $2 for each persistent path of $svc in release directory $1, with $kind, $path, $stored and $data_owner.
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
	local link target
	pinned=""
	list_directory "$root/data/$svc"
	for link in $entries; do
		[ -L "$link" ] && target=$(readlink "$link") || continue
		case $target in "../..${directory#"$root"}/"*) target=${target#"../..${directory#"$root"}/"} ;; *) continue ;; esac
		pinned=$pinned$target$nl$target-wal$nl$target-shm$nl$target-journal$nl
	done
}

# Whether $path in directory $1 is data, and not the link to $stored.
holds_data() { [ "$1" ] && exists "$1/$path" && ! { [ -L "$1/$path" ] && [ "$(readlink "$1/$path")" = "$stored" ]; }; }
is_adopted_in() { [ -L "$stored" ] && [ "$(readlink "$stored")" = "../..${1#"$root"}/$path" ]; }
# Whether the data in directory $1 is more recent than that in $2. Hard links differ only in the journal beside them.
is_more_recent() {
	holds_data "$1" || return 1
	holds_data "$2" || return 0
	if [ "$1/$path" -ef "$2/$path" ]; then [ ! -e "$2/$path-wal" ]; else [ "$1/$path" -nt "$2/$path" ]; fi
}
# Points $stored at the data in directory $1. Data that this supersedes is set aside.
adopt() {
	is_adopted_in "$1" && return
	if is_directory "$stored"; then
		rmdir "$stored" 2>/dev/null || (cd "${stored%/*}" && displace "${stored##*/}" "$path") || return 1
	elif is_file "$stored"; then
		set_aside_file "${stored%/*}" "${stored##*/}" || return 1
	fi
	ln -sfT "../..${1#"$root"}/$path" "$scratch/link" && mv -fT "$scratch/link" "$stored"
	#@ adopted
}
# Links $path in directory $1, unless it exists. A parent that is itself persistent needs no link.
link_if_missing() {
	exists "$1/$path" || (enter "$1" "$path" create && ln -sT "$stored" "./$name") 2>/dev/null || :
}
# Links $path in directory $1, in which no process writes. Outdated data there is set aside.
link_outdated() {
	if holds_data "$1" && ! is_adopted_in "$1"; then
		[ "$1/$path" -ef "$stored" ] || set_aside_file "$1" "$path" || return 1
		symlink_into "$1" "$path" "$stored"
	else
		link_if_missing "$1"
	fi
}

# Whether $path in directory $1 is a file as delivered, beside which its owner cannot create a journal. Such a file is
# not in use as a database, and must move to become one.
needs_writable_parent() {
	local parent="$1/$path"
	[ "$kind" = file ] && [ "$data_owner" != - ] && is_file "$parent" && ! exists "$stored" && ! exists "$parent-wal" &&
		! exists "$parent-journal" && [ "$(stat -c %U:%a "${parent%/*}")" = "$(stat -c %U "$scratch"):755" ] &&
		[ "$(stat -c %U "$parent")" != "$(stat -c %U "$scratch")" ] &&
		[ -z "$(print_modified "$releases/$old" "$releases/$old/sums" "services/$svc/$path")" ]
}
# Adopts $path from the running version, whose directory is $live. A daemon may still run in a twin.
adopt_live_data() {
	local source="" release
	! holds_data "$live" || source=$live
	if ! exists "$stored"; then
		list_directory "$releases"
		for release in $entries; do
			select_directory "$release"
			is_directory "$directory" && ! is_live "$directory" && is_twin "$release" || continue
			! is_more_recent "$directory" "$source" || source=$directory
		done
	fi
	[ "$source" ] || return 0
	if needs_writable_parent "$source"; then link_out "$source" "$path" "$stored"; else adopt "$source"; fi || return 1
	[ -z "$live" ] || [ "$source" = "$live" ] && [ -L "$stored" ] || link_outdated "$live"
}
# Moves the files of directory $1 that the data lacks into it, below the relative path $2.
add_initial_files() {
	local entry
	list_directory "$1"
	for entry in $entries; do
		if is_directory "$entry"; then
			add_initial_files "$entry" "$2${entry##*/}/"
		else
			exists "$data/$2${entry##*/}" || (enter "$data" "$2${entry##*/}" create && mv -nT -- "$entry" "./$name") || :
		fi
	done
}
# Gives $stored the delivered file or directory $1 as its initial value, or else creates it.
initialise_data() {
	local data
	[ "$kind" != directory ] || exists "$stored" || exists "$1" || mkdir -p "$1" || return 1
	exists "$1" || return 0
	[ "$data_owner" = - ] || ! is_directory "$1" || chown -hR -- "$data_owner" "$1" || return 1
	if ! exists "$stored"; then
		mv -T -- "$1" "$stored"
		return
	fi
	if is_directory "$1" && data=$(cd -P "$stored" && pwd); then
		case ${data#"$(cd -P "$root" && pwd)"/} in "data/$svc/"* | releases/*/services/"$svc"/*) add_initial_files "$1" "" ;; esac
	fi
	rm -rf -- "$1"
}
prepare_path() {
	adopt_live_data || return 1
	if has "$kept_services" "$svc"; then
		initialise_data "$staging/swap/services/$svc/$path"
	else
		initialise_data "$staging/services/$svc/$path" && link_if_missing "$staging/services/$svc"
	fi || return 1
	[ -z "$live" ] || link_if_missing "$live"
	owner=$data_owner
}
# Gives the data to a new `user`, including the directory in which SQLite creates journals.
give_to_user() {
	(cd "${stored%/*}" && chown -hR -- "$data_owner" "./${stored##*/}")
	[ "$live" ] && is_adopted_in "$live" || return 0
	(enter "$live" "$path" && chown -hR -- "$data_owner" "./$name" && { [ "$kind" != file ] || chown -- "$data_owner" .; })
}
# Connects the staged release and the running version of $svc to its data.
prepare_data() {
	local live="" owner=-
	[ -f "$staging/commands/$svc/persist" ] || return 0
	! locate_directory "$releases/$old" || live=$directory
	mkdir -p "$root/data/$svc" && each_persistent "$staging" prepare_path || return 1
	[ "$owner" != - ] && [ "$(stat -c %U "$root/data/$svc")" != "${owner%:*}" ] || return 0
	[ ! -f "$staging/commands/$svc/user" ] || each_persistent "$staging" give_to_user
	chown -- "$owner" "$root/data/$svc"
}

hand_over_path() {
	! is_more_recent "$leaving" "$arriving" || { adopt "$leaving" && link_outdated "$arriving"; return; }
	if holds_data "$arriving"; then adopt "$arriving"; else link_if_missing "$arriving"; fi
}
# Passes the data of $svc from its directory in release $1 to that in release $2. Either version may have renamed a
# file over its link since the data was prepared.
hand_over_data() {
	local leaving="" arriving
	[ -f "$releases/$new/commands/$svc/persist" ] && locate_directory "$releases/$2" || return 0
	arriving=$directory
	! locate_directory "$releases/$1" || [ "$directory" = "$arriving" ] || leaving=$directory
	each_persistent "$releases/$new" hand_over_path 2>&6 || read_error || fail_persist
}
# Links a directory of $svc that was reused or repaired.
link_path() { link_outdated "$directory"; }
adopt_path() { ! holds_data "$directory" || holds_data "$releases/$current/services/$svc" || adopt "$directory"; }
# Adopts the last writes of a version that stopped, whose directory is selected.
adopt_last_writes() { each_persistent "$releases/$1" adopt_path; }
fail_persist() { fail persist "$svc" "failed to link the persistent paths: ${error:-unknown error}" root-io; }
