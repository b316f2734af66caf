# shellcheck shell=sh disable=SC2015,SC2030,SC2031,SC2034,SC2154
# After a change of `port`, the former server keeps the provider's accounts until $has_former_clients is empty.
former_ports=${known%.redis}.former-ports

record_former_port() {
	former=$(sed -n "s/^port='\([0-9]*\)'\$/\1/p" "${known%/setup/*}/current/commands/$service/load" 2>/dev/null |
		head -n 1)
	[ "${former:-$port}" = "$port" ] ||
		{ echo "$former" && cat "$former_ports" 2>/dev/null; } | sort -u | write_private "$former_ports" || exit
}
log_in_somehow() {
	has_machine_password && return
	while IFS= read -r candidate; do logs_in && return; done <<-END
		$(cat "$known" 2>/dev/null)
	END
	# The client goes on without the password if the server has none.
	[ "$(redis PING 2>/dev/null </dev/null)" = PONG ]
}
# A subshell, so that the other functions address the server on port $1.
close_former_accounts() (
	port=$1 state=$states/redis-$1
	log_in_somehow && users=$(redis ACL LIST 2>/dev/null) || exit
	for user in $(printf '%s\n' "$users" | grep -F "(~$mark " | cut -d' ' -f2); do
		redis ACL DELUSER "$user" >/dev/null 2>&1 || exit
	done
	if [ -f "$known" ] && has_machine_password; then drop_passwords <"$known"; else save_passwords; fi
)
leave_former_ports() {
	[ -f "$former_ports" ] && [ -z "$has_former_clients" ] || return 0
	while read -r former <&3; do
		[ "$former" = "$port" ] || [ -z "$(listening_sockets "$former")" ] || may_be_same_server "$former" ||
			close_former_accounts "$former" ||
			fail "failed to close the accounts on the former port $former: delete them there, and then $former_ports"
	done 3<"$former_ports"
	rm "$former_ports"
}
# A proxy may lead both ports to one server, unless grid has made one of them.
may_be_same_server() { [ -z "$(instance_unit "$1")$(instance_unit "$port")" ]; }
