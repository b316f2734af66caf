# shellcheck shell=sh disable=SC2154,SC3043
# Recognises SQLite databases.
#
# Needs: BASICS; for print_paged_files, $directory, a newline as IFS and `set -f`
# Provides: is_sqlite, is_journal, print_paged_files

is_sqlite() { is_file "$1" && [ "$(timeout 10 head -c 15 -- "$1")" = "SQLite format 3" ]; }
is_journal() { case $1 in *-wal | *-shm | *-journal) is_sqlite "${1%-*}" ;; *) return 1 ;; esac }
# Prints the arguments that may be databases, which saves a process for most other files: their size is a whole number
# of pages, and one of them has the header.
print_paged_files() {
	local line paged="" headers
	for line in $(cd "$directory" && stat -c "%s %n" -- "$@"); do
		[ "${line%% *}" = 0 ] || [ $((${line%% *} % 512)) != 0 ] || paged=$paged${line#* }$nl
	done
	[ "$paged" ] || return 0
	# shellcheck disable=SC2086 # a list
	headers=$(cd "$directory" && { timeout 60 head -qc 15 -- $paged </dev/null || echo SQLite; } | LC_ALL=C tr -cd A-Za-z)
	case $headers in *SQLite*) printf %s "$paged" ;; esac
}
