# The order in which an activation or a rollback restarts the services.
#
# Independent services that follow each other form a group, and restart together. Any other service with work to do
# runs alone, after all that precede it.
#
# A group needs one reload of systemd. Its plain services also share their restart and their watch (watches.sh).

# The services that this activation or rollback applies, and those that have passed their check in this send.
restarting="" activated_services=""

is_independent() { [ -f "$releases/$new/commands/$svc/independent" ]; }

# update_services RELEASE LINES OTHER_LINES FUNCTION: the function sets $steps for each service.
update_services() {
	local own_release="$1" own_lines="$2" other_lines="$3" line steps group="" has_failed="" has_restarted=""
	local concurrent_services="" retries="" retried_services=""
	for line in $own_lines; do
		compare_service "$line" "$other_lines"
		"$4" || return 1
		[ "$steps" ] || continue
		if has "$steps" apply && can_join_group; then group=$group$line$nl && continue; fi
		run_group
		compare_service "$line" "$other_lines"
		may_go_on || return 1
		run_alone "$steps" || repair_unhealthy_service || give_up_service
		may_go_on || return 1
	done
	run_group
	await_jobs
	[ -z "$has_failed" ]
}
give_up_service() {
	has_failed=1
	[ -z "$rolling_back" ] || down_services="$down_services $svc"
}
# A rollback continues after errors.
may_go_on() { [ "$rolling_back" ] || [ -z "$has_failed" ]; }
# A job needs room on the disk. The previous version may have been a provider, or had no `run`.
can_join_group() { is_independent && has_step a && ! has_step l && ! is_paused && [ -z "${exhausted-}" ]; }

run_alone() {
	local is_first_load=""
	[ "$rolling_back" ] || ! is_list_outdated || is_first_load=1
	if has "$1" apply && ! is_paused; then
		! has_new_units || load_units_once "$svc"
		hold_requests && { ! has_step l || hold_consumers; } || return 1
		if may_outrun_workers && ! has_step l && [ -z "${exhausted-}" ]; then
			start_service && await_jobs can_pass_jobs
			return
		fi
	fi
	run_steps "$own_release" "$1" || return 1
	[ -z "$is_first_load" ] || loaded_providers="$loaded_providers $svc"
	! has "$1" apply || end_turn
}
may_outrun_workers() { has_workers_to_outrun || { [ "$rolling_back" ] && [ -f "$releases/$old/commands/$svc/stop" ]; }; }
# A rollback goes on to the next services while workers finish their jobs.
can_pass_jobs() { [ "$rolling_back" ] && no_service_is_starting; }
end_turn() {
	end_start "$own_release"
	[ "$rolling_back" ] || report "applied $svc"
	release_requests || return 1
	[ "$rolling_back$recovering" ] || activated_services="$activated_services $svc"
}

# Web services that are drained go first. New services disturb nothing, and the others may need them.
run_group() {
	local line held="" added="" web_services="" others="" names="" postpones_retries=""
	set -- $group
	group=""
	for line; do
		compare_service "$line" "$other_lines"
		names=$names$svc$nl
		if has_line "$drained_services" "$svc"; then held=$held$line$nl
		elif has "$changes" new; then added=$added$line$nl
		elif is_web_service; then web_services=$web_services$line$nl
		else others=$others$line$nl
		fi
	done
	if [ $# = 1 ]; then
		run_alone "apply check" || give_up_service
		has "$changes" new || has_restarted=1
		return 0
	fi
	load_units_once $names
	find_plain_services $names
	postpones_retries=$rolling_back
	for line in $held $added $web_services $others; do
		compare_service "$line" "$other_lines"
		await_turn
		may_go_on || break
		if has "$plain_services" "$svc"; then
			allow_retry
			queue_restart
		else
			restart_queued
			hold_requests && { allow_retry; start_service; }
		fi || give_up_service
		has "$changes" new || has_restarted=${has_restarted:-first}
	done
	postpones_retries=""
	await_jobs can_pass_jobs
}
no_request_is_held() { [ -z "$drained_services" ] || can_pass_jobs; }
await_turn() {
	# A bad change that the services share should disturb only the first. A service with a closed account is down already.
	if [ "$has_restarted" = first ] && [ -z "$rolling_back" ] && ! has_line "$drained_services" "$svc" &&
		! is_listed shut-out "$old/$svc"; then
		await_jobs
		has_restarted=1
	fi
	is_web_service || await_jobs no_request_is_held
	collect_jobs
	expect_company
	await_jobs has_room
	[ "$rolling_back" ] || no_retry_is_pending || await_jobs
}

# Whether the web service may serve again before its `apply` has ended.
has_workers_to_outrun() { has_line "$drained_services" "$svc" && [ -f "$releases/$own_release/commands/$svc/ready" ]; }
start_service() {
	local GRID_OVERLAP_STARTED
	export GRID_OVERLAP_STARTED
	begin_apply "$own_release" || return 1
	announce apply "$svc" "$apply_timeout"
	if has_workers_to_outrun; then
		{ cat /proc/uptime && say "$svc_check_timeout"; } >"$scratch/applying.$svc" && watch_web_process
	fi
	start_job apply run_script "$releases/$own_release/commands/$svc/apply" "$apply_timeout" "$workdir"
	#@ in-flight
}
watch_web_process() {
	select_workdir "$own_release" active
	start_job ready run_script "$releases/$own_release/commands/$svc/ready" $((svc_check_timeout > 30 ? svc_check_timeout : 30)) \
		"$workdir" "$scratch/applying.$svc"
}
on_job_end() {
	local status=0
	select_service "$own_lines" "$svc"
	[ "$run_code" = passed ] || [ "$1" = ready ] || { status=1 && fail_or_retry "$1" "$run_error" "$run_code"; }
	case $1 in
	ready) [ ! -s "$scratch/applying.$svc" ] || ! may_go_on || on_ready_end ;;
	apply)
		[ ! -f "$scratch/applying.$svc" ] || true >"$scratch/applying.$svc"
		end_apply "$own_release" $status && start_check
		;;
	check) [ $status = 0 ] && watch_overlap && end_turn ;;
	esac || awaits_retry || give_up_service
}
start_check() {
	may_go_on && ! awaits_retry || return 1
	begin_check "$own_release" || { end_turn; return; }
	start_job check retry_check "$releases/$own_release/commands/$svc/check" "$svc_check_timeout" "$workdir"
}
# The codes are those of compose/application/ready.sh. A rollback has no other version to turn to, so it keeps watching.
on_ready_end() {
	case $run_code${rolling_back:+ in rollback} in
	passed*) release_requests; return ;;
	exit-211) fail_or_retry apply "the web process exited" exit-1 ;;
	exit-212 | timeout) fail_or_retry check "still failing after $svc_check_timeout s" exit-1 ;;
	*) watch_web_process; return ;;
	esac
	cancel_job apply
}
