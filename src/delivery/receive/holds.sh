# The controller takes each of $request_web_services out of its managed balancers only for its own turn.
# If no other machine has the service, the balancers hold its requests meanwhile.
# Without an answer the send goes on, so a lost controller causes no rollback.

drained_services=""

# Sends the line $1, and sets $reply.
ask_controller() {
	say "$1"
	reply=$(timeout 120 head -n 1)
	# A late answer must not count as other input.
	[ "$reply" ] || exec </dev/null
}
is_web_service() { [ -z "$recovering" ] && has "$request_web_services" "$svc"; }
hold_requests() {
	local reply web_service="$svc"
	is_web_service && ! has_line "$drained_services" "$svc" || return 0
	while ask_controller "hold $web_service" && [ "$reply" = wait ]; do collect_jobs; done
	[ "$reply" != abort ] || [ "$rolling_back" ] || fail switch - "failed to drain $web_service" || return
	drained_services=$drained_services$web_service$nl
}
# Holds the requests of the web services that need the provider $svc, and that are about to restart anyway.
hold_consumers() {
	local provider="$svc" svc line
	for line in $new_services; do
		svc=${line#S"$tab"} && svc=${svc%%"$tab"*}
		[ -d "$root/current/services/$svc/bindings/$provider" ] && has "$restarting" "$svc" || continue
		hold_requests || return 1
	done
}
# A web service whose turn comes first is drained before the switch, so that its old process serves no new file.
hold_first_requests() {
	local line first=""
	[ "$request_web_services" ] && [ -z "$applies_all" ] || return 0
	for line in $new_services; do
		compare_service "$line" "$old_services"
		if has "$changes" load || find_dropped_units; then return 0; fi
		[ "$changes" ] && [ -z "$first" ] || continue
		if is_web_service && has "$changes" apply; then first=$line; else is_independent || return 0; fi
	done
	[ -z "$first" ] || { parse_service "$first" && hold_requests; }
}

has_balancers() {
	list_directory "$releases/$1/commands/$svc"
	case $entries in */web.port.*) ;; *) return 1 ;; esac
}
# A web service that has passed its check is still rolled back if the controller finds that a balancer has lost it.
confirm_reach() {
	local reply
	[ -z "$rolling_back" ] && [ "$new" != "$old" ] && ! is_listed shut-out "$new/$svc" || return 0
	# With an overlap, the balancers connect to the same hop as before.
	has_balancers "$new" && has_balancers "$old" && ! can_overlap || return 0
	ask_controller "started $svc"
	[ "$reply" != abort ] || fail check "$svc" "a balancer cannot reach the new version"
}
release_requests() {
	local web_service others=""
	has_line "$drained_services" "$svc" || return 0
	confirm_reach || return 1
	for web_service in $drained_services; do [ "$web_service" = "$svc" ] || others=$others$web_service$nl; done
	drained_services=$others
	expose_held_service
	announce activated "$svc" 20
}
