# A service that fails while others are starting may need one of them, so it gets one more try after them.
#
# Held requests wait 50 seconds. To leave time for a rollback, the second try of their service begins within 20
# seconds of the first, and ends within 35.

# The services that have started beside others, those that get a second try, and those that have begun it.
concurrent_services="" retries="" retried_services=""

# Precedes the start of $svc in a group. In a rollback, a service whose turn has yet to come may be broken too.
allow_retry() {
	local job
	read_clock
	say "$now" >"$scratch/first-try.$svc"
	[ -z "$rolling_back" ] || concurrent_services="$concurrent_services $svc"
	for job in $jobs; do concurrent_services="$concurrent_services $svc ${job##* }"; done
}
# Tells the running jobs, which cannot see a later $concurrent_services, that another service may start beside them.
expect_company() {
	local job
	for job in $jobs; do true >"$scratch/company.${job##* }" || :; done
}
may_get_second_try() {
	! has "$retried_services" "$svc" && { has "$concurrent_services" "$svc" || [ -f "$root/run/company.$svc" ]; }
}
has_held_requests_for() {
	[ -z "$rolling_back" ] && has_line "$drained_services" "$svc" || return 1
	read_line "$scratch/first-try.$svc"
	read_clock
	[ $((now - ${first_line:-0})) -ge "$1" ]
}
awaits_retry() { has "$retries" "$svc" && ! has "$retried_services" "$svc"; }

# fail_or_retry STEP CAUSE CODE
fail_or_retry() {
	! awaits_retry || return 0
	if has "$concurrent_services" "$svc" && ! has "$retries" "$svc" && [ "$3" != timeout ] && ! has_held_requests_for 20; then
		retries="$retries $svc"
	else
		fail "$1" "$svc" "$2" "$3" || give_up_service
	fi
}
no_retry_is_pending() {
	local IFS=" " svc
	for svc in $retries; do ! awaits_retry || return 1; done
}

# Starts the second tries that are due, in the order of the plan. After a final failure, no job delays the rollback.
supervise_jobs() {
	local line svc svc_steps svc_apply_timeout svc_check_timeout svc_remove_timeout changes
	may_go_on || { cancel_jobs; return 0; }
	[ "$retries" ] && [ -z "${postpones_retries-}" ] || return 0
	for line in $own_lines; do
		compare_service "$line" "$other_lines"
		if awaits_retry && ! has_job && { no_service_is_starting || has_held_requests_for 20; }; then
			retried_services="$retried_services $svc"
			note "$svc failed while other services were starting, and was started again"
			start_service || give_up_service
		elif has "$retried_services" "$svc" && has_held_requests_for 35; then
			fail check "$svc" "still failing after a second try" exit-1 || give_up_service
		fi
	done
}
