# shellcheck shell=sh disable=SC2016,SC2086
# Chooses among the addresses of a host name. Clients pass over one that drops packets, but bash and nc wait for it.
#
# Needs: PRELUDE, and bash or nc
# Provides: try_connection, print_working_address

# try_connection SECONDS HOST PORT: sends no data.
try_connection() {
	if installed bash; then
		timeout "$1" bash --norc -c ': <>"/dev/tcp/$0/$1"' "$2" "$3"
	else
		timeout "$1" nc -vz "$2" "$3"
	fi </dev/null
}
# Prints the first address of the host $1 that connects at port $2, or else one that refuses, or else $1.
print_working_address() (
	case $1 in localhost | *:*) found="" ;; *[!0-9.]*) found=$(timeout 5 getent ahosts "$1" 2>/dev/null) ;; *) found="" ;; esac
	chosen=$1 port=$2
	[ -z "$found" ] || found=$(echo "$found" | cut -d' ' -f1 | uniq | head -n 8)
	set -- $found
	[ $# -lt 2 ] || for address; do
		if error=$(try_connection 2 "$address" "$port" 2>&1); then chosen=$address && break; fi
		case $error in *"Connection refused"*) chosen=$address ;; esac
	done
	echo "$chosen"
)
