# Returns from $new to $old. Each step continues after errors. The file "undo" lets a later run resume: it has the
# releases, the cause, and the lists $loaded_providers, $load_attempts and $apply_attempts, in which "*" means unknown.
#
# A list that has loaded stays in force after a rollback, in `lists/`. Any later send replaces it, also a send of the
# current release.
# If only commands failed, the rollback ends and names their services in lines `step down SERVICE`. The controller then
# has only those applied again.

rolling_back="" kept_lists="" failed_providers="" files_restored="" down_services=""

# Succeeds once every file is restored. The services whose commands have failed are then in $down_services.
roll_back() {
	local rolling_back=1 status=0 cause_step="$failure_step" cause_service="$failure_service" cause_text="$failure_text"
	local exhausted="" damaged=""
	announce roll-back - 20
	! is_exhausted || exhausted=1
	release_space
	write_durably "$root/undo" "$new $old$nl$cause_step $cause_service $cause_text$nl$loaded_providers$nl$load_attempts$nl$apply_attempts" ||
		[ -f "$root/undo" ] || mv -T "$scratch/undo" "$root/undo" || mark_broken
	#@ undo
	clear_failure
	down_services=""
	keep_loaded_lists
	withdraw_new_services || status=1
	#@ back-left
	files_restored=1
	restore_files || status=1 files_restored=""
	[ -z "$damaged" ] || repair_damaged_links "$damaged" || status=1
	unload_units
	restarting=$apply_attempts
	update_services "$old" "$old_services" "$new_services" select_old_steps
	each_new_service own_late_data || status=1
	#@ back-applied
	[ $status = 0 ] && mark_down || return 1
	[ -z "$failure_step" ] || [ "$recovering" ] || report_failure
	failure_step=$cause_step failure_service=$cause_service failure_text=$cause_text
	finish_rollback
}
# The controller may miss the result of this run, and then asks.
mark_down() {
	local svc line
	for line in $old_services; do
		parse_service "$line"
		! has "$failed_providers" "$svc" || mark_list_unknown "$old" || return 1
	done
	[ -z "$down_services" ] || write_durably "$releases/$old/.down" "$down_services"
}
# The controller applies the services $1 again in a later send.
report_down() {
	local IFS=" " name
	for name in $1; do announce down "$name" 20; done
}
finish_rollback() {
	[ -z "$unsynced" ] || sync_disks || stop_unsynced
	report_kept_lists
	report_down "$down_services"
	rm -f "$root/undo"
	leave_servers "$new" "$old_services"
	delete_backups "$new_installs" "$old_installs"
	discard_new_release
}
# Makes the next send apply every service of $old.
mark_broken() {
	[ "$old" = - ] || [ -f "$releases/$old/.broken" ] || mv -T "$releases/$old/.applied" "$releases/$old/.broken" ||
		true >"$releases/$old/.broken"
	rm -f "$releases/$old/.applied"
}

# Existing providers keep the lists that loaded, so that a rollback reopens no account.
keep_loaded_lists() {
	local line
	kept_lists="" failed_providers=""
	for line in $old_services; do
		parse_service "$line"
		has_step l && has "$loaded_providers" "$svc" && select_service "$new_services" "$svc" || continue
		keep_list "$releases/$new" || has "$closed_early" "$svc" || continue
		kept_lists="$kept_lists $svc"
	done
}
report_kept_lists() {
	local IFS=" " name
	for name in $kept_lists; do has "$failed_providers" "$name" || report "kept $name"; done
}
# Whether the attempts $1 include $svc. If they are unknown, any service that the send changes counts.
was_attempted() {
	[ "$1" = "*" ] || { has "$1" "$svc"; return; }
	[ "$changes" ] || [ ! -f "$releases/$old/.applied" ] || has_swaps || has "$drifted_services" "$svc"
}
# Closes the accounts that the send opened. A provider that never got a grant list is skipped, as it may not be running.
# A failed load may have opened some accounts, so closing them is attempted.
close_new_accounts() {
	local earlier="$failure_step"
	if is_first_load; then
		# Any accounts are another store's.
		return 0
	elif has "$loaded_providers" "$svc"; then
		close_accounts "$new"
	elif was_attempted "$load_attempts" && ! close_accounts "$new"; then
		note "$svc may still have open accounts: ${failure_text:-$run_error}"
		[ "$earlier" ] || clear_failure
	fi
}
withdraw_new_services() {
	local line status=0
	reverse "$new_services"
	for line in $reversed; do
		compare_service "$line" "$old_services"
		if ! has "$changes" new; then
			# The service may have become a provider.
			select_service "$old_services" "$svc" && has_step l || { parse_service "$line" && close_new_accounts; } || status=1
			continue
		fi
		if was_attempted "$load_attempts" || was_attempted "$apply_attempts"; then
			close_new_accounts || { status=1 && continue; }
			remove_service "$new" "$new_installs" "$old_installs" && continue
		fi
		uninstall_files "$new_installs" "$old_installs" "$line" || status=1
	done
	return $status
}

restore_files() {
	local status=0
	if [ "$old" = - ]; then
		rm -f "$root/current" || return 1
		current=- current_target=""
		return 0
	fi
	each_new_service begin_start_in_rollback
	each_new_service keep_added_units
	switch_to "$old" || return 1
	#@ back-switched
	announce verify - 0
	damaged=$(print_damaged_links)
	each_new_service own_old_data || status=1
	each_new_service return_data || status=1
	[ -z "$exhausted" ] || each_new_service free_failed_directory
	uninstall_files "$new_installs" "$old_installs" "$old_services" || status=1
	install_files "$old" "$old_installs" "$new_installs" || status=1
	return $status
}
return_data() { has "$changes" new || hand_over_data "$new" "$old"; }
# The old version needs room to start.
free_failed_directory() {
	select_directory "$releases/$new"
	! is_directory "$directory" || is_live "$directory" || has "$changes" new || { delete_directory && empty_trash; } || :
}
# Prints the files of $old that the failed version changed through a hard link.
print_damaged_links() {
	local path svc relative
	drift=$(print_failed_sums "$(cd "$releases/$old" && sha256sum -c sums)")
	drop_exempt_drift "$releases/$old" "$releases/$new"
	for path in $drift; do
		split_path "$path"
		[ ! "$releases/$old/$path" -ef "$releases/$new/$path" ] || is_live "$releases/$new/services/$svc" || say "$path"
	done
}
# Both versions have these files, so the controller can send them.
repair_damaged_links() {
	local kept_services="" drift="$1" modified="$1"
	[ -z "$recovering" ] && [ "$transfer" = delta ] && receive_archive all && set_owners &&
		[ -z "$(print_modified "$staging" "$staging/sums" "$1")" ] && replace_drifted_files ||
		fail verify - "the failed version modified ${1%%"$nl"*}, which it shared with the previous one"
}
print_command_sums() { grep -E "  ./(commands|installs)/$svc/" "$releases/$1/sums"; }
# Whether $svc works with a new account, in the same directory and with the same commands, while its old one is closed.
has_left_closed_account() {
	local sums
	has "$activated_services" "$svc" && has "$kept_services" "$svc" && ! has_step l &&
		is_listed shut-out "$old/$svc" && ! is_listed shut-out "$new/$svc" &&
		sums=$(print_command_sums "$old") && [ "$sums" = "$(print_command_sums "$new")" ]
}
select_old_steps() {
	steps=""
	if has_left_closed_account; then
		# A restart would lock the service out until the next send.
		release_requests
	elif was_attempted "$apply_attempts"; then
		steps="apply check load"
	elif was_attempted "$load_attempts" && ! has "$kept_lists" "$svc"; then
		steps=load
	else
		# The web service was drained, but its turn never came.
		release_requests
	fi
	add_scale_step
}
