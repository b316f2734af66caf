errors='' is_first=1
unset hazard
read_users "$@"
[ "$persist" ] || report_saved_accounts "$@"
if [ "$mode" = check ]; then
	plan check
	finish
fi
plan begin
[ "$commands" ] || { plan accounts && finish; }
# A server that cannot save is refused before its first account. Later, a failed save must not block a revocation.
case $users in *"user $mark "*) is_first= ;; *) save "$@" || fail "$(unsaved)" ;; esac
send_commands "$@"
read_users "$@"
plan accounts
require_commands "$@"
if save "$@"; then
	if [ "$rows" ]; then commands="ACL SETUSER $mark resetkeys"; else commands="ACL DELUSER $mark"; fi
	require_commands "$@"
	save "$@" && finish
fi
add_failures "* $(unsaved)"
report_saved_accounts "$@"
finish
