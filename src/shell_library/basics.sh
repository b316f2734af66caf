# shellcheck shell=sh disable=SC2015,SC2034,SC3043
# Tests of files, and lists with one item on each line.
#
# Needs: a newline as IFS and `set -f`, for list_directory, in_chunks and print_toml_items
# Provides: $nl, $tab, say, has, has_line, exists, is_directory, is_file, make_private, read_line, list_directory,
#   in_chunks, select_lines, print_difference, print_toml_items
nl="
"
tab="	"

say() { printf "%s\n" "$1"; }
# Whether $1, a list of words separated by spaces, has the word $2.
has() { case " $1 " in *" $2 "*) ;; *) return 1 ;; esac }
# Whether the list $1 has the line $2.
has_line() { case $nl$1$nl in *"$nl$2$nl"*) ;; *) return 1 ;; esac }
exists() { [ -e "$1" ] || [ -L "$1" ]; }
is_directory() { [ -d "$1" ] && ! [ -L "$1" ]; }
is_file() { [ -f "$1" ] && ! [ -L "$1" ]; }
make_private() { [ -d "$1" ] || mkdir -m 700 "$1"; }
# Sets $first_line to the first line of file $1, or to nothing.
read_line() {
	first_line=""
	[ ! -f "$1" ] || IFS= read -r first_line <"$1" || :
}
# Sets $entries to the paths in directory $1. Only for directories in which no name has a newline.
list_directory() {
	local entry
	set +f
	set -- "$1"/.[!.]* "$1"/*
	set -f
	entries=""
	for entry; do ! exists "$entry" || entries=$entries$entry$nl; done
}
# Calls function $1 with the items of list $2, 200 at a time.
in_chunks() {
	local chunk_action="$1" chunk_list="$2" chunk_item
	set --
	for chunk_item in $chunk_list; do
		set -- "$@" "$chunk_item"
		[ $# -lt 200 ] || { "$chunk_action" "$@" && set --; } || return 1
	done
	[ $# = 0 ] || "$chunk_action" "$@"
}
# Prints the lines that occur once (-u) or several times (-d) in standard input.
select_lines() { LC_ALL=C sort | LC_ALL=C uniq "$1"; }
# Prints the distinct lines $1 that are not among the lines $2.
print_difference() { [ -z "$1" ] || printf "%s\n" "$1" "$2" "$2" "" "" | select_lines -u; }
# Prints the lines $1 as the items of a TOML array.
print_toml_items() {
	local item separator=""
	for item in $1; do
		case $item in *\"*) item="'''$item'''" ;; *) item=\"$item\" ;; esac
		printf %s "$separator$item"
		separator=", "
	done
}
