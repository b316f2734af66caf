# Activates the prepared release $new.

# Set if $old is not known to be fully active, so that unchanged services are applied too.
applies_all=""

# The last steps before any service is disturbed.
commit() {
	prepare_swaps 2>&6 || read_error || fail unpack - "failed to save the files that are replaced: $error" root-io || return
	keep_foreign_secrets 2>&6 || read_error || fail unpack - "failed to set aside the secrets of another store: $error" root-io || return
	each_new_service own_new_data || return 1
	each_new_service mark_used
	reserve_space
	say "$new $old${nl}switch - the disk is full$nl$nl*$nl*" >"$scratch/undo"
	store_token
	#@ token
}
mark_used() {
	locate_directory "$releases/$new" || return 0
	! has "$fresh_services" "$svc" || has_line "$exposed_services" "$svc" || true >"$record.time"
	[ ! -s "$record.state" ] || true >"$record.state"
}

activate() {
	switch_to "$new" || return 1
	#@ switched
	remove_replaced_services &&
		each_new_service test_before_scaling &&
		each_new_service stop_dropped_workers &&
		install_new_files &&
		enable_used_units &&
		each_new_service load_changed_list &&
		each_unfrozen_service test_installed_settings &&
		update_services "$new" "$new_services" "$old_services" select_new_steps &&
		each_unfrozen_service test_applied_settings &&
		each_unfrozen_service test_home_page &&
		remove_old_services &&
		inherit_backups &&
		settle_claims &&
		mark_applied
}

switch_to() {
	announce switch - 0
	if [ "$current_target" != "releases/$1" ]; then
		redirect_swaps
		# In $scratch the link would dangle (see `rename`).
		{ ln -sfn "releases/$1" "$root/current.new" && mv -T -- "$root/current.new" "$root/current" || remove_temporary "$root/current.new"; } 2>&6 || read_error ||
			fail switch - "$error" || return
	fi
	current=$1 current_target=releases/$1
	complete_swaps 2>&6 || read_error || fail switch - "failed to replace a file: $error" root-io
}
install_new_files() {
	announce install - 20
	[ "$applies_all$recovering" ] || back_up_originals || return 1
	install_files "$new" "$new_installs" "$old_installs" || return 1
	#@ installed
	uninstall_files "$old_installs" "$new_installs" "$new_services"
}

# Whether the loaded grant list of $svc is not the new one.
is_list_outdated() {
	has_step l && ! has "$loaded_providers" "$svc" && { has "$changes" load || exists "$root/lists/$old/$svc"; }
}
# Running providers load first, so that no failed apply can block a revocation.
load_changed_list() {
	[ -z "$applies_all$recovering" ] && ! has "$changes" new && is_list_outdated || return 0
	if ! load_service "$new"; then
		lacks_server || return 1
		clear_failure
		note "the load of $svc found no server, and follows its start"
		if has_step a; then
			true >"$scratch/serverless.$svc" && require_restartable
			return
		fi
		# This starts the server of a package.
		meets_requirements "$releases/$new"
		load_service "$new" || return 1
	fi
	loaded_providers="$loaded_providers $svc"
}
# Whether the load of $svc has failed because its server is down, and the send can start it.
lacks_server() {
	local entry script="$releases/$old/commands/$svc/check"
	[ "$failure_step" = load ] && ! is_paused || return 1
	has_step a || grep -qs '^require_server [^ ]' "$releases/$new/commands/$svc/require" || return 1
	for entry in $request_server_ports; do
		[ "${entry%:*}" != "$svc" ] || [ "$(listening_sockets "${entry#*:}")" ] || return 0
	done
	# The sandbox of a container holds the port of a stopped server.
	has_image "$old" "$old" && [ -f "$script" ] || return 1
	announce verify - "$svc_check_timeout"
	! (trap - HUP PIPE && cd "$workdir" && GRID_RELEASE=$workdir timeout -k 5 "$svc_check_timeout" sh "$script") </dev/null >/dev/null 2>&1 5>&- 6>&-
}
select_new_steps() {
	steps=""
	if is_frozen; then
		! is_list_outdated || steps=load
	elif [ "$applies_all" ] || has "$changes" apply || [ -f "$scratch/serverless.$svc" ]; then
		steps="apply check load"
	elif has "$drifted_services" "$svc"; then
		report_repair "$svc: one of its files had drifted"
		steps="apply check load"
	elif is_list_outdated; then
		steps="check load"
	elif has "$loaded_providers" "$svc" || has "$changes" check; then
		steps=check
	fi
	add_scale_step
	require_loaded_accounts
}

# A service that arrives may be a renamed one, whose unit or port the old `remove` would take away.
remove_replaced_services() {
	local line
	for line in $new_services; do
		compare_service "$line" "$old_services"
		! has "$changes" new || { remove_old_services before; return; }
	done
}
removed_services=""
remove_old_services() {
	local line
	reverse "$old_services"
	for line in $reversed; do
		parse_service "$line"
		has_service "$new_services" "$svc" || has "$removed_services" "$svc" && continue
		load_attempts="$load_attempts $svc" apply_attempts="$apply_attempts $svc" removed_services="$removed_services $svc"
		close_accounts "$old" || ignore_if_forgotten "closing its accounts" || return 1
		remove_service "$old" "$old_installs" "$new_installs" || return 1
		report "removed $svc"
		[ ! -d "$root/data/$svc" ] || note "the persistent data of $svc stays in $root/data/$svc"
		[ ! -d "$root/cache/$svc" ] || discard "$root/cache/$svc"
		end_pause
		[ ! -f "$root/cache/.$svc" ] || discard "$root/cache/.$svc"
		[ ! -f "$root/setup/$svc" ] || discard "$root/setup/$svc"
		revive_namesakes "$svc" "${1-}" || return 1
	done
}
# Whether $svc and the removed service $1 have the same command $2.
shares_command() {
	[ -f "$releases/$old/commands/$1/$2" ] && [ -f "$releases/$new/commands/$svc/$2" ] &&
		[ "$(cat "$releases/$old/commands/$1/$2")" = "$(cat "$releases/$new/commands/$svc/$2")" ]
}
# A renamed service can arrive in an earlier send than its old name leaves, as a provider does. Its `remove` command
# then identifies it.
revive_namesakes() {
	local line
	for line in $new_services; do
		compare_service "$line" "$old_services"
		[ "$2" = before ] && has "$changes" apply && continue
		shares_command "$1" remove || continue
		if has_step c; then passes_check "$new" quietly; else ! shares_command "$1" apply; fi && continue
		report_repair "$svc: removing $1 may have stopped it"
		run_steps "$new" "apply check load" || return 1
		report "applied $svc"
	done
}

# Marks the current release as fully active, once its installed files are on disk.
mark_applied() {
	#@ before-applied
	[ -z "$unsynced" ] || require_sync
	{ say "$request_sender" >"$releases/$current/.applied"; } 2>&6 || {
		rm -f "$releases/$current/.applied"
		read_error || write_failed "the .applied marker"
		return
	}
	#@ after-applied
	[ ! -f "$releases/$current/.broken" ] || rm -f "$releases/$current/.broken"
	[ ! -f "$releases/$current/.down" ] || rm -f "$releases/$current/.down"
}
clean_up() {
	end_overlaps applied
	each_new_service own_late_data || { note "$failure_service: $failure_text" && clear_failure; }
	leave_servers "$old" "$new_services"
	delete_backups "$old_installs" "$new_installs"
	each_new_service end_mount_copies
	each_new_service clear_new_volumes
	each_new_service report_dropped_paths
	each_new_service carry_late_files
	each_new_service report_stray_data
	each_new_service set_aside_new_caches
	each_new_service forget_kept_files
	keep_files_of_removed_services
	[ ! -d "$releases/$current/view" ] || discard "$releases/$current/view"
	each_new_service set_aside_replaced_files
	[ ! -d "$releases/$current/initial" ] || discard "$releases/$current/initial"
	prune_releases
	each_new_service take_back_files
}
