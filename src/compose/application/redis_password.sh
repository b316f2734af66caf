# shellcheck shell=sh disable=SC2154
# Precedes the load of a Redis server whose password grid sets, and changes that password to the one in $list.
#
# $known lists the passwords that the server may have, so no interruption or rollback locks grid out.
list=$(cat && echo .) || exit
password=${list%%"
"*}
case $GRID_RELEASE in */current/services/*) known=${GRID_RELEASE%/current/services/*} ;; *) known=${GRID_RELEASE%/releases/*} ;; esac
known=$known/setup/.$service.redis
client=$(command -v redis-cli || command -v valkey-cli)
redis() { REDISCLI_AUTH=$candidate "$client" -e --raw -p "$port" "$@"; }
remember() (umask 077 && mkdir -p "${known%/*}" && cat >"$known.new" && sync "$known.new" && mv "$known.new" "$known")
change_password() {
	{ printf '%s\n' "$password" && cat "$known" 2>/dev/null; } | awk '!seen[$0]++' | remember || exit
	while IFS= read -r candidate; do
		[ "$(redis PING 2>/dev/null </dev/null)" = PONG ] || continue
		if [ "$(wc -l <"$known")" -gt 1 ]; then
			reply=$(printf %s "$password" | redis -x CONFIG SET requirepass 2>&1) || fail "failed to change the password: $reply"
			candidate=$password
			reply=$(redis CONFIG REWRITE 2>&1) || fail "failed to save the server's configuration: $reply"
			redis ACL SAVE >/dev/null 2>&1
		fi
		printf '%s\n' "$password" | remember
		return
	done <"$known"
}
[ "$(cat "$known" 2>/dev/null)" = "$password" ] || change_password
