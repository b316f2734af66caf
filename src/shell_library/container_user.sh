# shellcheck shell=sh disable=SC2086,SC2154
# Resolves a user in the files of a container, as its engine does.
#
# Needs: PRELUDE, $engine
# Provides: resolve_user

# Prints fields 3 and 4 of the line for $3 in the file /etc/$2 of container $1.
look_up() {
	$engine cp "$1:/etc/$2" - 2>/dev/null | tar -xO 2>/dev/null |
		awk -F: -v name="$3" '$1 == name || $3 == name { print $3 ":" $4; exit }'
}
# Prints the IDs for the value $2 of USER in container $1.
resolve_user() {
	name=${2%%:*} group=""
	name=${name:-0}
	ids=$(look_up "$1" passwd "$name")
	case $ids,$name in ?*,*) ;; *,*[!0-9]*) fail "the image has no user $name in /etc/passwd" ;; *) ids=$name:0 ;; esac
	case $2 in *:*[!0-9]*) group=$(look_up "$1" group "${2#*:}" | cut -d: -f1) ;; *:*) group=${2#*:} ;; esac
	echo "${ids%:*}:${group:-${ids#*:}}"
}
