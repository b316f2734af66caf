# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043,SC3067
# Finds, copies and checks SQLite databases.
#
# A copy counts as consistent only if SQLite made it in one transaction, or if neither the database nor its journals
# changed while they were read. SQLite runs on the machine, also for an image: containers share its file locks.
sqlite_lock_seconds=20 max_plain_copies=5

# An encrypted database has no header, but is known by its journals.
is_database() {
	[ "$(head -c 16 "$1" 2>/dev/null | tr '\000' .)" = "SQLite format 3." ] || { [ -f "$1-wal" ] && [ -f "$1-shm" ]; }
}
# Prints the list of the databases in $real, and of the files behind grid's own links, which may be databases.
list_databases() (
	exec 4>&1
	sizes=$(print_candidates | xargs -0 -r stat -c '%s %n' 2>/dev/null)
	IFS=$nl
	set -f
	for line in $sizes; do
		size=${line%% *}
		# A database consists of whole pages, so few other files need to be opened.
		if [ $((size > 0 && size % 512 == 0)) = 1 ] && is_database "${line#* }"; then print_name "${line#* }"; fi
	done
)
print_candidates() {
	if is_plain_tree && [ -z "$(find . -name "*$nl*" 2>/dev/null)" ]; then
		find . -type f -print0 2>/dev/null
	else
		walk print_candidate
	fi
}
# Names that the output of stat cannot carry go straight to the list.
print_candidate() {
	case $1:$2 in
	linked-file:*) print_name "$2" >&4 ;;
	file:*"$nl"*) ! is_database "$2" || print_name "$2" >&4 ;;
	file:*) printf '%s\0' "$2" ;;
	esac
}

has_journal() { [ -f "$1-wal" ] || [ -s "$1-journal" ]; }
# With `journal_mode` MEMORY or OFF, only the lock shows a half-written transaction.
is_half_written() { ! has_journal "$1" && grep -qs "WRITE .*:$(stat -c %i "$1") " /proc/locks; }
print_times() { stat -c '%i %s %y %z' "$1" "$1-wal" "$1-journal" 2>/dev/null || :; }
print_checksums() {
	local suffix
	for suffix in "" -wal -journal; do ! is_file "$1$suffix" || sha256sum <"$1$suffix"; done
}
has_room_for_database() { has_room "$scratch" "$(used_kib "$1" "$1-wal" "$1-journal")"; }
remove_database() { rm -f -- "$1" "$1-wal" "$1-shm" "$1-journal"; }
copy_with_journals() {
	local suffix
	remove_database "$2" && cp -pP -- "$1" "$2" || return
	for suffix in -wal -journal; do ! is_file "$1$suffix" || cp -pP -- "$1$suffix" "$2$suffix" || return; done
}
# Copies database $1 to $2 byte for byte. Times alone are too coarse to prove that nothing changed.
copy_if_unchanged() {
	local before
	before=$(print_times "$1")
	copy_with_journals "$1" "$2" && [ "$(print_times "$1")" = "$before" ] && ! is_half_written "$1" &&
		[ "$(print_checksums "$1")" = "$(print_checksums "$2")" ] && [ "$(print_times "$1")" = "$before" ]
} 2>/dev/null

# Creates $sandbox, the directory in which SQLite writes, for the owner of file $1. A journal that root created could
# lock the application out, so SQLite runs as $sqlite_user if that user can reach the sandbox.
open_sandbox() {
	sandbox=$scratch/sqlite sqlite_user=""
	remove_tree "$sandbox" && mkdir -m 700 "$sandbox" || return
	[ "$(id -u)" = 0 ] && [ ! -O "$1" ] || return 0
	sqlite_user=$(stat -c %u:%g "$1")
	as_sqlite_user test -x "$scratch_path" 2>/dev/null || sqlite_user=""
}
as_sqlite_user() {
	if [ "$sqlite_user" ]; then
		set -- setpriv --reuid "${sqlite_user%:*}" --regid "${sqlite_user#*:}" --clear-groups "$@"
	fi
	"$@" </dev/null
}
# The user owns the sandbox only while the command runs, and so cannot redirect the writes of root.
in_sandbox() (
	cd "$sandbox" || exit
	[ -z "$sqlite_user" ] || chown -hR "$sqlite_user" . || exit
	as_sqlite_user "$@"
	status=$?
	[ -z "$sqlite_user" ] || { chown 0 . && chmod 700 .; } || exit
	exit $status
)
has_python_sqlite() { as_sqlite_user python3 -I -c 'import sqlite3; sqlite3.Connection.backup' 2>/dev/null; }
has_sqlite() { installed sqlite3 || has_python_sqlite; }
without_sqlite="the machine has neither sqlite3 nor Python's module for it; add \"sqlite3\" to \`packages\`"

# Writes database $1 to the file "copy" in the sandbox. Without the open transaction, each write of the application
# would restart the backup. A read-only connection would leave its -wal and -shm files behind.
run_backup() {
	local uri
	uri=file:$(printf %s "$1" | sed 's/%/%25/g; s/?/%3F/g; s/#/%23/g' && echo '?mode=rw')
	if installed sqlite3; then
		in_sandbox sqlite3 -batch -bail -init /dev/null "$uri" \
			".timeout ${sqlite_lock_seconds}000" 'BEGIN; PRAGMA schema_version' '.backup copy'
	elif has_python_sqlite; then
		in_sandbox python3 -I -c '
			import sqlite3, sys
			source = sqlite3.connect(sys.argv[1], uri=True, timeout=int(sys.argv[2]), isolation_level=None)
			source.execute("BEGIN")
			source.execute("PRAGMA schema_version").fetchall()
			copy = sqlite3.connect("copy")
			source.backup(copy)
			source.close()
			copy.close()
		' "$uri" "$sqlite_lock_seconds"
	else
		fail "$without_sqlite"
	fi
}
# Prints "ok", or the first fault of the file "copy" in the sandbox.
run_check() {
	local settings='PRAGMA trusted_schema = OFF; PRAGMA ignore_check_constraints = ON'
	if installed sqlite3; then
		in_sandbox sqlite3 -batch -bail -init /dev/null copy "$settings" 'PRAGMA quick_check(1)'
	else
		in_sandbox python3 -I -c '
			import sqlite3, sys
			copy = sqlite3.connect("copy")
			copy.executescript(sys.argv[1])
			print(copy.execute("PRAGMA quick_check(1)").fetchall()[0][0])
			copy.close()
		' "$settings"
	fi
}
# Sets $verdict. Other errors prove nothing: the application may have extensions, a key or a newer SQLite.
is_sandbox_copy_corrupt() {
	local report
	report=$(run_check 2>&1)
	verdict=${report##*"$nl"}
	case $report in *"*** in database"* | *"disk image is malformed"*) ;; *) return 1 ;; esac
}

# Copies database $1 to $2 through SQLite, with its owner, mode and time. Sets $obstacle on failure.
copy_through_sqlite() {
	open_sandbox "$1" || return
	# The user of a container may be unable to reach its volume from outside. Root's SQLite passes journals on to it.
	as_sqlite_user test -r "$1" || sqlite_user=""
	if ! obstacle=$(run_backup "$1" 2>&1 >/dev/null); then
		obstacle=${obstacle##*"$nl"}
		return 1
	fi
	! is_sandbox_copy_corrupt || corruption=$verdict
	is_file "$sandbox/copy" && remove_database "$2" && mv -T "$sandbox/copy" "$2" &&
		copy_attributes "$1" "$2" && touch -r "$1" "$2"
}
# Copies database $1 to $2 consistently, or sets $obstacle and fails. Sets $corruption if SQLite found any.
snapshot_database() {
	local attempts=0
	obstacle="the disk has no room for a snapshot"
	has_room_for_database "$1" || return
	# An idle database may be an upload, whose bytes must not change.
	! has_journal "$1" && copy_if_unchanged "$1" "$2" && return
	remove_database "$2"
	copy_through_sqlite "$1" "$2" && return
	remove_tree "$sandbox"
	while [ $((attempts += 1)) -le $max_plain_copies ]; do
		copy_if_unchanged "$1" "$2" && return
	done
	remove_database "$2"
	return 1
}
