# shellcheck shell=sh disable=SC2154,SC3043
# Recognises SQLite databases.
#
# Needs: BASICS; for print_paged_files, $directory, a newline as IFS and `set -f`
# Provides: is_sqlite, print_paged_files

is_sqlite() { is_file "$1" && [ "$(timeout 10 head -c 15 -- "$1")" = "SQLite format 3" ]; }
# Prints the arguments whose size is a whole number of database pages, which saves a process for most other files.
print_paged_files() {
	local line
	for line in $(cd "$directory" && stat -c "%s %n" -- "$@"); do
		[ "${line%% *}" = 0 ] || [ $((${line%% *} % 512)) != 0 ] || say "${line#* }"
	done
}
