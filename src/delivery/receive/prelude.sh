# The receiver runs on a machine to receive a release or to answer a query. docs/receiver.md describes its protocol and
# the layout of the root. script.rs joins these files, without comments and indentation, after the request_* fields that
# protocol/request.rs defines. main.sh has the entry points. A line "#@ NAME" marks a point where a test can kill it.
#
# Crash safety: each state change is one rename. After a power loss a renamed file can be empty, so data is synced
# before the state change that refers to it, and the change before it is acknowledged.
#
# Quoting: service names match [a-z0-9-]. Delivered paths may contain anything except control characters and
# backslashes. Lists have one item per line: IFS is a newline and globbing is off, so an unquoted list is split safely.
#
# Portability: dash, bash and BusyBox have "local", "-ef" and "-nt". A local variable is also visible to callees.
#
# Performance: starting processes (1 to 2 ms each) dominates, so built-ins are preferred to commands and subshells.
#
# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2086,SC2119,SC2120,SC2154,SC2317,SC3013,SC3043
set -uf
umask 022
nl="
"
tab="	"
IFS=$nl
PATH=${PATH:-/usr/bin:/bin}:/usr/local/sbin:/usr/sbin:/sbin
root=$request_root
releases=$root/releases scratch=$root/run staging=$root/run/new

# Whether $1, a list of words separated by spaces, has the word $2.
has() { case " $1 " in *" $2 "*) ;; *) return 1 ;; esac }
# Whether the list $1 has the line $2.
has_line() { case $nl$1$nl in *"$nl$2$nl"*) ;; *) return 1 ;; esac }
exists() { [ -e "$1" ] || [ -L "$1" ]; }
is_directory() { [ -d "$1" ] && ! [ -L "$1" ]; }
is_file() { [ -f "$1" ] && ! [ -L "$1" ]; }
make_private() { [ -d "$1" ] || mkdir -m 700 "$1"; }
short_sleep() { sleep "$1" || sleep 1; }
# Sets $now to the seconds since the machine started.
read_clock() {
	IFS=" " read -r now _ </proc/uptime
	now=${now%%.*}
}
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
