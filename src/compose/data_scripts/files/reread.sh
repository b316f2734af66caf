# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043
# Reads the files again that changed while they were dumped. tar unpacks the last member with a name over earlier ones.
#
# A copy is sound if the bytes that the file had before it are still there afterwards, so a file may grow.
max_rereads=3 page_bytes=4096
# The file stays open while it is judged, because a rename over its name tears nothing.
open_file=/proc/self/fd/9

# Prints the list of the files that may be torn, given tar's messages $1. BusyBox's tar reports no change.
# A writer can set the modification time to any value, but not the change time.
list_changed_files() {
	if has_gnu_tar; then
		printf '%s\n' "$1" | sed -nE 's/^[^:]*: (.*): (file changed as we read it|File shrank by .*)$/\1/p' |
			sed 's/\\\\/\\134/g; s/\\:/:/g; s/\\\([0-7]\)/\\0\1/g'
	else
		walk print_regular_file | xargs -0 -r stat -c '%Z %n' | while IFS= read -r line; do
			[ "${line%% *}" -ge "$dump_start" ] && print_name "${line#* }"
		done
	fi 2>/dev/null
}

# BusyBox's tar makes hard links last, and fails if a later member has the name. GNU tar reports no change for a link.
list_hard_links() { has_gnu_tar || [ "$kind" = file ] || find . -type f -links +1 2>/dev/null; }
print_other_name() { [ "$1" != file ] || [ "$2" = "$changed" ] || [ ! "$2" -ef "$changed" ] || echo "$2"; }

print_start_digest() { head -c "${1:-$size}" $open_file | sha256sum; }
has_only_grown() {
	local earlier="$last_size"
	last_size=$(stat -Lc %s $open_file) && [ "$last_size" -ge "$earlier" ] && [ "$(print_start_digest)" = "$digest" ]
} 2>/dev/null
is_being_written() { [ $(($(date +%s) - $(stat -Lc %Z $open_file))) -lt 2 ]; }
# Whether the file still starts with the bytes that it had before the shared pause.
has_outlasted_pause() { [ "$seen_size" -gt 0 ] && [ "$(print_start_digest "$seen_size")" = "$seen_digest" ]; } 2>/dev/null
# Without GNU tar the file may be new, and so may its directories.
list_changed_file() {
	local name="$changed"
	printf '%s\0' "$name"
	has_gnu_tar || until [ "${name#*/*/}" = "$name" ]; do name=${name%/*} && printf '%s/.\0' "$name"; done
}
# Fails unless it has written a sound copy. A writer may be between two steps of a rewrite, so it gets time to go on.
# One step replaces a page, so a small file that keeps its size needs no such pause.
reread_once() {
	local digest is_small=""
	size=$(stat -Lc %s $open_file 2>/dev/null) || return
	[ "$size" -gt $page_bytes ] || [ "$size" != "${last_size:-$size}" ] || is_small=1
	last_size=$size digest=$(print_start_digest 2>/dev/null)
	[ "$is_small" ] || ! is_being_written 2>/dev/null || has_outlasted_pause || sleep 1
	has_only_grown || return
	write_checked write_members list_changed_file
	[ -z "$messages" ] || case $messages in *"File shrank by"*) return 1 ;; esac
	has_only_grown && { [ -z "$is_small" ] || [ "$last_size" = "$size" ]; }
}
# Enters the directory from which the name $1 was read, and sets $own_links.
enter_source_of() {
	own_links=1
	if [ "$overlay" ] && [ -f "$overlay/$1" ]; then cd "$overlay" && own_links=2; fi
}
print_open_state() {
	local size
	size=$(stat -Lc %s $open_file) || return
	if is_being_written; then echo busy; else echo quiet; fi
	echo "$size" && print_start_digest
}
# Prints an entry with the lines STATE, SIZE, DIGEST and NAME.
observe_file() (
	# A log only grows, and may be large. SQLite rebuilds its shared memory.
	case $1 in *.log | *-shm) exit 0 ;; esac
	state=$({ enter_source_of "$1" && is_file "$1" && print_open_state 9<"$1"; } 2>/dev/null) || state=quiet${nl}0$nl-
	print_name "$state$nl$1"
)
# Takes an entry of observe_file.
reread_file() (
	rest=${1#*"$nl"} && seen_size=${rest%%"$nl"*}
	rest=${rest#*"$nl"} && seen_digest=${rest%%"$nl"*}
	set -- "${rest#*"$nl"}"
	changed=$1 last_size="" attempts=0 other_names=""
	enter_source_of "$1" || exit
	is_file "$1" && links=$(stat -c %h "$1" 2>/dev/null) || exit 0
	if [ "$links" -gt $own_links ] || has_line "$hard_links" "$1"; then
		# A new or removed hard link also counts as a change.
		[ "$(stat -c %Y "$1")" -ge "$dump_start" ] 2>/dev/null || exit 0
		if has_gnu_tar; then other_names=$(walk print_other_name); else attempts=$max_rereads; fi
	fi
	while is_file "$1" && [ $((attempts += 1)) -le $max_rereads ]; do
		reread_once 9<"$1" || continue
		# The other names of the file keep its first copy.
		[ "$other_names" ] && break
		exit 0
	done
	# backup.rs knows this text.
	! is_file "$1" || report_problem "a file kept changing while it was read: $(shown "$1")"
)
# Rereads the list of names $1. One pause serves all files that only grow.
reread_files() {
	local observed
	observed=$(each_name observe_file "$1")
	case $nl$observed in *"${nl}busy"*) sleep 1 ;; esac
	each_name reread_file "$observed"
}
