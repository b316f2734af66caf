# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043
# Reads a persistent path as one plain tar file, or as a checksum of the same files.
#
# Nothing is left out or torn in silence. The directory $overlay has the files that take the place of those in the
# data: snapshots of databases, and the files behind grid's own links.

report_problem() { printf 'grid-problem: %s\n' "$1" >&2; }
# Sets $source to the absolute path of the name $1. SQLite keeps its journals beside the target of a link.
resolve_source() {
	source=$PWD/${1#./}
	[ ! -L "$1" ] || source=$(readlink -f "$1")
}
# Creates the parent of the name $1 in the overlay.
open_overlay() {
	if [ -z "$overlay" ]; then
		open_scratch && mkdir -m 700 "$scratch/overlay" || return
		overlay=$scratch/overlay
	fi
	mkdir -p "$overlay/${1%/*}"
}
overlay_linked_file() {
	local suffix
	open_overlay "$1" || return
	for suffix in "" -wal -journal; do
		is_file "$source$suffix" || continue
		ln "$source$suffix" "$overlay/$1$suffix" 2>/dev/null || cp -p "$source$suffix" "$overlay/$1$suffix" || return
	done
}
overlay_file() {
	local source corruption="" obstacle="no directory for a snapshot could be created in $root/data"
	resolve_source "$1"
	if [ -f "$paused" ] || [ "$action" != dump ] || ! is_database "$source"; then
		[ ! -L "$1" ] || overlay_linked_file "$1"
	elif open_overlay "$1" 2>/dev/null && snapshot_database "$source" "$overlay/$1"; then
		[ -z "$corruption" ] || report_problem "the SQLite database $(shown "$1") is corrupt: $corruption"
	else
		[ ! -L "$1" ] || overlay_linked_file "$1" || return
		watch_database "$1"
	fi
}
prepare_overlay() {
	overlay="" watched=""
	each_name overlay_file "$(list_databases)"
}
is_overlaid() {
	[ "$overlay" ] || return 1
	case $1 in *-wal | *-shm | *-journal) [ ! -f "$overlay/${1%-*}" ] || return 0 ;; esac
	[ -f "$overlay/$1" ]
}

# A database without a snapshot is read in place, which is sound if it does not change until the dump ends.
print_state() { print_times "$source" | sha256sum; }
watch_database() { watched=$watched$(print_name "$(print_state)$nl$obstacle$nl$1")$nl; }
report_if_changed() {
	local source state="${1%%"$nl"*}" rest="${1#*"$nl"}"
	local obstacle="${rest%%"$nl"*}" file="${rest#*"$nl"}"
	resolve_source "$file"
	[ "$(print_state)" = "$state" ] && ! is_half_written "$source" && return
	report_problem "the SQLite database $(shown "$file") changed while it was read, and may not restore: $obstacle"
}

# A pattern matches nothing in a directory that cannot be read, whereas find names the cause.
complain_if_unreadable() {
	case $1:$2 in
	directory:. | linked-directory:*)
		find "$2/." \( -name '.grid-incoming.*' -o -name '.grid-replaced.*' -o -name lost+found \) -prune >/dev/null
		;;
	esac
}
print_member() {
	case $1 in
	file | linked-file) is_overlaid "$2" || printf '%s\0' "$2" ;;
	linked-directory) printf '%s/.\0' "$2" ;;
	*) printf '%s\0' "$2" ;;
	esac
	complain_if_unreadable "$@"
}
list_overlay() { find . -type f -print0; }
list_plain_tree() { or_complain find . ! -type s -print0; }
list_walked_tree() { walk print_member; }
write_data() {
	if [ "$overlay" ] || ! is_plain_tree; then
		write_members list_walked_tree
		[ -z "$overlay" ] || (cd "$overlay" && write_members list_overlay)
	elif [ -f "$paused" ] && has_gnu_tar && ! lists_acl list_plain_tree; then
		# No member follows, so tar can use its larger records.
		or_complain tar -cf - --warning=no-file-ignored .
	else
		write_members list_plain_tree
	fi
}
# Runs the command, and sets $messages. Exits unless those are empty, or due to a running service.
write_checked() {
	{ messages=$(or_complain "$@" 2>&1 >&3); } 3>&1
	[ -z "$messages" ] || { [ ! -f "$paused" ] && are_only_changes "$messages"; } ||
		fail_with_messages "failed to read $path" "$messages"
}
dump_path() {
	local messages dump_start hard_links
	# The application may be between two renames.
	[ ! -d "$live" ] || [ -e "$live/$path" ] || sleep 1
	locate || { head -c 10240 /dev/zero; return; } # an empty archive
	enter_data && prepare_overlay || return
	# The times of files lag behind the clock.
	dump_start=$(($(date +%s) - 1))
	hard_links=$(list_hard_links)
	write_checked write_data
	case $messages in
	*"No such file"* | *"File removed before"* | *"File shrank by"*) note "warning: $path changed while it was read" ;;
	esac
	[ -f "$paused" ] || reread_files "$(list_changed_files "$messages")" || return
	end_archive || return
	if [ "$kind" = directory ] && ! { locate && [ "$real" -ef . ]; }; then
		report_problem "the directory $path was replaced while it was read, so its copy may lack files"
	fi
	each_name report_if_changed "$watched" && close_scratch
}
fail_with_messages() { fail "$1: $(printf '%s\n' "$2" | head -n 3 | tr '\n' ' ')"; }

print_regular_file() { [ "$1" != file ] || is_overlaid "$2" || printf '%s\0' "$2"; }
print_other_file() {
	case $1 in
	link) printf 'link %s %s\n' "$2" "$(readlink "$2")" ;;
	*directory | special) [ "$2" = . ] || printf '%s %s\n' "${1#linked-}" "$2" ;;
	esac
	complain_if_unreadable "$@"
}
print_contents() {
	[ "$kind" = directory ] || { print_checksums "$real"; return; }
	walk print_other_file
	or_complain walk print_regular_file | xargs -0 -r sha256sum || return
	[ -z "$overlay" ] || (cd "$overlay" && list_overlay | xargs -0 -r sha256sum)
}
locate_copy() { if [ "$copy" = new ]; then locate_new; else locate; fi; }
summarize_path() {
	local answer
	if locate_copy; then
		enter_data && prepare_overlay || return
		answer=$({ or_complain print_contents | or_complain sort | sha256sum; } 2>&1)
	else
		# A directory that is absent arrives as an empty one.
		answer=$(sha256sum </dev/null)
	fi
	case $answer in *"$nl"* | "") fail_with_messages "failed to read $path" "${answer%"$nl"*}" ;; esac
	printf '%s %s\n' "$path" "${answer%% *}"
	close_scratch
}
