# shellcheck shell=sh disable=SC2034,SC2154
# Precedes the load of a server whose admin password grid sets, and changes that password to the one in $list.
list=$(cat && echo .) || exit
password=${list%%"
"*}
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
		remember "$password" && add_password "$password" && { sed 1d "$known" | drop_passwords || exit; }
	else
		[ "$owns_password" ] && remember "$password" && replace_only_password
	fi && printf '%s\n' "$password" | write_private "$known"
}
if [ -z "$has_admin" ]; then
	drop_own_passwords
elif [ "$(cat "$known" 2>/dev/null)" != "$password" ]; then
	change_password
fi
