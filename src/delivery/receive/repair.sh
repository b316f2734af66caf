# Verifies, checks and repairs a release that is already current.

# $1 is "verified" if the release's files were just verified.
repair_release() {
	applies_all="" loaded_providers="" drifted_services="" kept_services="" fresh_services=""
	[ -f "$releases/$current/.applied" ] || applies_all=1
	[ "${1-}" = verified ] || repair_files || return 1
	select_new "$current"
	select_old "$current"
	each_new_service replace_kept_list || return 1
	each_unfrozen_service repair_setup && each_unfrozen_service secure_server && each_unfrozen_service require_units &&
		free_balancer_ports && each_unfrozen_service connect_containers &&
		each_unfrozen_service provide_runtime && each_unfrozen_service link_dependencies &&
		each_unfrozen_service expire_build && each_unfrozen_service build_service &&
		repair_installed_files && repair_services && store_token || return 1
	[ -z "$applies_all" ] || mark_applied
}
repair_files() {
	announce verify - 0
	select_new "$current" && each_new_service restore_directory
	drift=plan
	! load_batches "$releases/$current" || find_drift "$releases/$current" "$releases/$current"
	[ "$drift" ] || return 0
	receive_archive all && select_new "$current" "$staging" && set_owners || return 1
	find_content_drift "$staging" "$staging"
	drop_exempt_drift "$releases/$current" "$staging"
	[ -z "$drift" ] || fail_verification "after the transfer to $root," || return
	each_new_service restore_directory
	find_drift "$releases/$current" "$staging"
	await_controller && replace_drifted_files
}
# A send of the current release asks for that release's own grant list, in place of one that outlasted a rollback. The
# load precedes the steps that could fail. If the server needs a repair first, `verify_service` loads again.
replace_kept_list() {
	local kept="$root/lists/$current/$svc"
	[ -f "$kept/list" ] || return 0
	mark_list_unknown "$current" || return 1
	rm -f "$kept/list"
	[ "$held_token" != "$request_token" ] || report_repair "$svc: it had the grant list of a failed push"
	run_steps "$current" load || clear_failure
}
# Runs `setup` again, in newly received files, if a package or the user is missing.
repair_setup() {
	meets_requirements "$releases/$current" && return
	report_repair "$svc: a package or its user was missing"
	drifted_services="$drifted_services $svc"
	[ "$transfer" = all ] || receive_archive all || return 1
	mark_missing_server "$releases/$current" || return 1
	run_setup "$releases/$current/commands/$svc/setup" "$staging/services/$svc"
}
# Recreates the directory of $svc if it was deleted, and the links to its data.
restore_directory() {
	if ! locate_directory "$releases/$current"; then
		select_directory "$releases/$current"
		rm -f "$directory" "$record.built" "$record.rewritten" "$record.files" "$record.time"
		mkdir -p "$directory"
		read_user "$releases/$current"
		[ -z "$user" ] || chown_to_user "$directory"
	fi
	each_persistent "$releases/$current" restore_link
}
restore_link() { link_if_missing "$directory"; }
# Replaces the files in $drift with those in the staging directory. Those in $modified are set aside first.
replace_drifted_files() {
	local path svc relative release="$releases/$current"
	for path in $drift; do
		heartbeat verify
		svc=${path#*/} && relative=${svc#*/} svc=${svc%%/*}
		case $path in
		services/*)
			{ ! has_line "$modified" "$path" || set_aside_file "$release/services/$svc" "$relative"; } &&
				move_into "$release/services/$svc" "$relative" "$staging/$path"
			;;
		*)
			{ ! is_directory "$release/$path" || rm -rf "${release:?}/$path"; } && relative=$release/$path && mkdir -p "${relative%/*}" &&
				rename "$staging/$path" "$release/$path"
			;;
		esac 2>&6 || read_error || fail verify - "failed to restore $path: $error" root-io || return
		report_restored "$path"
		case $path in services/* | commands/* | installs/*) drifted_services="$drifted_services $svc" ;; esac
	done
}
repair_installed_files() {
	local path
	[ ! -f "$releases/$current/.permissions" ] || record_permissions || return 1
	check_claims && install_files "$current" "$new_installs" "$new_installs" && settle_claims || return 1
	for path in $install_drift; do report_restored "installed file $path"; done
}
fails_former_check() {
	local check="$releases/$old/commands/$svc/check"
	[ -f "$check" ] && begin_check "$new" quietly && ! run_script "$check" "$svc_check_timeout" "$workdir"
}
# Follows the failed check of a service that the send does not apply.
repair_unhealthy_service() {
	[ -z "$rolling_back$recovering" ] && [ "$failure_step" = check ] && has_step a || return 1
	# If the former check fails too, the change is not at fault.
	if has "$steps" scale; then
		has "$unhealthy_services" "$svc"
	else
		[ "$request_may_repair" = 1 ] && [ "$steps" = check ] && fails_former_check
	fi || return 1
	clear_failure
	report_repair "$svc had been unhealthy, and now passes its check"
	require_restartable && run_alone "apply check verify"
}
# Continues past a failed service, but spares its consumers a useless restart.
repair_services() {
	local line unrepaired="" name
	for line in $new_services; do
		compare_service "$line" "$old_services"
		for name in $unrepaired; do [ ! -d "$root/current/services/$svc/bindings/$name" ] || continue 2; done
		repair_service || unrepaired=$unrepaired$svc$nl
		[ -z "$unrepaired" ] || [ "$failure_service" != - ] || break
	done
	[ -z "$unrepaired" ]
}
repair_service() {
	local steps=verify
	! is_paused || return 0
	! is_frozen || { run_steps "$current" verify; return; }
	verify_volumes || return 1
	if [ "$applies_all" ]; then
		steps="apply check load"
	elif has "$drifted_services" "$svc"; then
		steps="apply check verify"
	elif ! passes_check "$current" quietly; then
		report_repair "$svc had been unhealthy, and now passes its check"
		steps="apply check verify"
	fi
	has "$steps" apply || { run_steps "$current" "$steps"; return; }
	require_restartable || return 1
	await_controller && overlap_repair || return 1
	local own_release="$current" own_lines="$new_services" has_failed="" restarting=""
	run_alone "$steps" && [ -z "$has_failed" ]
}
