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

# Valkey 9.1 sends its client an older format, which cannot hold the expiry of a hash field.
needs_native_dump() { field 'db[0-9][0-9]*' | grep -q 'keys_with_volatile_items=[1-9]'; }
print_native_header() {
	# The payload ends with two bytes for its format and eight for a checksum, and the client adds a line break.
	redis FUNCTION DUMP | tail -c 11 | od -An -tu1 -N2 | awk '$2 == 0 { printf "VALKEY%03d", $1 }'
}
await_children() {
	while connect && [ "$(field rdb_bgsave_in_progress)$(field aof_rewrite_in_progress)" != 00 ]; do sleep 0.2; done
}
print_native_dump() {
	locate_server
	# A save that fails would make the server refuse writes.
	bytes=$(field used_memory) && require_disk $((bytes / 1048576 + 16))
	until await_children && reply=$(redis BGSAVE 2>&1); do
		case $reply in *"in progress"* | *"child process"*) ;; *) fail "BGSAVE failed: $reply" ;; esac
	done
	await_children
	[ "$(field rdb_last_bgsave_status)" = ok ] || fail "the server failed to save its keys in $directory"
	as_server cat "$directory/$(setting dbfilename)"
}

# Prints the header of a dump, the bytes in memory and the highest database in use.
on_describe() {
	connect && require_single_server
	if needs_native_dump; then
		header=$(print_native_header)
	else
		header=$(redis --functions-rdb - 2>/dev/null | { head -c 9 && cat >/dev/null; })
	fi
	[ "$header" ] || fail "failed to read the format of the server's dumps"
	echo "$header $(field used_memory) $(list_databases | awk '{ last = $1 } END { print last + 0 }')"
}
on_dump() {
	connect
	! needs_native_dump || { print_native_dump; return; }
	{ messages=$(redis --rdb - 2>&1 >&3); } 3>&1 || fail "$(printf '%s\n' "$messages" | tail -n 1)"
}
