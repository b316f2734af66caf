# shellcheck shell=sh disable=SC2034,SC2154
# Prints a paragraph of properties for each line of $servers: ID PORT UNIT... The units are the names that
# distributions give that server.
export TZ=UTC LC_ALL=C

# Debian runs each PostgreSQL cluster in a unit of its own, and postgresql.service only starts those.
cluster_unit() {
	pg_lsclusters --no-header 2>/dev/null | awk -v port="$1" '$3 == port { print "postgresql@" $1 "-" $2; exit }'
}
print_server() {
	id=$1 port=$2
	shift 2
	[ "$1" != postgresql ] || set -- "$(cluster_unit "$port")" "$@"
	[ "$1" != redis-server ] || set -- "$(instance_unit "$port")" "$@"
	for unit; do
		[ "$unit" ] || continue
		state=$(systemctl show --property LoadState,Type,ActiveState,SubState,NRestarts \
			--property ExecMainStartTimestamp,MemoryCurrent,CPUUsageNSec -- "$unit" 2>/dev/null)
		case $state in *LoadState=loaded*) printf '\nId=%s\n%s\n\n' "$id" "$state" && return ;; esac
	done
}
# shellcheck disable=SC2086 # words
printf '%s\n' "$servers" | while read -r line; do print_server $line </dev/null; done
