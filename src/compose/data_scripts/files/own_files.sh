# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2154,SC3043
# Looks for a persistent file that no release would bring back. $excluded has a line for each path to pass over.
# So has $declared_caches for each pattern.

is_excluded() {
	local name="$1"
	case $name in *-wal | *-shm | *-journal) ! has_line "$excluded" "${name%-*}" || return 0 ;; esac
	until has_line "$excluded" "$name"; do
		case $name in */*) name=${name%/*} ;; *) return 1 ;; esac
	done
}
is_declared_cache() {
	local IFS="$nl" svc="$service" caches status=0
	read_caches
	set -f
	is_within_cache "$1" || status=1
	set +f
	return $status
}
# Whether file $1 is the path $2 as the current release delivers it.
is_delivered() {
	local ending="  ./services/$service/$2"
	case $delivered$nl in *"$ending$nl"*) ;; *) return 1 ;; esac
	[ -f "$1" ] && has_line "$delivered" "$(sha256sum <"$1" | cut -c -64)$ending"
}
stop_at_own_file() {
	local name="$path"
	case $1 in *directory) return 0 ;; esac
	[ "$kind" = file ] || name=$path${2#.}
	! is_excluded "$name" && ! is_declared_cache "$name" && ! is_delivered "$2" "$name" || return 0
	printf 'file %s\n' "$(shown "$2")"
	exit
}
find_own_file() (
	locate || exit 0
	kind="file"
	[ ! -d "$real" ] || kind=directory
	delivered=$(grep -sF "  ./services/$service/$path" "$root/current/sums")
	enter_data && walk stop_at_own_file
)
