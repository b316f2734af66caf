# A web service that has passed its check is still rolled back if the controller finds that a balancer has lost it.
# Without an answer the new version stays, so a lost controller causes no rollback.

has_balancers() {
	list_directory "$releases/$1/commands/$svc"
	case $entries in */web.port.*) ;; *) return 1 ;; esac
}
confirm_reach() {
	[ -z "$recovering" ] && has "$apply_attempts" "$svc" && ! is_listed shut-out "$new/$svc" || return 0
	# With an overlap, the balancers connect to the same hop as before.
	has_balancers "$new" && has_balancers "$old" && ! can_overlap || return 0
	say "started $svc"
	case $(timeout 120 head -n 1) in
	keep) ;;
	abort) fail check "$svc" "a balancer cannot reach the new version" ;;
	# A late answer must not count as other input.
	*) exec </dev/null ;;
	esac
}
