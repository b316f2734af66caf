# shellcheck shell=sh disable=SC2034,SC2086,SC2154
# The passwords of the default user of the server on $port. A server that grid has installed has that of its machine,
# and beside it the admin password of each mesh.
#
# $known lists the passwords that this mesh may have set, so no interruption or rollback locks grid out or leaves one valid.
state=$states/redis-$port
case $GRID_RELEASE in */current/services/*) known=${GRID_RELEASE%/current/services/*} ;; *) known=${GRID_RELEASE%/releases/*} ;; esac
known=$known/setup/.$service.redis
client=$(command -v redis-cli || command -v valkey-cli)

redis() { REDISCLI_AUTH=$candidate "$client" -e --raw $options -p "$port" "$@"; }
logs_in() { [ "$(redis PING 2>&1 </dev/null)" = PONG ]; }
has_machine_password() { [ -r "$state/password" ] && read -r candidate <"$state/password" && logs_in; }
write_private() (umask 077 && mkdir -p "${1%/*}" && cat >"$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}")
remember() { { printf '%s\n' "$1" && cat "$known" 2>/dev/null; } | awk '!seen[$0]++' | write_private "$known" || exit; }
add_password() {
	reply=$(printf '>%s' "$1" | redis -x ACL SETUSER default 2>&1) || fail "failed to set the password: $reply"
}
# Removes the passwords of the input, unless another provider on the machine has them too.
drop_passwords() {
	while IFS= read -r former; do
		for other in "${known%/*/*/*}"/*/setup/.*.redis; do
			[ "$other" = "$known" ] || ! printf '%s\n' "$former" | grep -qsxFf - "$other" || continue 2
		done
		# The server may never have got it.
		printf '<%s' "$former" | redis -x ACL SETUSER default >/dev/null 2>&1
	done
	save_passwords
}
# For a provider that has left, or no longer has an admin.
drop_own_passwords() {
	if [ -f "$known" ] && has_machine_password; then drop_passwords <"$known" && rm "$known"; fi
}
save_passwords() {
	reply=$(redis CONFIG REWRITE 2>&1) || fail "failed to save the server's configuration: $reply"
	redis ACL SAVE >/dev/null 2>&1 || :
}
