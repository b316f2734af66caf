# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043
# Unpacks and checks a new copy. The live data stays as it is, unless --force needs its room.
#
# The copy ends up on the mount of the data that it replaces: in $incoming/ENTRY, or as "new" in a stage. The file
# "relative" of a stage is empty, or names the inner volume that the stage is for.
incoming=$root/data/.incoming.$service
# Exists from the deletion of the old data until the service has data again.
discarded=$root/data/.discarded.$service

# Calls function $1 for each stage of $entry, with $stage and $relative.
each_stage() {
	local link stage relative
	for link in "$incoming/%stages/$entry"/*; do
		[ -L "$link" ] || continue
		stage=$(readlink "$link")
		if is_directory "$stage"; then
			relative=$(cat "$stage/relative") && "$1" || return
		elif [ -z "$is_forced" ]; then
			fail "the new copy of $path is missing from ${stage%/*}; mount that volume, or restore again with --force"
		fi
	done
}
print_stage() { printf '%s\n' "$stage"; }
is_stage() { case $1 in */.grid-incoming.*) has_line "$(each_stage print_stage)" "$1" ;; *) return 1 ;; esac }
select_outer_stage() { [ "$relative" ] || new=$stage/new; }
# Sets $real to the data that was unpacked in directory $1. A file has any name, and sorts before its journals.
locate_in() {
	real=$1
	if [ "$kind" = file ]; then
		for real in "$1"/* "$1"/.[!.]* "$1"/..?*; do [ ! -e "$real" ] || break; done
	fi
	[ -e "$real" ]
}
locate_new() {
	local new="$incoming/$entry"
	each_stage select_outer_stage && locate_in "$new"
}

# Unpacks the input in directory $1. tar may stop reading before the end, which alone shows that the input is whole.
unpack() {
	if has_gnu_tar; then set -- "$1" --delay-directory-restore --acls --warning=no-xattr-write; fi
	# The users of an image are not those of the machine, so their names mean nothing here.
	tar -xpf - ${has_image:+--numeric-owner} -C "$@" && cat >/dev/null
}
print_for_deletion() { case $1 in file) printf '%s\0' "$2" ;; esac }
discard_old_data() (
	locate && enter_data && true >"$discarded" && sync || exit
	walk print_for_deletion | xargs -0 -r rm -f --
)
forward_making_room() {
	forward_while_room "$1" 0 && return
	discard_old_data </dev/null
	cat
}
# A full disk would harm the other services of the machine.
no_room="the disk has no room for a second copy"
forward_leaving_room() { forward_while_room "$1" "$(margin_kib "$1")" || echo "$no_room" >&2; }
# Unpacks the output of function $1 in directory $2. Sets $messages, on failure for lack of room to $no_room.
unpack_through() {
	local status=0
	messages=$({ "$1" "$2" | unpack "$2"; } 2>&1) || status=1
	# tar accepts an input that ends between two files, so its status is not enough.
	case $messages in
	*"$no_room"* | *"No space left"* | *"Wrote only"* | *"uota exceeded"*) messages=$no_room status=1 ;;
	*acl_from_text*) note "warning: ACLs in $path name unknown users or groups, so only the owners can use those files" ;;
	esac
	return $status
}
note_discarded() {
	[ ! -f "$discarded" ] || note "warning: --force deleted old files of $service, because $no_room"
}
unpack_new_copy() {
	local messages
	if [ "$is_forced" ]; then
		unpack_through forward_making_room "$1" && note_discarded && return
	else
		unpack_through forward_leaving_room "$1" && return
		[ "$messages" != "$no_room" ] ||
			messages="$no_room; \`grid restore --force\` uses the last free space, and then deletes the old files"
	fi
	fail_with_messages "failed to unpack $path in ${1%/*/*}" "$messages"
}

# Checks a copy of the unpacked database $1, because opening a database changes its files.
check_database() {
	local current="$live/$path"
	[ "$kind" = file ] || current=$current/$1
	[ "$(print_checksums "$1")" != "$(print_checksums "$(readlink -f "$current")")" ] || return 0
	open_scratch && open_sandbox "$1" || return
	verdict=$no_room
	if ! has_sqlite; then
		verdict=$without_sqlite
	elif has_room_for_database "$1" && copy_with_journals "$1" "$sandbox/copy"; then
		! is_sandbox_copy_corrupt || { reject_database "$1" "$current"; return; }
	fi
	[ "$verdict" = ok ] || note "the SQLite database $(shown "$1") was not checked: $verdict"
}
# A corrupt database is better than none, but does not replace file $2 unasked.
reject_database() {
	local message
	message="the copy of the SQLite database $(shown "$1") is corrupt: $verdict"
	[ "$action" != rehearse ] || fail "$message"
	[ "$is_forced" ] || [ ! -s "$2" ] || fail "$message; \`grid restore --force\` restores it anyway"
	note "warning: $message"
}
check_databases() {
	local copy=new
	locate_in "$1" || return 0
	enter_data && each_name check_database "$(list_databases)" && cd /
}

# Creates the stage for the relative path $1 below $volume.
open_stage() {
	create_stage "$incoming" "$(readlink -f "$volume$1")" && printf %s "$1" >"$stage/relative" &&
		mkdir "$stage/new" "$stage/reserve" && copy_attributes "${stage%/*}" "$stage/new" &&
		reserve_room "$stage/reserve"
}
# The switch needs a few inodes and blocks, even if the new copy has filled the disk.
reserve_room() (
	mkdir -p "$1" && cd "$1" && mkdir -p 1 2 3 4 5 6 7 8 && head -c 65536 /dev/zero >blocks
)
# Moves the part of $new that belongs on the inner volume $1 to a stage there, and leaves a link.
stage_inner_volume() (
	[ -d "$volume$1" ] || fail "cannot replace $path$1: the file is a mount point"
	conflict="cannot restore $path: the new copy has a file in the way of the volume $path$1"
	open_stage "$1" || exit
	enter "$new" "${1#/}" create || fail "$conflict"
	if is_directory "./$name"; then
		cp -a "./$name/." "$stage/new" && copy_attributes "./$name" "$stage/new" && remove_tree "./$name" &&
			ln -s "$stage/new" "./$name"
	elif [ -L "./$name" ] && [ "./$name" -ef "$volume$1" ]; then
		# The archive has only the link, so the volume keeps its files.
		true >"$stage/cleared"
	elif exists "./$name"; then
		fail "$conflict"
	fi
)
# Gives the unpacked file and its journals the name of $destination.
rename_for_destination() {
	local suffix target="$new/${destination##*/}"
	locate_in "$new" && [ "$real" != "$target" ] || return 0
	for suffix in "" -wal -journal; do [ ! -f "$real$suffix" ] || mv -T "$real$suffix" "$target$suffix" || return; done
}
# Creates the stages of $entry. Function $1 fills the directory that it is given.
stage_on_volume() {
	local new
	[ "$kind" = directory ] || ! has_line "$mounts" "$destination" ||
		fail "cannot replace $path: the file is a mount point"
	open_stage "" && new=$stage/new && "$1" "$new" || return
	if [ "$kind" = file ]; then rename_for_destination; else each_line stage_inner_volume "$inner_volumes"; fi
}
# A volume that holds all entries needs this one to exist, as the place of its stage.
create_entry_on_volume() {
	is_on_volume "$data" || is_on_volume "$root/data" || return 0
	mkdir -p "$data" || return
	[ "$kind" = directory ] && ! exists "$data/$entry" || return 0
	mkdir "$data/$entry" && give_to_owner "$data/$entry"
}
# Up to 0.1.2, a backup stored grid's link to a former entry instead of its files.
note_missing_part() {
	local link
	find "$1" -type l | while IFS= read -r link; do
		case $(readlink "$link") in
		*/data/"$service/$entry%2F"*) note "warning: the archive has only a link for $path${link#"$1"}, not its files" ;;
		esac
	done
}
# Reduces the new copy in directory $1 to $subpath, as after `persist` was narrowed.
narrow_new_copy() (
	[ "${subpath-}" ] || exit 0
	whole=${1%/*}/%whole
	conflict="cannot restore $path: the archive has a link or another type of file in its place"
	remove_tree "$whole" && mv -T "$1" "$whole" && mkdir "$1" && copy_attributes "$whole" "$1" || exit
	enter "$whole" "$subpath" create || fail "$conflict"
	if [ "$kind" = directory ] && is_directory "./$name"; then
		rmdir "$1" && move "./$name" "$1" || exit
	elif [ "$kind" = file ] && is_file "./$name"; then
		move_with_journals "./$name" "$1/$name" || exit
	elif exists "./$name"; then
		fail "$conflict"
	else
		note "warning: the archive has no $path, which will be empty"
	fi
	note "warning: the files of ${path%"$subpath"} that are no longer in \`persist\` are not restored"
	cd / && remove_tree "$whole"
)
receive_copy() { unpack_new_copy "$1" && narrow_new_copy "$1" && note_missing_part "$1" && check_databases "$1"; }
load_path() {
	mkdir -p "$root/data" && { [ -d "$incoming" ] || mkdir -m 700 "$incoming"; } || return
	remove_stages "$incoming/%stages/$entry" && remove_tree "$incoming/$entry" || return
	reserve_room "$incoming/%reserve" && link_entry_into_parent && create_entry_on_volume || return
	if find_volume; then
		stage_on_volume receive_copy
	else
		mkdir "$incoming/$entry" && receive_copy "$incoming/$entry"
	fi && close_scratch && sync
}

rehearse_path() {
	local messages new
	open_scratch && mkdir -m 700 "$scratch/rehearsal" && new=$scratch/rehearsal/new && mkdir "$new" || return
	unpack_through forward_leaving_room "$new" ||
		fail_with_messages "failed to unpack $path in ${scratch_path%/*}" "$messages"
	check_databases "$new" && close_scratch
}
