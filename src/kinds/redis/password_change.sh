# shellcheck shell=sh disable=SC2034,SC2154
# Precedes the load of a server whose admin password grid sets, and changes that password to the one in $list.
list=$(cat && echo .) || exit
password=${list%%"
"*}
replace_own_passwords() {
	add_password "$password"
	sed 1d "$known" | while IFS= read -r former; do
		# The server may never have got it.
		printf '<%s' "$former" | redis -x ACL SETUSER default >/dev/null 2>&1
	done
	save_passwords
}
replace_only_password() {
	while IFS= read -r candidate; do
		[ "$(redis PING 2>/dev/null </dev/null)" = PONG ] || continue
		[ "$(wc -l <"$known")" -gt 1 ] || return 0
		reply=$(printf %s "$password" | redis -x CONFIG SET requirepass 2>&1) || fail "failed to change the password: $reply"
		candidate=$password
		save_passwords
		return
	done <"$known"
	return 1
}
change_password() {
	if has_machine_password; then
		remember "$password" && replace_own_passwords
	else
		[ "$owns_password" ] && remember "$password" && replace_only_password
	fi && printf '%s\n' "$password" | write_private "$known"
}
[ "$(cat "$known" 2>/dev/null)" = "$password" ] || change_password
