# Durable writes, deferred deletion, and room for a rollback.
#
# Syncs cover the system's file systems too (shell_library/disks.sh), also after a durable invocation. An installation
# of packages has a record until it is synced (shell_library/package_records.sh), and so has the load of an image.
#
# Before the switch, the receiver reserves 16 inodes and 128 KiB, plus up to 16 MiB for the installed files that it
# replaces. A rollback releases that room, and on an exhausted file system deletes the failed version before it restores
# the old one.

# The directories outside the root with unsynced changes, and the paths to delete at the end.
unsynced="" trash="" late_trash="" late_count=0 has_built_trash="" gnu_timeout="" token_stored="" other_disks=-

# Removes the temporary file of a failed write, and fails.
remove_temporary() {
	rm -f -- "$1" 2>/dev/null
	return 1
}
# Replaces the small file $1 with the line $2.
write_atomically() { say "$2" >"$1.new" && mv -T -- "$1.new" "$1" || remove_temporary "$1.new"; }
# Like write_atomically, but first syncs the content and all earlier writes.
write_durably() { say "$2" >"$1.new" && require_sync && mv -T -- "$1.new" "$1" || remove_temporary "$1.new"; }
write_failed() { fail switch - "$1 cannot be written: ${error:-unknown error}" root-io; }

# Other implementations are applets or links to a multi-call binary.
detect_gnu_timeout() {
	local program
	command -v timeout >&5 && read -r program <&5 || return 0
	case $program in /*) [ -L "$program" ] || [ "$program" -ef "${program%/*}/head" ] || gnu_timeout=1 ;; esac
}
# sync cannot be killed, but GNU's timeout kills itself too. BusyBox's execs its command, so a shell does the waiting.
run_sync() {
	if [ "$gnu_timeout" ]; then
		timeout -s KILL "$request_sync_timeout" sync "$@"
	else
		timeout "$request_sync_timeout" sh -c "sync \"\$@\" & wait \$!" sh "$@"
	fi >/dev/null 2>&1
}
mark_unsynced() { has_line "$unsynced" "$1" || unsynced=$unsynced$1$nl; }
# Precedes a script that may write anywhere.
mark_system_unsynced() {
	local directory
	[ "$other_disks" != - ] || find_other_disks "$root"
	for directory in $other_disks; do mark_unsynced "$directory"; done
}
# Syncs the file systems of the root and of $unsynced. Sets $sync_error on failure.
sync_disks() {
	local directory status=0
	command -v sync >/dev/null || return 0
	announce sync - "$request_sync_timeout"
	set -- "$root"
	for directory in $unsynced; do [ ! -r "$directory" ] || set -- "$@" "$directory"; done
	run_sync -f "$@" || status=$?
	# Plain sync reports no I/O errors, so it is only for a sync that lacks -f.
	if [ $status = 1 ] && ! run_sync -f /proc; then
		status=0
		run_sync || status=$?
	fi
	case $status in
	0) unsynced="" && return ;;
	124 | 137 | 143) sync_error="sync timed out after $request_sync_timeout s" sync_codes=timeout ;;
	*) sync_error="sync exited with $status" sync_codes="" ;;
	esac
	return 1
}
# After a failed sync the state on disk is unknown, and a rollback could not be made durable either.
require_sync() { sync_disks || [ "$rolling_back" ] || stop_unsynced; }
stop_unsynced() {
	clear_failure
	fail sync - "$sync_error" "$sync_codes"
	report_failure
	token_stored="" trash=""
	finish uncertain
}
store_token() {
	[ -z "$token_stored" ] || { require_sync && return; }
	write_durably "$root/token" "$request_token" 2>&6 || read_error || write_failed "the token" || return 1
	token_stored=1
}

discard() { trash=$trash$1$nl; }
# Without root, a directory that a build made read-only must be opened first. Files may be shared, and keep their modes.
remove_trees() { rm -rf -- "$@" || { find "$@" -type d ! -perm -700 -exec chmod u+rwx {} \; ; rm -rf -- "$@"; }; }
# Deletes $trash and the arguments.
empty_trash() {
	[ -z "$trash" ] || announce tidy - 60
	[ -z "$trash$*" ] || remove_trees $trash "$@"
	trash=""
}
# Deleting a large tree takes a third of a send, so its directories move to $late_trash, which is deleted after the result
# is reported. The next contact deletes any rest.
postpone_large_trash() {
	local path
	[ "$trash" ] && [ "$new" = "$current" ] && { [ ${#batches} -gt 131072 ] || [ "$has_built_trash" ]; } && make_private "$releases/.old-$request_id" || return 0
	late_trash=$releases/.old-$request_id
	for path in $trash; do
		late_count=$((late_count + 1))
		case $path in "$releases"/* | "$dependencies"/*) ! is_directory "$path" || mv -T -- "$path" "$late_trash/$late_count" ;; esac
	done
}

# Holds back blocks and inodes, so that a rollback works even if the new version exhausts the file system.
reserve_space() {
	local index
	for index in 0 1 2 3 4 5 6 7 8 9 a b c d e f; do true >"$scratch/reserve.$index"; done
	printf "%${request_reserve}s" "" >"$scratch/reserve.0" || true >"$scratch/reserve.0"
}
release_space() {
	set +f
	rm -f "$scratch"/reserve.*
	set -f
}
# Whether the root's file system has less than 1 MiB or 16 inodes left.
is_exhausted() {
	local IFS=" "
	# shellcheck disable=SC2046 # five numbers
	set -- $(stat -f -c "%a %S %d %c %b" "$root")
	# A file system without a limit reports no blocks or no inodes at all.
	[ $# = 5 ] && [ "$5" -gt 0 ] || return 1
	[ $(($1 * $2)) -lt 1048576 ] || { [ "$3" -lt 16 ] && [ "$4" -gt 0 ]; }
}
