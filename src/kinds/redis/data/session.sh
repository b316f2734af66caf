# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# Reads the live server. The whole server is one item.
#
# The number of a copy is in the name of a function, which travels with the keys, and which no consumer can delete.

redis() { eval "$client \"\$@\"" </dev/null; }
# Prints the reply to a command, or fails with it.
ask() {
	reply=$(redis "$@" 2>&1) || fail "$1 failed: $reply"
	printf '%s\n' "$reply" | tr -d '\r'
}
field() { printf '%s\n' "$info" | sed -n "s/^$1://p"; }
setting() { ask CONFIG GET "$1" | sed -n 2p | grep . || fail "failed to read the server's setting $1"; }

# The load records each password that grid sets. The source of a move may have one that is no longer declared.
use_recorded_password() {
	while IFS= read -r REDISCLI_AUTH; do
		export REDISCLI_AUTH
		case $(redis PING 2>&1) in *NOAUTH*) ;; *) return 0 ;; esac
	done <<-END
		$(cat "$root/setup/.$service.redis" "/etc/grid-servers/redis-$port/password" 2>/dev/null)
	END
}
# Sets $info, once the server has loaded its files. The timeout of the action bounds the wait.
connect() {
	if [ "${REDISCLI_AUTH-}" = - ] || redis PING 2>&1 | grep -q NOAUTH; then use_recorded_password; fi
	while :; do
		info=$(ask INFO) || exit
		[ "$(field redis_version)" ] || fail "the server gave no answer to INFO"
		[ "$(field loading)" = 1 ] || return 0
		sleep 0.2
	done
}
# Prints "DATABASE KEYS EXPIRING" for each database of $info that has keys.
list_databases() { printf '%s\n' "$info" | awk -F '[:=,]' '/^db[0-9]+:/ { print substr($1, 3), $3, $5 }'; }
count_keys() { list_databases | awk '{ sum += $2 } END { printf "%.0f\n", sum }'; }

# Sets $owner to the mark of another provider with accounts on the server, or else to that of this one.
find_owner() {
	users=$(ask ACL LIST) || exit
	owner=$(printf '%s\n' "$users" | sed -n 's/.*(~\(grid\.[^ ]*\) [^(]*$/\1/p' | grep -Fvx "$mark" | head -n 1)
	owner=${owner:-$mark}
}
# A running dump appears as a replica without a port.
require_single_server() {
	[ "$(field role) $(field cluster_enabled)" = "master 0" ] && ! field 'slave[0-9][0-9]*' | grep -qv ',port=0,' ||
		fail "the server is replicated, which \`data = true\` does not support"
}

library() { echo "grid_$(printf %s "$mark" | sha256sum | cut -c1-16)"; }
write_marker() {
	code=$(printf '#!lua name=%s\nredis.register_function("%s", function() end)' "$(library)" "$(library)_$1")
	ask FUNCTION LOAD REPLACE "$code" >/dev/null
}
read_marker() {
	marker=$(ask FUNCTION LIST LIBRARYNAME "$(library)") || exit
	marker=$(printf '%s\n' "$marker" | sed -n "s/^$(library)_//p")
}

on_inspect() {
	connect && find_owner && read_marker
	echo "found $db ${marker:--} $owner $(($(count_keys) > 0))"
}
on_mark() { connect && write_marker "$number"; }
on_count() { connect && echo "count $(count_keys)"; }

# Prints the header of a dump, the bytes in memory and the highest database in use.
on_describe() {
	connect && require_single_server
	# The payload ends with two bytes for its format and eight for a checksum, and the client adds a line break.
	format=$(redis FUNCTION DUMP | tail -c 11 | od -An -tu1 -N2 | awk '$2 == 0 { print $1 }')
	[ "$format" ] || fail "failed to read the format of the server's dumps"
	if [ "$format" -lt 80 ]; then printf REDIS%04d "$format"; else printf VALKEY%03d "$format"; fi
	echo " $(field used_memory) $(list_databases | awk '{ last = $1 } END { print last + 0 }')"
}
on_dump() {
	connect
	{ messages=$(redis --rdb - 2>&1 >&3); } 3>&1 || fail "$(printf '%s\n' "$messages" | tail -n 1)"
}
