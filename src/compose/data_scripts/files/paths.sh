# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043
# Finds and walks the data of a persistent path. $items has a line "directory|file ENTRY PATH" for each.
#
# Every action sees the same files: grid's own links are followed, and the application's links are not.
export LC_ALL=C
data=$root/data/$service

is_within() { case $1/ in "${2%/}"/*) ;; *) return 1 ;; esac }
has_gnu_tar() { tar --version 2>/dev/null | grep -q GNU; }
has_acl() {
	# shellcheck disable=SC2012 # only the mode is read
	[ "$(ls -ldL -- "$1" | head -n 1 | cut -c 11)" = + ]
}
copy_acl() {
	local acl
	acl=$(getfacl -cnp -- "$1") && printf '%s\n' "$acl" | setfacl --set-file=- -- "$2"
} 2>/dev/null
# Gives $2 the mode and ACL of $1, and its owner if this login may. A mode that has lost its ACL would allow too much.
copy_attributes() {
	chown "$(stat -c %u:%g "$1")" "$2" 2>/dev/null
	chmod "$(stat -c %a "$1")" "$2" || return
	! has_acl "$1" || copy_acl "$1" "$2" || chmod go-rwx "$2"
}

# Calls function $1 with each line of $2, until it fails.
each_line() {
	local line
	while IFS= read -r line <&6; do
		[ -z "$line" ] || "$1" "$line" || return
	done 6<<-END
		$2
	END
}
# Calls function $1 for each item, with $kind, $entry and $path.
each_path() {
	while IFS=$tab read -r kind entry path <&7; do
		"$1" || return
	done 7<<-END
		$items
	END
}
# Calls function $1 for each entry that a path inside $path left when `persist` was widened. The arguments are the
# entry, and its path below $path with a leading slash.
each_former_entry() {
	local former
	for former in "$data/$entry%2F"*; do
		exists "$former" || continue
		"$1" "${former##*/}" "$(printf %s "${former#"$data/$entry"}" | sed 's,%2F,/,g; s,%25,%,g')" || return
	done
}

is_in_data() { is_within "$1" "$(readlink -f "$data" || printf %s "$data")"; }
is_in_release() { case $1 in "$(readlink -f "$root")"/releases/*/services/"$service"/*) ;; *) return 1 ;; esac }
# The service's user can point a link at a file that only root may read or replace.
belongs_to_service() {
	[ -z "$owner" ] || is_in_data "$1" || is_in_release "$1/" || [ "$(stat -c %U "$1")" = "${owner%:*}" ]
}
# Sets $real to the live data of $path, and fails if there is none. The application may have replaced its link.
locate() {
	real=$live/$path
	[ -e "$real" ] || real=$data/$entry
	[ -e "$real" ] && real=$(readlink -f "$real") || return 1
	belongs_to_service "$real" || fail "$path leads to $real, which does not belong to ${owner%:*}"
}

# Whether link $1 stands for a part of the data: a former entry, or a new copy on another volume.
is_own_link() {
	local target
	target=$(readlink "$1")
	if [ "$copy" = new ]; then
		is_stage "${target%/new}"
	else
		[ "${target%/*}" -ef "$data" ] && case ${target##*/} in "$entry%2F"*) ;; *) return 1 ;; esac
	fi
}
# Whether $1 belongs to grid or to the file system, although it lies among the data.
is_reserved() {
	case ${1##*/} in
	.grid-incoming.* | .grid-replaced.*) ;;
	lost+found) has_line "$mounts" "$(readlink -f "${1%/*}")" ;;
	*) return 1 ;;
	esac
}

# Enters the directory to which the names of a walk are relative.
enter_data() {
	if [ "$kind" = directory ]; then
		cd "$real" || fail "failed to enter the directory $path at $real"
	else
		[ -f "$real" ] || fail "$path is no regular file: in \`persist\`, a directory needs a trailing slash"
		cd "${real%/*}/" || exit
	fi
}
# Calls function $1 with the type and name of each file of $real. The types are directory, file, link, special, and
# for grid's own links linked-directory and linked-file. A socket holds no data, and tar cannot store one.
walk() {
	local visit="$1" trees="$real" suffix
	if [ "$kind" = directory ]; then
		"$visit" directory .
		walk_directory .
	else
		for suffix in "" -wal -journal; do
			! is_file "$real$suffix" || "$visit" file "./${real##*/}$suffix"
		done
	fi
	return 0
}
# Whether the walk has nothing to follow or skip but sockets. find and tar then do it several times faster.
is_plain_tree() {
	[ "$kind" = directory ] && [ ! -d "$root/data/.incoming.$service/%stages" ] && each_former_entry false &&
		[ -z "$(find . -name '.grid-*' -o -name lost+found 2>/dev/null)" ]
}
walk_directory() {
	local file
	for file in "$1"/* "$1"/.[!.]* "$1"/..?*; do
		if [ -L "$file" ]; then
			walk_link "$file"
		elif [ -f "$file" ]; then
			"$visit" file "$file"
		elif [ -d "$file" ]; then
			is_reserved "$file" && continue
			"$visit" directory "$file"
			walk_directory "$file"
		elif [ -e "$file" ] && [ ! -S "$file" ]; then
			"$visit" special "$file"
		fi
	done
}
# $trees has the directories that the walk is in, so that a cycle ends.
walk_link() {
	local target trees="$trees"
	is_own_link "$1" || { "$visit" link "$1"; return; }
	[ -e "$1" ] && target=$(readlink -f "$1") || return 0
	[ "$copy" = new ] || belongs_to_service "$target" ||
		fail "$(shown "$1") leads to $target, which does not belong to ${owner%:*}"
	if has_line "$trees" "$target"; then
		"$visit" link "$1"
	elif [ -d "$target" ]; then
		trees=$trees$nl$target
		"$visit" linked-directory "$1"
		walk_directory "$1"
	elif [ -f "$target" ]; then
		"$visit" linked-file "$1"
	fi
}
# Prints the name $1 of a walk for a message.
shown() {
	if [ "$kind" = file ]; then printf %s "$path"; else printf %s "$path${1#.}" | tr '\n' '?'; fi
}

# A list of names has one on each line, with the escapes of printf for backslashes and line breaks.
print_name() {
	printf '%s\n' "$(printf '%s\n' "$1" | sed 's/\\/\\\\/g; $!s/$/\\n/' | tr -d '\n')"
}
# Calls function $1 with each name in list $2.
each_name() {
	local name_action="$1"
	each_line call_with_name "$2"
}
call_with_name() {
	local decoded
	decoded=$(printf %b. "$1")
	"$name_action" "${decoded%.}"
}
