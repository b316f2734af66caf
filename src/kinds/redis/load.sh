# shellcheck shell=sh disable=SC2154
if [ $# = 0 ] || [ "$admin" ]; then
	[ $# != 0 ] || { find_client redis-cli valkey-cli && set -- "$program"; }
	set -- "$@" -h "$host" -p "$port"
	[ -z "$tls" ] || { find_ca && set -- "$@" --tls --sni "$host" --cacert "$ca_file"; }
fi
if [ "$admin" ]; then
	export REDISCLI_AUTH="$password"
	set -- "$@" --user "$admin"
fi
set -- "$@" -e --raw

read_users() { users=$("$@" ACL LIST) || fail "failed to list the accounts" "$users"; }

# Sets $commands to the output of plan.awk for step $1.
plan() {
	commands=$(printf '%s\n' "$rows" end "$users" | awk -v mark="$mark" -v step="$1" "$plan_awk") || fail "$commands"
}

# The client exits with 0 after an error in commands from standard input.
send_commands() {
	[ "$commands" ] || return 0
	replies=$(printf '%s\n' "$commands" | "$@" 2>&1) || fail "$replies"
	[ "$replies" ] || fail "the client ran no commands; \`client\` must forward standard input"
	errors=$(printf '%s\n' "$replies" | awk '!/^(OK|[0-9]*)$/ && !seen[$0]++')
	[ -z "$errors" ] || fail "failed to change the accounts: $errors"
}

save() {
	[ "$persist" ] || return 0
	reply=$("$@" ACL SAVE 2>&1) && return
	case $reply in *"not configured to use an ACL file"*) reply=$("$@" CONFIG REWRITE 2>&1) && return ;; esac
	fail "the accounts would not survive a restart, because the server failed to save them: $reply" \
		"give the server a writable aclfile, or set \`persist = false\` in \`provides\`"
}

info=$("$@" INFO 2>&1) || fail "$info"
case $info in
# After a failed login, the client continues as the default user.
*"AUTH failed"*) fail "$(printf '%s\n' "$info" | grep 'AUTH failed')" ;;
*redis_version:[1-6].*) fail "the server is older than Redis 7, which introduced ACL selectors" ;;
*role:slave*) [ "$replicas" ] || fail "the server is a read-only replica; set \`replicas = true\` in \`provides\` to load accounts into it" ;;
esac

read_users "$@"
if [ "$mode" = check ]; then
	plan check
	exit
fi
plan begin
[ "$commands" ] || exit 0
# A server that cannot save is refused before its first account. Later, a failed save must not block a revocation.
case $users in *"user $mark "*) ;; *) save "$@" ;; esac
send_commands "$@"
read_users "$@"
plan accounts
send_commands "$@"
save "$@"
if [ "$rows" ]; then commands="ACL SETUSER $mark resetkeys"; else commands="ACL DELUSER $mark"; fi
send_commands "$@"
save "$@"
