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

# A pipeline hides the status of its first commands, so readers are judged by their standard error.
or_complain() { ("$@") || echo "$1 exited with $?" >&2; }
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
print_overlay_members() { [ -z "$overlay" ] || (cd "$overlay" && find . -type f -print0); }
write_with_gnu_tar() {
	if [ -z "$overlay" ] && is_plain_tree; then
		tar -cf - --warning=no-file-ignored .
		return
	fi
	set -- --no-recursion --no-unquote --null -T -
	if [ "$overlay" ]; then
		(umask 077 && print_overlay_members >"$scratch/members") || return
		set -- "$@" -C "$overlay" -T "$scratch/members"
	fi
	or_complain walk print_member | tar -cf - "$@"
}
# BusyBox's tar may take names only as arguments. Its archives are joined by dropping their two final blocks.
write_members() {
	xargs -0 -r sh -c '
		{ tar -cf - --no-recursion "$@" || echo "tar exited with $?" >&2; } | head -c -1024
	' sh
}
write_with_busybox_tar() {
	or_complain walk print_member | write_members || return
	[ -z "$overlay" ] || print_overlay_members | (cd "$overlay" && write_members) || return
	head -c 1024 /dev/zero
}
write_tar() {
	if has_gnu_tar; then write_with_gnu_tar; else write_with_busybox_tar; fi || echo "tar exited with $?" >&2
}
# Whether the messages $1 say only that files changed or vanished, as they do while the service runs.
are_only_changes() {
	local changes='No such file or directory$|file changed as we read it$|File removed before|File shrank by'
	local endings='previous errors$|^tar exited with [12]$|^xargs exited with 123$'
	printf '%s\n' "$1" | grep -qE "$changes" && ! printf '%s\n' "$1" | grep -qvE "$changes|$endings"
}
dump_path() {
	local messages
	# The application may be between two renames.
	[ ! -d "$live" ] || [ -e "$live/$path" ] || sleep 1
	locate || { head -c 10240 /dev/zero; return; } # an empty archive
	enter_data && prepare_overlay || return
	{ messages=$(write_tar 2>&1 >&3); } 3>&1
	if [ "$messages" ]; then
		[ ! -f "$paused" ] && are_only_changes "$messages" || fail_with_messages "failed to read $path" "$messages"
		note "warning: $path changed while it was read"
	fi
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
	[ -z "$overlay" ] || print_overlay_members | (cd "$overlay" && xargs -0 -r sha256sum)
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
