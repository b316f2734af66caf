# Persistent paths. Each is a link from the service's directory to its entry in data/SERVICE/.
#
# Data that an application already wrote is adopted where it is: the entry becomes a link to it, which pins that part of
# the directory. No move is safe while the application runs. SQLite, for one, finds its -wal file by the old path.
#
# A file or directory that the application renames over its link is newer than the entry, and is adopted too. A
# directory that a command of the push leaves there, as "rm -r DIR; mkdir DIR" does, is not: the link is restored.

# Whether $path in directory $1 is data, and does not merely lead to $stored.
holds_data() {
	[ "$1" ] && exists "$1/$path" || return 1
	[ ! -L "$1/$path" ] || [ "$(readlink "$1/$path")" != "$stored" ] || return 1
	! is_bridge "$1" && ! find_parent_entry "$1"
}
# Whether $path in directory $1 leads to the same path of another version.
is_bridge() {
	[ -L "$1/$path" ] && case $(readlink "$1/$path") in "$releases"/*"/services/$svc/$path") ;; *) return 1 ;; esac
}
# Sets $parent_entry to $path below the entry of a parent directory that was persistent before, in directory $1.
find_parent_entry() {
	local parent="$path" entry="${stored##*/}"
	while [ "${parent%/*}" != "$parent" ]; do
		parent=${parent%/*} entry=${entry%"%2F"*}
		parent_entry=$entry${path#"$parent"}
		[ ! "$1/$parent" -ef "${stored%/*}/$entry" ] || return 0
	done
	return 1
}
# Whether another entry lies inside $stored.
has_child_entry() {
	local child
	list_directory "${stored%/*}"
	for child in $entries; do
		case $child in "$stored%2F"*) case $(readlink "$child") in "${stored##*/}"/*) return 0 ;; esac ;; esac
	done
	return 1
}
is_adopted_in() { [ -L "$stored" ] && [ "$(readlink "$stored")" = "../..${1#"$root"}/$path" ]; }
# Whether the application put a directory in place of the link in directory $1. After an interrupted `apply`, the
# directory may be that command's.
has_replaced_directory() {
	[ "$1" ] && is_directory "$1/$path" && [ ! "$1/$path" -ef "$stored" ] && holds_data "$1" &&
		[ ! -f "${1%/services/*}/.service.$svc.applying" ]
}
# Whether the data in directory $1 is more recent than that in $2. Hard links differ only in the journal beside them,
# and of two copies of a directory, the one in use has gained files.
is_more_recent() {
	holds_data "$1" || return 1
	holds_data "$2" || return 0
	if [ "$kind" = directory ]; then
		[ "$(du -al "$1/$path" | wc -l)" -ge "$(du -al "$2/$path" | wc -l)" ]
	elif [ "$1/$path" -ef "$2/$path" ]; then
		[ ! -e "$2/$path-wal" ]
	else
		[ "$1/$path" -nt "$2/$path" ]
	fi
}
# Sets aside the data of $stored, which other data is about to supersede.
set_aside_stored() {
	local home="${stored%/*}" relative="${stored##*/}"
	if [ -L "$stored" ]; then
		relative=$(readlink "$stored")
		case $relative in /*) note "$svc replaced $path, whose former data stays in $relative" ;; esac
		home=${relative#../../releases/} && home=${home%%/*}
		case $home in *[!0-9a-f]* | "") return 0 ;; esac
		relative=${relative#"../../releases/$home/services/$svc/"} home=$releases/$home/services/$svc
	fi
	(
		enter "$home" "$relative" || exit 0
		is_directory "./$name" || { set_aside_file . "$name"; exit; }
		[ -L "$stored" ] || { displace "$name" "$path"; exit; }
		# An old worker may still use the directory.
		open_set_aside "$path" && cp -alT -- "./$name" "$aside/$path" && announce_set_aside "$path"
	)
}
# Points $stored at the data in directory $1.
adopt() {
	is_adopted_in "$1" && return
	set_aside_stored && ln -sfT "../..${1#"$root"}/$path" "$scratch/link" && rename "$scratch/link" "$stored"
	#@ adopted
}
# Links $path in directory $1, unless it exists. A parent that is itself persistent needs no link.
link_if_missing() {
	exists "$1/$path" || (enter "$1" "$path" create && ln -sT "$stored" "./$name") 2>/dev/null || :
}
# Links $path in directory $1 in place of anything but the adopted data. Other files there are set aside.
link_outdated() {
	if holds_data "$1" && ! is_adopted_in "$1"; then
		[ "$1/$path" -ef "$stored" ] || set_aside_file "$1" "$path" || return 1
		symlink_into "$1" "$path" "$stored"
	else
		link_if_missing "$1"
	fi
}

# Whether $path in directory $1 is a file as it was delivered, and no open database.
is_as_delivered() {
	is_file "$1/$path" && ! exists "$1/$path-wal" && ! exists "$1/$path-journal" &&
		[ -z "$(print_modified "${1%/services/*}" "$releases/$old/sums" "services/$svc/$path")" ]
}
# Whether the owner of the file $path in directory $1 cannot create a journal beside it.
needs_writable_parent() {
	local file="$1/$path" login
	[ "$kind" = file ] && [ "$data_owner" != - ] && login=$(stat -c %U "$scratch") &&
		[ "$(stat -c %U:%a "${file%/*}")" = "$login:755" ] && [ "$(stat -c %U "$file")" != "$login" ]
}
# Calls function $1 with each path in the relative directory $2 below $top, until it fails. An upload may have any name.
each_child() {
	local visit="$1" child
	set +f
	set -- "$top/$2".[!.]* "$top/$2"..?* "$top/$2"*
	set -f
	for child; do ! exists "$child" || "$visit" "${child#"$top"/}" || return 1; done
}
# Whether the application wrote nothing at the relative path $1 below $top that differs from a file of $data.
is_compatible() {
	exists "$data/$1" && [ ! "$top/$1" -ef "$data/$1" ] || return 0
	if is_directory "$top/$1" && is_directory "$data/$1"; then
		each_child is_compatible "$1/"
	else
		local path="$path/$1"
		is_file "$top/$1" && is_file "$data/$1" || return 1
		[ "$(sha256sum <"$top/$1")" = "$(sha256sum <"$data/$1")" ] || { ! has_newline "$1" && is_as_delivered "$live"; }
	fi
}
has_newline() { case $1 in *"$nl"*) ;; *) return 1 ;; esac }
# Sets $data to the directory of $stored. Fails for a link out of the service's own directories.
locate_own_data() {
	data=$(cd -P "$stored" && pwd) || return 1
	case ${data#"$(cd -P "$root" && pwd)"/} in "data/$svc/"* | releases/*/services/"$svc"/*) ;; *) return 1 ;; esac
}
is_empty_data() (top=$data && each_child false "")
# Whether $stored has earlier files, to which those of $path in directory $1 can be added. After a conflict, the files
# of two different databases could end up in one directory.
can_merge() {
	local data top="$1/$path"
	is_directory "$top" && locate_own_data && ! is_empty_data && each_child is_compatible ""
}
was_persistent() { has_line "$(each_persistent "$releases/$old" print_persistent)" "$path"; }
# Whether the data in directory $1 replaces that of $stored.
supersedes_stored() {
	holds_data "$1" || return 1
	exists "$stored" || return 0
	[ "$kind" = directory ] || { ! is_as_delivered "$1"; return; }
	if was_persistent; then
		has_replaced_directory "$1"
	else
		! has_child_entry && ! can_merge "$1"
	fi
}
# Adopts $path from the running version, whose directory is $live. A daemon may still run in a twin.
adopt_live_data() {
	local source="" twins="" other
	if ! exists "$stored"; then
		if [ "$live" ] && find_parent_entry "$live" && exists "$live/$path"; then
			ln -s -- "$parent_entry" "$stored"
			return
		fi
		list_directory "$releases"
		for other in $entries; do
			select_directory "$other"
			! is_directory "$directory" || is_live "$directory" || ! is_twin "$other" || twins=$twins$directory$nl
		done
	fi
	! supersedes_stored "$live" || source=$live
	for other in $twins; do ! is_more_recent "$other" "$source" || source=$other; done
	if [ "$source" ] && ! exists "$stored" && needs_writable_parent "$source" && is_as_delivered "$source"; then
		link_out "$source" "$path" "$stored" || return 1
	elif [ "$source" ]; then
		adopt "$source" || return 1
	fi
	for other in $live $twins; do ! exists "$stored" || link_outdated "$other" || return 1; done
	# A directory that returns to `persist` has just been set aside, with the files that were written meanwhile.
	other=$root/set-aside/$svc/$run_name/$path
	[ -z "$source" ] && is_directory "$other" && ! was_persistent || return 0
	if ! has_child_entry || can_merge "${other%/"$path"}"; then
		note "$path of $svc has its earlier data again"
		add_to_data "$other" || warn "$svc" "failed to add some later files to $path of $svc: they are in $other"
	fi
}
# Gives $data the files that it lacks at the relative path $1 below $top.
add_if_missing() {
	if is_directory "$top/$1"; then
		each_child add_if_missing "$1/"
	elif ! exists "$data/$1"; then
		link_out "$top" "$1" "$scratch/added" &&
			(enter "$data" "$1" create && mv -nT "$scratch/added" "./$name") ||
			is_whole=""
		rm -f "$scratch/added"
	fi
}
add_to_data() {
	local data top="$1" is_whole=1
	locate_own_data && each_child add_if_missing "" && [ "$is_whole" ]
}
# Gives $stored the delivered file or directory $1 as its initial value, or else creates it.
initialise_data() {
	[ "$kind" != directory ] || exists "$stored" || exists "$1" || mkdir -p "$1" || return 1
	exists "$1" || return 0
	[ "$data_owner" = - ] || ! is_directory "$1" || chown -hR -- "$data_owner" "$1" || return 1
	if ! exists "$stored"; then
		mv -T -- "$1" "$stored"
		return
	fi
	! is_directory "$1" || add_to_data "$1" || :
	keep_initial_files "$1" || rm -rf -- "$1"
}
prepare_path() {
	adopt_live_data || return 1
	if has "$kept_services" "$svc"; then
		initialise_data "$staging/swap/services/$svc/$path"
	else
		initialise_data "$staging/services/$svc/$path" && link_if_missing "$staging/services/$svc"
	fi || return 1
	[ -z "$live" ] || link_if_missing "$live"
}
# Gives the tree $1 to $data_owner. A running version may delete files meanwhile, and a mount that refuses `chown` may
# not need it.
give_tree() {
	local line foreign
	for line in $(LC_ALL=C chown -hR -- "$data_owner" "$1" 2>&1); do
		case $line in *": No such file or directory") continue ;; esac
		foreign=$(find "$1" ! -user "${data_owner%:*}" ! -perm -002 2>&1) && [ -z "$foreign" ] && return
		say "$line" >&2
		return 1
	done
}
# Gives the data to a new `user`, including the directory in which SQLite creates journals.
give_to_user() {
	local release sibling
	# A widened directory links to the entries of the paths inside it.
	list_directory "${stored%/*}"
	for sibling in $entries; do
		case $sibling in "$stored" | "$stored%2F"*)
			(cd "${stored%/*}" && give_tree "./${sibling##*/}") || is_given=""
			;;
		esac
	done
	list_directory "$releases"
	for release in $entries; do
		is_adopted_in "$release/services/$svc" || continue
		(
			enter "$release/services/$svc" "$path" || exit 0
			give_tree "./$name" || exit
			[ "$kind" != file ] || chown -- "$data_owner" .
		) || is_given=""
	done
	return 0
}
read_data_owner() { owner=$data_owner; }
# Whether the old and the new version of $svc write its data as different users.
changes_user() {
	local user old_user
	[ -f "$releases/$old/commands/$svc/persist" ] && [ -f "$releases/$new/commands/$svc/persist" ] || return 1
	read_user "$releases/$old"
	old_user=$user
	read_user "$releases/$new"
	[ "$user" != "$old_user" ]
}
# An $owner without a group gets its login group.
own_data_directory() {
	chown -- "$owner:" "$root/data/$svc" 2>/dev/null ||
		chown -- "$owner" "$root/data/$svc"
}
# Gives the data of $svc to its owner in release $1.
own_data() {
	# A failed attempt leaves the file $unowned, as does a restore if the owner did not exist yet.
	local owner=- is_given=1 unowned="$root/data/.unowned.$svc"
	each_persistent "$releases/$1" read_data_owner
	[ "$owner" != - ] || return 0
	# The directory keeps its owner while the service runs without `user`.
	[ -f "$unowned" ] || changes_user || [ "$(stat -c %U "$root/data/$svc")" != "${owner%:*}" ] || return 0
	{
		[ ! -f "$releases/$1/commands/$svc/user" ] && [ ! -f "$unowned" ] || each_persistent "$releases/$1" give_to_user
		[ "$is_given" ] || true >"$unowned"
		own_data_directory && [ "$is_given" ] && rm -f "$unowned"
	} 2>&6 || read_error || fail persist "$svc" "failed to give the persistent data to $owner: $error" root-io
}
own_new_data() { own_data "$new"; }
own_old_data() { own_data "$old"; }
# The replaced version creates files as its own user until it stops.
own_late_data() { ! changes_user || own_data "$current"; }
# A version that is running keeps its data until the migration or the activation.
own_unused_data() { [ -f "$releases/$old/commands/$svc/persist" ] || own_data "$new"; }
may_have_volumes() { [ -f "$root/volumes/$svc" ] || [ -f "$root/current/commands/$svc/persist" ]; }
verify_volumes() { ! may_have_volumes || error=$(observe_volumes "$root" "$svc") || fail persist "$svc" "$error"; }
# Otherwise the new version would start on an empty mount point.
require_volumes() { [ ! -f "$root/volumes/$svc" ] || ! is_changed || verify_volumes; }
update_volume_records() {
	local line observed=""
	for line in $new_services $old_services; do
		parse_service "$line"
		! has "$observed" "$svc" || continue
		observed="$observed $svc"
		! may_have_volumes || observe_volumes "$root" "$svc" >/dev/null || :
	done
}
# Connects the staged release and the running version of $svc to its data.
prepare_data() {
	local live=""
	[ -f "$staging/commands/$svc/persist" ] || return 0
	! locate_directory "$releases/$old" || live=$directory
	mkdir -p "$root/data/$svc" && each_persistent "$staging" prepare_path
}

# The old process may rename its last save over its link as it stops, just before the new one reads the data. So during
# `apply`, the new version's link leads through the old one's.
bridge_path() {
	[ "$leaving" ] && [ -L "$leaving/$path" ] && [ -L "$arriving/$path" ] || return 0
	is_bridged=1
	symlink_into "$arriving" "$path" "$leaving/$path"
}
# The other version gets its link first. After a crash, its outdated directory would otherwise pass for a replacement.
hand_over_directory() {
	if has_replaced_directory "$arriving"; then
		give_up_directory "$leaving" && adopt "$arriving"
	elif has_replaced_directory "$leaving"; then
		give_up_directory "$arriving" && adopt "$leaving"
	fi && link_outdated "$arriving"
}
give_up_directory() { ! holds_data "$1" || symlink_into "$1" "$path" "$stored"; }
hand_over_path() {
	local side
	for side in $leaving $arriving; do ! is_bridge "$side" || symlink_into "$side" "$path" "$stored" || return 1; done
	[ "$kind" = file ] || { hand_over_directory; return; }
	! is_more_recent "$leaving" "$arriving" || { adopt "$leaving" && link_outdated "$arriving"; return; }
	if holds_data "$arriving"; then adopt "$arriving"; else link_if_missing "$arriving"; fi
}
# Passes the data of $svc from its directory in release $1 to that in release $2. Either version may have renamed a
# file or directory over its link since the data was prepared.
hand_over_data() {
	local leaving="" arriving
	[ -f "$releases/$new/commands/$svc/persist" ] && locate_directory "$releases/$2" || return 0
	arriving=$directory
	! locate_directory "$releases/$1" || [ "$directory" = "$arriving" ] || leaving=$directory
	each_persistent "$releases/$new" hand_over_path 2>&6 || read_error || fail_persist || return
	[ -z "${3-}" ] || each_persistent "$releases/$new" bridge_path 2>&6 || read_error || fail_persist
}
# Restores the links in the selected directory, which was reused or built.
link_path() { link_outdated "$directory"; }
link_directory_path() { [ "$kind" = file ] || link_path; }
# Selects the directory of $svc in release $1, if it has persistent paths.
locate_persisting() { [ -f "$releases/$1/commands/$svc/persist" ] && locate_directory "$releases/$1"; }
# Marks the directory of release $1 until restore_directory_links. A rollback must go on even on a full disk.
mark_applying() { ! locate_persisting "$1" || true >"$record.applying" || :; }
# Restores the links to directories in release $1, which a command may have recreated.
restore_directory_links() {
	locate_persisting "$1" || return 0
	each_persistent "$releases/$1" link_directory_path 2>&6 || read_error || fail_persist || return
	[ ! -f "$record.applying" ] || rm -f "$record.applying"
}
# A forced restore that fails after deleting the old data leaves this file. A service that starts has data again.
forget_discarded_data() { [ ! -f "$root/data/.discarded.$svc" ] || rm -f "$root/data/.discarded.$svc"; }
has_last_writes() {
	local successor="$releases/$current/services/$svc"
	if [ "$kind" = file ]; then
		holds_data "$directory" && ! holds_data "$successor"
	else
		# A successor already writes in the directory that it was handed.
		! has_service "$active_services" "$svc" && has_replaced_directory "$directory"
	fi
}
adopt_path() { ! has_last_writes || adopt "$directory"; }
# Adopts the last writes of a version that stopped, whose directory is selected.
adopt_last_writes() { each_persistent "$releases/$1" adopt_path; }
note_if_no_longer_persistent() {
	local kept
	for kept in $still_persistent; do
		case $path/ in "$kept"/*) return 0 ;; esac
	done
	note "$path of $svc is no longer persistent: its data stays in $stored"
}
report_dropped_paths() {
	local still_persistent
	[ -f "$releases/$old/commands/$svc/persist" ] || return 0
	still_persistent=$(each_persistent "$releases/$new" print_persistent)
	each_persistent "$releases/$old" note_if_no_longer_persistent
}
report_stray_data() {
	local path
	[ -d "$root/data/$svc" ] && has "$fresh_services" "$svc" && locate_directory "$releases/$old" || return 0
	for path in $(print_stray_data "$releases/$old" "$releases/$new"); do
		[ ! "$root/current/services/$svc/$path" -ef "$directory/$path" ] || continue
		note "the new version of $svc lacks the files in $path, which stay in $root/data/$svc"
	done
}
fail_persist() { fail persist "$svc" "failed to link the persistent paths: ${error:-unknown error}" root-io; }
