# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043
# Puts a new copy in place of the live data, and keeps the old one.
#
# The switch only renames, and can be repeated from any point until $incoming is gone. The service starts after that.

# Renames $1 to $2. Only root can give a read-only directory another parent.
move() {
	if is_directory "$1" && [ ! -w "$1" ]; then
		chmod u+w -- "$1" && mv -T -- "$1" "$2" && chmod u-w -- "$2"
	else
		mv -T -- "$1" "$2"
	fi
}
# Moves $1 with its journals to $2, or to a similar name that is free.
move_with_journals() {
	local suffix target="$2"
	while exists "$target"; do target=$target.earlier; done
	for suffix in -wal -shm -journal ""; do
		[ "$suffix" ] && is_directory "$1" && continue
		! exists "$1$suffix" || move "$1$suffix" "$target$suffix" || return
	done
}
# Sets aside the relative path $2 below directory $1, under the name $entry. A link holds no data.
set_aside() (
	enter "$1" "$2" 2>/dev/null || exit 0
	[ ! -L "./$name" ] || exec rm -f -- "./$name"
	! rmdir -- "./$name" 2>/dev/null || exit 0
	make_aside && move_with_journals "./$name" "$aside/$entry"
)
# Sets aside the entry $1. Adopted data is in a service directory, and its entry is a link.
set_aside_entry() {
	local entry="$1" target base
	if [ -L "$data/$entry" ] && target=$(readlink -f "$data/$entry") && is_in_release "$target"; then
		base=$(readlink -f "$root")
		set_aside "$base" "${target#"$base"/}" || return
	fi
	set_aside "$data" "$entry"
}
# Narrowing `persist` again would bring back a former entry that the new copy does not use.
set_aside_former_entry() {
	[ "$data/$1" -ef "$data/$entry$2" ] || has_line "$mounts" "$(readlink -f "$data/$1")" || set_aside_entry "$1"
}
# The receiver changes the owner if the user does not exist yet.
give_to_owner() {
	[ "$owner" ] || return 0
	chown -hR -- "$owner" "$1" 2>/dev/null && chown -- "$owner" "$data" 2>/dev/null ||
		true >"$root/data/.unowned.$service"
}
is_linked() {
	local target
	target=$(readlink -f "$live/$path") && [ "$target" = "$(readlink -f "$data/$entry")" ]
}
link_live_path() {
	[ -d "$live" ] && ! is_linked || return 0
	set_aside "$live" "$path" && (enter "$live" "$path" create && ln -sT "$data/$entry" "./$name")
}

# --- on the disk of the root

mark_installed() { mv -T "$incoming/$entry" "$incoming/.done.$entry"; }
link_new_file() {
	local suffix
	locate_in "$incoming/$entry" || return 0
	for suffix in "" -wal -journal; do
		[ -f "$real$suffix" ] || continue
		ln -T "$real$suffix" "$data/$entry$suffix" 2>/dev/null || cp -pT "$real$suffix" "$data/$entry$suffix" || return
	done
}
replace_entry() {
	mkdir -p "$data" && set_aside_entry "$entry" && give_to_owner "$incoming/$entry" || return
	if [ "$kind" = file ]; then link_new_file && mark_installed; else move "$incoming/$entry" "$data/$entry"; fi
}

# --- on a volume

is_above_volume() { case $nl$inner_volumes in *"$nl$1/"*) ;; *) return 1 ;; esac }
# Prints the children of directory $1 that one mv can take to directory $2, and moves the others itself.
sort_children() {
	local child name
	for child in "$1"/* "$1"/.[!.]* "$1"/..?*; do
		name=${child##*/}
		if ! exists "$child" || has_line "$inner_volumes" "$3/$name"; then
			continue
		elif ! is_directory "$child"; then
			printf '%s\0' "$child"
		elif is_reserved "$child"; then
			continue
		elif is_above_volume "$3/$name" || is_directory "$2/$name"; then
			mkdir -p "$2/$name" && move_children "$child" "$2/$name" "$3/$name" || return
		elif [ -w "$child" ]; then
			printf '%s\0' "$child"
		else
			move "$child" "$2/$name" || return
		fi
	done
}
# Moves the contents of directory $1 into directory $2, around the inner volumes. $3 is their path below $path.
move_children() {
	local messages
	messages=$({ or_complain sort_children "$@" | or_complain xargs -0 -r sh -c 'mv -f -- "$@" "$0"' "$2/"; } 2>&1)
	[ -z "$messages" ] || fail_with_messages "failed to move the files of $1" "$messages"
}
# Moves the old data beside $stage into a directory of its own on the same volume.
clear_volume() {
	local kept="${stage%/*}/.grid-replaced.$service.$tag.${stage##*.}" old
	old=$kept/$entry$(printf %s "$relative" | sed 's,%,%25,g; s,/,%2F,g')
	is_directory "$kept" || mkdir -m 700 "$kept" || return
	if [ "$kind" = file ]; then
		move_with_journals "${stage%/*}/${destination##*/}" "$old"
	else
		mkdir -p "$old" && move_children "${stage%/*}" "$old" "$relative"
	fi || return
	rmdir "$old" "$kept" 2>/dev/null
	sync && true >"$stage/cleared" && sync
}
replace_on_volume() {
	remove_tree "$stage/reserve" && give_to_owner "$stage/new" || return
	[ -f "$stage/cleared" ] || clear_volume || return
	move_children "$stage/new" "${stage%/*}" "$relative" || return
	# The mount point may belong to another user, or its file system may have no modes.
	[ "$kind" = file ] || copy_attributes "$stage/new" "${stage%/*}" 2>/dev/null || :
}
copy_incoming() { cp -a "$incoming/$entry/." "$1"; }
install_path() {
	if find_volume && [ -d "$incoming/$entry" ]; then
		# Up to 0.1.2, a copy for a volume was also unpacked in $incoming.
		remove_stages "$incoming/%stages/$entry" && stage_on_volume copy_incoming && sync && mark_installed || return
	fi
	if [ -d "$incoming/$entry" ]; then replace_entry; else each_stage replace_on_volume; fi || return
	link_parent_to_entry && link_live_path && each_former_entry set_aside_former_entry
}
switch_to_new_copy() {
	if [ -d "$incoming" ]; then
		remove_workspace "$incoming.done" && remove_tree "$incoming/%reserve" && each_path install_path || return
		rm -f "$discarded" && sync && mv -T "$incoming" "$incoming.done" && sync || return
	fi
	remove_workspace "$incoming.done"
}

# --- replaced copies

# Calls function $1 with each directory that keeps replaced data on a volume of $entry.
each_kept_on_volume() {
	local kept_action="$1"
	find_volume || return 0
	visit_kept "" && each_line visit_kept "$inner_volumes"
}
visit_kept() {
	local kept
	for kept in "$volume$1/.grid-replaced.$service".*; do ! is_directory "$kept" || "$kept_action" "$kept"; done
}
move_all_aside() {
	local file
	for file in "$1"/* "$1"/.[!.]* "$1"/..?*; do
		! exists "$file" || move_with_journals "$file" "$aside/${file##*/}" || return
	done
}
copy_all_aside() {
	local partial="$aside/%partial" status=0
	remove_tree "$partial" && has_room "$aside" "$(used_kib "$1")" || return
	cp -a "$1" "$partial" && move_all_aside "$partial" && sync || status=1
	remove_tree "$partial"
	return $status
}
take_off_volume() (
	enter "${1%/*}" "${1##*/}/-" && make_aside || exit
	if is_on_volume .; then copy_all_aside .; else move_all_aside .; fi
)
# Takes the files that this transfer replaced out of the application's directory, if the root has room for them.
set_aside_kept() {
	case ${1##*/} in *".$tag."*) ;; *) return 0 ;; esac
	take_off_volume "$1" && remove_tree "$1" ||
		note "the replaced files are kept in $1, because $root could not take them"
}
tidy_volumes() { each_kept_on_volume set_aside_kept; }

print_replaced() { printf 'replaced %s %s\n' $(($(used_kib "$1") * 1024)) "$1"; }
print_replaced_on_volumes() { each_kept_on_volume print_replaced; }
list_replaced() {
	local directory
	for directory in "$root/set-aside/$service"/*; do
		# The directories of a push have a "T" in their time.
		case ${directory##*/} in *[!0-9-]*) ;; *) print_replaced "$directory" ;; esac
	done
	each_path print_replaced_on_volumes | sort -u
}
