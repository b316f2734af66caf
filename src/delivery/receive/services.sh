# The steps of service $svc. An argument names the release whose commands run.

# The services whose load or apply has started, and the providers whose new grant list is loaded.
load_attempts="" apply_attempts="" loaded_providers=""

# After a failure in this push, $svc stays as it is. Only its grant list is loaded.
is_frozen() { has "$request_frozen" "$svc"; }
# A transfer has stopped $svc, whose data may be outdated here.
is_paused() { [ -f "$root/paused/$svc" ]; }
# The mark of a move has the mode of the directory that it closed. Adopted data may stay in that directory.
end_pause() {
	is_paused || return 0
	read_line "$root/paused/$svc"
	[ -z "$first_line" ] || chmod "$first_line" "$releases/$old/services/$svc/"
	discard "$root/paused/$svc"
}
# Runs those of the steps $2 that $svc has. Activation, rollback and repair differ only in the steps that they select.
# The list is loaded last, since a new provider must start first, and a restart may lose its accounts.
run_steps() {
	local step status=0
	! is_paused || return 0
	for step in apply scale check verify load; do
		has "$2" $step || continue
		"${step}_service" "$1" && continue
		# A rollback still restores the grant list.
		[ "$rolling_back" ] || return 1
		status=1
		has "$2" load || break
		load_service "$1"
		break
	done
	return $status
}

# Between begin_apply and end_apply: the services whose data is bridged.
bridged_services=""

apply_service() {
	local status=0 GRID_OVERLAP_STARTED
	export GRID_OVERLAP_STARTED
	begin_apply "$1" || return 1
	! has_step a || run_step apply "$releases/$1/commands/$svc/apply" "$apply_timeout" "$workdir" || status=1
	end_apply "$1" $status
}
# Sets $workdir, $apply_timeout and $GRID_OVERLAP_STARTED. $2 is "plain" if the timeout need not cover a stop.
begin_apply() {
	local other="$old" is_bridged=""
	GRID_OVERLAP_STARTED=""
	# Another service's restart, such as a database's, may end the temporary instance of a good version.
	[ -z "$apply_attempts" ] || ! counts_overlap || true >"$scratch/overlap.$svc"
	! counts_overlap || read -r GRID_OVERLAP_STARTED <"$scratch/overlap.$svc"
	[ "$1" = "$new" ] || other=$new
	[ "$rolling_back" ] || apply_attempts="$apply_attempts $svc"
	allow_for_stop "$other" "${2-}"
	apply_timeout=$((svc_apply_timeout + stop_time))
	set_aside_container_data "$other" "$1" || return 1
	hand_over_data "$other" "$1" bridged && stop_processes "$other" "$1" || return 1
	[ -z "$is_bridged" ] || bridged_services="$bridged_services $1/$svc"
	update_initial_files "$other" "$1" || return 1
	[ "$1" != "$new" ] || begin_deployment
	has_step a || return 0
	[ "$rolling_back" ] || reload_units_after_pause
	begin_start "$1"
	mark_applying "$1"
	mark_start apply
	select_workdir "$1" active
	#@ apply
	return 0
}
# $2 is the status of `apply`.
end_apply() {
	local other="$old" status="$2" is_bridged=""
	[ "$1" = "$new" ] || other=$new
	if has_step a; then
		#@ applied
		end_command "$1"
		[ "$status" != 0 ] || release_units "$other" "$1" || status=1
		restore_directory_links "$1" || status=1
	else
		release_units "$other" "$1" || status=1
	fi
	! has "$bridged_services" "$1/$svc" || hand_over_data "$other" "$1" || status=1
	forget_discarded_data
	[ "$1" != "$new" ] || end_first_apply
	return "$status"
}
# Stops the processes that release $1 generated, if release $2 has none to replace them.
stop_processes() {
	[ -f "$releases/$1/commands/$svc/stop" ] && [ ! -f "$releases/$2/commands/$svc/stop" ] || return 0
	select_workdir "$2" active
	warn_of_running_jobs "$1"
	run_step apply "$releases/$1/commands/$svc/stop" $((svc_remove_timeout + stop_time)) "$workdir"
}
# Reloads the `units` that release $1 has and release $2 lacks, now that their files have left.
release_units() {
	local GRID_UNITS
	[ -f "$releases/$1/commands/$svc/release" ] || return 0
	read_line "$releases/$2/commands/$svc/units"
	GRID_UNITS=$first_line
	read_line "$releases/$1/commands/$svc/units"
	[ "$first_line" != "$GRID_UNITS" ] || return 0
	export GRID_UNITS
	# The restored files of a package may have a default site on the balancer's port.
	reconcile_web_servers
	run_step release "$releases/$1/commands/$svc/release" "$svc_remove_timeout" /
}
# `apply` starts the stopped `units` in their listed order, while a running one may still point to the old copy of the
# data. The script "release" reloads just the running ones. `apply` repeats a reload that fails, and reports it.
reload_units_after_pause() {
	local GRID_SCRIPT="$releases/$new/commands/$svc/release"
	[ -f "$GRID_SCRIPT" ] && has "$changes" new || return 0
	list_directory "$root/paused"
	[ "$entries" ] || [ -s "$releases/$new/.former" ] || return 0
	export GRID_SCRIPT
	announce apply "$svc" "$svc_apply_timeout"
	say "exec sh \"\$GRID_SCRIPT\" >/dev/null 2>&1" >"$scratch/reload" &&
		run_script "$scratch/reload" "$svc_apply_timeout" /
}
# Announces the check, and sets $workdir. Fails if there is none to run.
begin_check() {
	has_step c || return 1
	if is_listed shut-out "$1/$svc"; then
		[ "${2-}" = quietly ] || report "note skipped the check of $svc: one of its accounts is closed"
		return 1
	fi
	announce check "$svc" "$svc_check_timeout"
	select_workdir "$1" active
	return 0
}
# Runs the check until it passes or times out.
passes_check() {
	begin_check "$@" || return 0
	expect_output "$1"
	retry_check "$releases/$1/commands/$svc/check" "$svc_check_timeout" "$workdir" || return 1
	accept_output "$1"
}
check_service() {
	passes_check "$1" || fail check "$svc" "$run_error" "$run_code" || return
	watch_overlap
}

# Sets $list and $list_commands to the grant list in force with release $1, and the directory of its scripts.
select_list() {
	list=$releases/$1/$svc_list list_commands=$releases/$1/commands/$svc
	[ ! -f "$root/lists/$1/$svc/list" ] || list=$root/lists/$1/$svc/list list_commands=$root/lists/$1/$svc
}
# Loads and verifies $list, in $workdir. A load that has printed "grid-verified" has read the accounts back itself.
load_list() {
	#@ load
	run_load || return 1
	#@ loaded
	[ -f "$list_commands/verify" ] && ! is_partly_loaded && [ ! -f "$scratch/verified.$run_count" ] || return 0
	announce read-back "$svc" "$svc_load_timeout"
	retry_script "$list_commands/verify" "$svc_load_timeout" "$workdir" "$list" || tolerate_if_frozen ||
		fail check "$svc" "the grant list was loaded, but verification failed: $run_error" "read-back $run_code"
}
load_service() {
	has_step l || return 0
	[ "$rolling_back" ] || load_attempts="$load_attempts $svc"
	select_list "$1"
	select_workdir "$1" active
	load_list || { [ -z "$rolling_back" ] || failed_providers="$failed_providers $svc"; return 1; }
	record_load "$1" || return 1
	[ "$rolling_back" ] || has "$loaded_providers" "$svc" || { is_frozen && is_partly_loaded; } || report "loaded $svc"
}
# Loads the grant list only if the provider differs from it.
verify_service() {
	has_step l || return 0
	select_list "$1"
	if [ ! -f "$root/lists/$1/$svc/unknown" ]; then
		[ -f "$list_commands/verify" ] || return 0
		announce read-back "$svc" "$svc_load_timeout"
		select_workdir "$1" active
		run_script "$list_commands/verify" "$svc_load_timeout" "$workdir" "$list" && return
	fi
	report_repair "$svc: its accounts differed from its grant list"
	load_service "$1"
}
# Saves the new grant list of $svc, from release directory $1, for use with $old.
keep_list() {
	local source="$1/$svc_list" kept="$root/lists/$old/$svc"
	[ ! -f "$1/swap/$svc_list" ] || source=$1/swap/$svc_list
	set -- "$1/commands/$svc/load" "$1/manifest.json" "$1/commands/$svc/verify"
	[ -f "$3" ] || set -- "$1" "$2"
	[ ! -f "$root/lists/$new/$svc/unknown" ] || set -- "$@" "$root/lists/$new/$svc/unknown"
	rm -rf "$scratch/list"
	mkdir -m 700 "$scratch/list" && ln "$source" "$scratch/list/list" && ln "$@" "$scratch/list/" &&
		make_private "$root/lists" && mkdir -p "${kept%/*}" && rm -rf "$kept" && mv -T "$scratch/list" "$kept"
}

# Closes the provider's accounts, unless they remain in use.
close_accounts() {
	list_commands=$releases/$1/commands/$svc
	list=$list_commands/empty
	has_step l && [ -f "$list" ] || return 0
	if is_listed goes-on "$svc"; then
		note "$svc is still provided at the same host: its accounts stay open"
	else
		select_workdir "$1"
		load_list
	fi
}
# Runs the remove command, and uninstalls the files that the install lines $2 have and $3 lack.
remove_service() {
	allow_for_stop "$1"
	warn_of_running_jobs "$1"
	set_aside_container_data "$1" - || ignore_if_forgotten "setting aside its data" || return 1
	if has_step r; then
		select_workdir "$1"
		#@ remove
		run_remove "$1" || ignore_if_forgotten "its remove command" || ignore_if_site_never_ran || return 1
		#@ removed
	elif has_step a && [ ! -f "$releases/$1/commands/$svc/release" ]; then
		note "$svc has no remove command: its processes may still be running"
	fi
	uninstall_files "$2" "$3" "S$tab$svc$tab" && { release_units "$1" - || ignore_if_forgotten "reloading its units"; }
}
# Without a supervisor, a new site's `remove` fails as its `apply` did.
ignore_if_site_never_ran() {
	[ "$rolling_back" ] && [ "$failure_service" = site ] && [ "$svc" = site ] && [ -f "$workdir/peers.toml" ] &&
		! (set +f && grep -qs "services/site/site[.]toml" /proc/[0-9]*/cmdline) && clear_failure
}
# Ignores the failure of step $1 for a forgotten service.
ignore_if_forgotten() {
	is_listed said-gone "$svc" && [ "$failure_service" = "$svc" ] || return 1
	note "removed forgotten service $svc, although $1 failed ($failure_text)"
	clear_failure
}
