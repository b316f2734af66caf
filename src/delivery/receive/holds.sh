# The controller takes each of $request_sites out of its managed balancers only for the site's own turn. If no other
# machine serves the site, the balancers hold its requests meanwhile.
# Without an answer the send goes on, so a lost controller causes no rollback.

held_sites=""

# Sends the line $1, and sets $reply.
ask_controller() {
	say "$1"
	reply=$(timeout 120 head -n 1)
	# A late answer must not count as other input.
	[ "$reply" ] || exec </dev/null
}
is_site() { [ -z "$recovering" ] && has "$request_sites" "$svc"; }
hold_site() {
	local reply site="$svc"
	is_site && ! has_line "$held_sites" "$svc" || return 0
	while ask_controller "hold $site" && [ "$reply" = wait ]; do collect_jobs; done
	[ "$reply" != abort ] || [ "$rolling_back" ] || fail switch - "failed to drain $site" || return
	held_sites=$held_sites$site$nl
}
# Holds the sites that need the provider $svc, and that are about to restart anyway.
hold_consumers() {
	local provider="$svc" svc line
	for line in $new_services; do
		svc=${line#S"$tab"} && svc=${svc%%"$tab"*}
		[ -d "$root/current/services/$svc/bindings/$provider" ] && has "$restarting" "$svc" || continue
		hold_site || return 1
	done
}
# A site whose turn comes first is held before the switch, so that its old process serves nothing from the new files.
hold_first_site() {
	local line first=""
	[ "$request_sites" ] && [ -z "$applies_all" ] || return 0
	for line in $new_services; do
		compare_service "$line" "$old_services"
		if has "$changes" load || find_dropped_units; then return 0; fi
		[ "$changes" ] && [ -z "$first" ] || continue
		if is_site && has "$changes" apply; then first=$line; else is_independent || return 0; fi
	done
	[ -z "$first" ] || { parse_service "$first" && hold_site; }
}

has_balancers() {
	list_directory "$releases/$1/commands/$svc"
	case $entries in */web.port.*) ;; *) return 1 ;; esac
}
# A site that has passed its check is still rolled back if the controller finds that a balancer has lost it.
confirm_reach() {
	local reply
	[ -z "$rolling_back" ] && [ "$new" != "$old" ] && ! is_listed shut-out "$new/$svc" || return 0
	# With an overlap, the balancers connect to the same hop as before.
	has_balancers "$new" && has_balancers "$old" && ! can_overlap || return 0
	ask_controller "started $svc"
	[ "$reply" != abort ] || fail check "$svc" "a balancer cannot reach the new version"
}
release_site() {
	local site others=""
	has_line "$held_sites" "$svc" || return 0
	confirm_reach || return 1
	for site in $held_sites; do [ "$site" = "$svc" ] || others=$others$site$nl; done
	held_sites=$others
	end_deployment
	announce activated "$svc" 20
}
