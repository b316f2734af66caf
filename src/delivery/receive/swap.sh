# Replaces files inside a directory that a service keeps, such as credentials, all at the moment that "current" switches.
#
# Both releases hold their version of each file in swap/, and the list of paths in .swaps. Just before the switch each
# path becomes a link through current/swap/, and just after it a regular file again. So at any moment, also after a
# crash, all paths have the version of the current release.

# The paths to replace, relative to the release, and the services that have drifted.
swaps="" drifted_services=""

# Sets $svc, and $relative to the rest, for the path $1 in a service's directory.
split_path() {
	svc=${1#services/}
	relative=${svc#*/} svc=${svc%%/*}
}
# Starts $swaps with the files that the controller changed or removed in kept directories.
select_changed_files() {
	local path svc relative
	swaps="" checked_swaps=""
	[ "$request_base" != "$old" ] || for path in $request_changed; do
		split_path "$path"
		! has "$kept_services" "$svc" || is_prebuilt || swaps=$swaps$path$nl
	done
}
# Moves the files of kept directories from $drift to $swaps. Fails if $drift keeps a file, or a replacement is wrong.
add_swaps() {
	local path all="$drift" svc relative
	drift=""
	for path in $all; do
		split_path "$path"
		if ! exists "$staging/swap/$path"; then
			drift=$drift$path$nl
		elif ! has_line "$swaps" "$path"; then
			swaps=$swaps$path$nl
			case $relative in grants.*) ;; *) drifted_services="$drifted_services $svc" ;; esac
		fi
	done
	[ "$drift" ] || [ "$swaps" = "$checked_swaps" ] || drift=$(print_modified "$staging/swap" "$staging/sums" "$swaps")
	checked_swaps=$swaps
	[ -z "$drift" ]
}
has_swaps() { case $nl$swaps in *"${nl}services/$svc/"*) ;; *) return 1 ;; esac }
# Drops the swaps of $svc, which gets another directory after all.
cancel_swaps() {
	local path all="$swaps"
	swaps=""
	for path in $all; do case $path in "services/$svc/"*) ;; *) swaps=$swaps$path$nl ;; esac done
}
# Saves the live version of each file for the switch and for a rollback. A file edited on the machine is set aside.
prepare_swaps() {
	local path svc relative backup="$releases/$old/swap" parents=""
	[ "$swaps" ] || return 0
	[ ! -d "$backup" ] || rm -rf "$backup"
	for path in $swaps; do has_line "$parents" "$backup/${path%/*}" || parents=$parents$backup/${path%/*}$nl; done
	mkdir -p -- $parents || return 1
	for path in $swaps; do
		heartbeat verify
		split_path "$path"
		link_out "$releases/$old/services/$svc" "$relative" "$backup/$path" || return 1
	done
	for path in $(print_modified "$backup" "$releases/$old/sums" "$swaps"); do
		split_path "$path"
		set_aside_file "$releases/$old/services/$svc" "$relative" || return 1
	done
	say "$swaps" >"$releases/$new/.swaps" && say "$swaps" >"$releases/$old/.swaps"
}
read_swaps() {
	swaps=""
	[ ! -s "$releases/$1/.swaps" ] || swaps=$(cat "$releases/$1/.swaps")$nl
}
# One file needs no link. Without room for the links, the files are replaced one by one.
redirect_swaps() {
	local path svc relative
	set -- $swaps
	[ $# -gt 1 ] || return 0
	for path; do
		heartbeat switch
		split_path "$path"
		symlink_into "$root/current/services/$svc" "$relative" "$root/current/swap/$path" || return 0
		#@ redirected
	done
}
# Gives each path the version of the current release.
complete_swaps() {
	local path svc relative source
	for path in $swaps; do
		heartbeat switch
		split_path "$path"
		source=$releases/$current/swap/$path
		if exists "$source"; then
			link_into "$root/current/services/$svc" "$relative" "$source"
		else
			remove_from "$root/current/services/$svc" "$relative"
		fi || return 1
		#@ swapped
	done
}
# Forgets the swaps of the current release, before its copies of the files are deleted.
end_swaps() {
	[ ! -s "$releases/$current/.swaps" ] || true >"$releases/$current/.swaps"
	[ ! -d "$releases/$current/swap" ] || discard "$releases/$current/swap"
	swaps=""
}

# Sets $workdir to a directory with the new files of $svc. If the running service must still see the old ones, that is
# a copy at the same depth. It is made of hard links, unless a command of the user could write to them.
select_incoming_workdir() {
	local path relative view="$releases/$new/view/$svc" persistent copy_options=-al
	select_workdir "$new"
	if runs_early_command && has "$kept_services $reused_services" "$svc" && { ! is_prebuilt || has_swaps; }; then
		copy_options=-a
	else
		has_swaps || return 0
	fi
	[ -d "$view" ] || {
		announce verify - 300
		persistent=$(each_persistent "$releases/$new" print_persistent)
		mirror_directory "$workdir" "$scratch/view" "" || return 1
		! is_private || chmod o= "$scratch/view" || return 1
		for path in $swaps; do
			relative=${path#services/"$svc"/}
			if [ "$relative" = "$path" ]; then
				continue
			elif exists "$releases/$new/swap/$path"; then
				link_into "$scratch/view" "$relative" "$releases/$new/swap/$path"
			else
				remove_from "$scratch/view" "$relative"
			fi || return 1
		done
		mkdir -p "${view%/*}" && mv -T "$scratch/view" "$view" || return 1
	}
	workdir=$view
}
# Mirrors directory $1, which has the relative path $3, at $2. Paths in $persistent become symbolic links, because a
# database must not be opened under a second name.
mirror_directory() {
	local source="$1" target="$2" prefix="$3" entry
	mkdir "$target" || return 1
	[ -O "$source" ] || chown "$(stat -c %u:%g "$source")" "$target"
	set +f
	set --
	for entry in "$source"/.[!.]* "$source"/..?* "$source"/*; do
		set -f
		exists "$entry" || continue
		if has_line "$persistent" "$prefix${entry##*/}"; then
			ln -s "$entry" "$target/" || return 1
		elif is_directory "$entry" && is_above "$persistent" "$prefix${entry##*/}"; then
			mirror_directory "$entry" "$target/${entry##*/}" "$prefix${entry##*/}/" || return 1
		else
			set -- "$@" "$entry"
		fi
	done
	# The running service may delete a file meanwhile, or own one that this login cannot link.
	[ $# = 0 ] || cp $copy_options -- "$@" "$target/" || cp -an -- "$@" "$target/" || :
}
