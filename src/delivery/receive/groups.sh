# The order in which an activation or a rollback restarts the services.
#
# Independent services that follow each other form a group, and restart together. Any other service with work to do
# runs alone, after all that precede it.

# The services that this activation or rollback applies.
restarting=""

is_independent() { [ -f "$releases/$new/commands/$svc/independent" ]; }

# update_services RELEASE LINES OTHER_LINES FUNCTION: the function sets $steps for each service.
update_services() {
	local own_release="$1" own_lines="$2" other_lines="$3" line steps group="" has_failed="" has_restarted=""
	for line in $own_lines; do
		compare_service "$line" "$other_lines"
		"$4" || return 1
		[ "$steps" ] || continue
		if has "$steps" apply && can_join_group; then group=$group$line$nl && continue; fi
		run_group
		compare_service "$line" "$other_lines"
		may_go_on || return 1
		run_alone "$steps" || has_failed=1
		may_go_on || return 1
	done
	run_group
	[ -z "$has_failed" ]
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
		hold_site && { ! has_step l || hold_consumers; } || return 1
		if has_workers_to_outrun && ! has_step l && [ -z "${exhausted-}" ]; then
			start_service && await_jobs
			return
		fi
	fi
	run_steps "$own_release" "$1" || return 1
	[ -z "$is_first_load" ] || loaded_providers="$loaded_providers $svc"
	! has "$1" apply || end_turn
}
end_turn() {
	[ "$rolling_back" ] || report "applied $svc"
	release_site
}

# Sites that are held go first. New services disturb nothing, and the others may need them.
run_group() {
	local line held="" added="" sites="" others="" names=""
	set -- $group
	group=""
	for line; do
		compare_service "$line" "$other_lines"
		names=$names$svc$nl
		if has_line "$held_sites" "$svc"; then held=$held$line$nl
		elif has "$changes" new; then added=$added$line$nl
		elif is_site; then sites=$sites$line$nl
		else others=$others$line$nl
		fi
	done
	if [ $# = 1 ]; then
		run_alone "apply check" || has_failed=1
		has "$changes" new || has_restarted=1
		return 0
	fi
	load_units_once $names
	for line in $held $added $sites $others; do
		compare_service "$line" "$other_lines"
		await_turn
		may_go_on || break
		hold_site && start_service || has_failed=1
		has "$changes" new || has_restarted=${has_restarted:-first}
	done
	await_jobs
}
no_site_is_held() { [ -z "$held_sites" ]; }
await_turn() {
	# A bad change that the services share should disturb only the first. A service with a closed account is down already.
	if [ "$has_restarted" = first ] && [ -z "$rolling_back" ] && ! has_line "$held_sites" "$svc" &&
		! is_listed shut-out "$old/$svc"; then
		await_jobs
		has_restarted=1
	fi
	is_site || await_jobs no_site_is_held
	collect_jobs
	await_jobs has_room
}

# Whether the site may serve again before its `apply` has ended.
has_workers_to_outrun() { has_line "$held_sites" "$svc" && [ -f "$releases/$own_release/commands/$svc/ready" ]; }
start_service() {
	local GRID_OVERLAP_STARTED
	export GRID_OVERLAP_STARTED
	begin_apply "$own_release" || return 1
	announce apply "$svc" "$apply_timeout"
	! has_workers_to_outrun || { cat /proc/uptime >"$scratch/applying.$svc" && watch_web_process; }
	start_job apply run_script "$releases/$own_release/commands/$svc/apply" "$apply_timeout" "$workdir"
	#@ in-flight
}
watch_web_process() {
	select_workdir "$own_release" active
	start_job ready run_script "$releases/$own_release/commands/$svc/ready" 30 "$workdir" "$scratch/applying.$svc"
}
on_job_end() {
	local status=0
	select_service "$own_lines" "$svc"
	[ "$run_code" = passed ] || [ "$1" = ready ] || fail "$1" "$svc" "$run_error" "$run_code" || status=1
	case $1 in
	ready)
		[ -s "$scratch/applying.$svc" ] || return 0
		if [ "$run_code" = passed ]; then
			release_site
		elif [ "$run_code" = exit-211 ] && [ -z "$rolling_back" ]; then
			cancel_job apply
			fail apply "$svc" "the web process exited" exit-1
		else
			watch_web_process
		fi
		;;
	apply)
		[ ! -f "$scratch/applying.$svc" ] || true >"$scratch/applying.$svc"
		end_apply "$own_release" $status && may_go_on || { has_failed=1 && return; }
		if begin_check "$own_release"; then
			start_job check retry_script "$releases/$own_release/commands/$svc/check" "$svc_check_timeout" "$workdir"
		else
			end_turn
		fi
		;;
	check) [ $status = 0 ] && watch_overlap && end_turn ;;
	esac || has_failed=1
}
