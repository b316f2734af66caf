# Prepares a release while the current one keeps serving. Apart from closing accounts, a failure changes no service.

closed_early="" is_slow="" has_built="" has_passed_plain_test=""

prepare() {
	select_previous_release
	receive_release || return 1
	[ -z "$is_standby" ] || stand_by
	each_new_service require_volumes &&
		each_new_service prepare_directory &&
		place &&
		each_unfrozen_service require_volumes_to_scale &&
		each_unfrozen_service secure_server &&
		each_new_service refuse_data_loss &&
		each_new_service link_prebuilt_directory &&
		each_new_service own_unused_data &&
		free_balancer_ports &&
		each_unfrozen_service connect_containers &&
		each_unfrozen_service provide_runtime &&
		each_unfrozen_service link_dependencies &&
		each_unfrozen_service expire_build &&
		each_unfrozen_service require_units_if_applied &&
		each_unfrozen_service build_service &&
		each_unfrozen_service copy_replaced_mounts &&
		each_unfrozen_service test_service &&
		record_permissions &&
		each_new_service refuse_late_data_loss &&
		each_new_service carry_files &&
		each_unfrozen_service note_working_pages &&
		each_new_service migrate_service &&
		each_unfrozen_service start_overlap_if_applied
}

# Calls function $1 for each service of $new, with its $changes.
each_new_service() {
	local service_line
	for service_line in $new_services; do
		compare_service "$service_line" "$old_services"
		"$1" || return 1
	done
}
each_unfrozen_service() {
	local unfrozen_step="$1"
	each_new_service call_unless_frozen
}
call_unless_frozen() { is_frozen || "$unfrozen_step"; }

select_previous_release() {
	applies_all=""
	select_old "$current" || [ "$old" = - ] || {
		# After a rollback to it, the next send must repair and reapply it.
		mark_broken
		note "the previous release is damaged: its obsolete services and files are not removed"
	}
	[ "$old" = - ] || [ -f "$releases/$old/.applied" ] || applies_all=1
}

receive_release() {
	if [ "$request_base" != - ] && [ "$request_base" = "$current" ]; then
		stage delta && return
		[ -z "$failure_step" ] || return 1
	fi
	stage all || fail_verification "after a full transfer,"
}
# Stages and verifies the release from the archive $1. The owners may only exist after `setup`.
stage() {
	drift=plan
	receive_archive "$1" && select_new "$request_digest" "$staging" || return 1
	each_new_service detect_standby
	attach_kept_directories 2>&6 || read_error || fail unpack - "$error" root-io || return
	each_new_service has_skipped_directory || return 1
	announce verify - 0
	find_content_drift "$staging" "$staging"
	drop_exempt_drift "$staging" "$staging"
	select_changed_files
	add_swaps || return 1
	each_new_service close_accounts_early && check_claims || return 1
	each_new_service mark_first_load && note_listeners || return 1
	# Any service's packages may bring the server.
	each_unfrozen_service mark_missing_server && each_unfrozen_service set_up_service || return 1
	[ "$request_has_owners" = 0 ] || set_owners || return 1
	announce verify - 0
	add_attribute_drift "$staging"
	drop_exempt_drift "$staging" "$staging"
	#@ verified
	add_swaps
}

# Loads a grant list that closes an account before any step that could fail or take long. A failure is left to the
# regular load.
close_accounts_early() {
	local relative="${svc_list#services/"$svc"/}" status=0
	has "$request_closing" "$svc" && [ "$request_base" = "$old" ] && [ -z "$is_standby" ] &&
		! has "$closed_early" "$svc" &&
		[ -f "$staging/swap/$svc_list" ] || return 0
	# After a crash during the load, the server may have either list.
	mark_list_unknown "$old" && store_token || return 1
	closed_early="$closed_early $svc" list=$staging/swap/$svc_list list_commands=$staging/commands/$svc
	select_workdir "$old" active
	# The provider may read the file instead of its input.
	link_out "$workdir" "$relative" "$scratch/old-list" && link_into "$workdir" "$relative" "$list" && load_list &&
		record_load "$new" && keep_list "$staging" || status=1
	[ ! -f "$scratch/old-list" ] || move_into "$workdir" "$relative" "$scratch/old-list"
	if [ $status = 0 ]; then
		report "loaded $svc"
		loaded_providers="$loaded_providers $svc"
	else
		select_list "$old"
		load_list && record_load "$old" && ! is_partly_loaded || load_attempts="$load_attempts $svc"
		clear_failure
	fi
}

# Runs step $1 with script $2, which has its timeout beside it, in directory $3.
run_slow_step() {
	# /tmp may be in memory, and the login's own directory closed to the service's user.
	local TMPDIR=/var/tmp
	[ -w $TMPDIR ] || TMPDIR=/tmp
	export TMPDIR
	read_line "${2%/*}/$1.timeout"
	is_slow=1
	run_step "$1" "$2" "${first_line:-1800}" "$3"
}
# Whether the results of `setup` still exist for $svc, whose commands are in release directory $1.
meets_requirements() {
	[ -f "$1/commands/$svc/require" ] || return 0
	announce require "$svc" "$svc_apply_timeout"
	run_script "$1/commands/$svc/require" "$svc_apply_timeout" / && return
	[ "$run_code" != exit-3 ] || return 1
	[ "$run_code" != exit-2 ] || report_repair "$svc: its server was stopped or disabled"
}
# Whether script $1 is the one that succeeded, and differs from $script only in grid's own functions, as after an
# upgrade of grid.
has_same_setup() {
	local earlier later
	[ "$first_line" != "$hash" ] && [ -f "$1" ] && [ "$first_line" = "$(sha256sum <"$1")" ] &&
		earlier=$(print_declared_setup "$1") && later=$(print_declared_setup "$script") && [ "$earlier" = "$later" ]
}
# Prints script $1 without the functions for packages and users. A declared command starts by printing its title.
print_declared_setup() {
	local text start
	text=$(cat "$1") || return
	text=${text#*"${nl}install_packages "}
	start=${text%%"${nl}create_user() {"*}
	case $start in "$text" | *"${nl}printf '+ "*) ;; *) text=$start$nl${text#*"${nl}create_user "} ;; esac
	printf '%s\n' "$text"
}
# Runs `setup` unless the same script has succeeded on this machine, and its results exist.
set_up_service() {
	local script="$staging/commands/$svc/setup" hash workdir="$staging/services/$svc"
	[ -f "$script" ] || return 0
	hash=$(sha256sum <"$script")
	read_line "$root/setup/$svc"
	if [ "$request_early_build" ]; then
		[ "$first_line" = "$hash" ] || fail setup "$svc" "an early build cannot run setup"
		return
	fi
	! has_same_setup "$releases/$old/commands/$svc/setup" ||
		{ write_durably "$root/setup/$svc" "$hash" && first_line=$hash; }
	[ "$first_line" != "$hash" ] || { [ "$changes" ] && ! meets_requirements "$staging"; } || return 0
	# The files are all received again: the running version shares them, and its user could have written them.
	[ "$transfer" = all ] || return 1
	! has "$kept_services" "$svc" || { workdir=$staging/swap/services/$svc && mkdir -p "$workdir"; }
	run_setup "$script" "$workdir" || return 1
	{ make_private "$root/setup" && write_durably "$root/setup/$svc" "$hash"; } 2>&6 || read_error ||
		write_failed "the record of setup"
}
# Only a server that this send installs is known to have no other clients. $1 is the release's directory.
mark_missing_server() {
	local GRID_ACTION=mark script="${1:-$staging}/commands/$svc/secure"
	[ -f "$script" ] && [ "$changes${1-}" ] || return 0
	export GRID_ACTION
	run_step secure "$script" "$svc_load_timeout" /
}
secure_server() {
	local GRID_ACTION=close
	[ -f "$releases/$new/commands/$svc/secure" ] && { [ "$changes$applies_all" ] || [ "$new" = "$old" ]; } || return 0
	export GRID_ACTION
	run_incoming secure "$svc_load_timeout"
}
# Withdraws the admin passwords of the providers that release $1 has, and the service lines $2 lack.
leave_servers() {
	local GRID_ACTION=leave path svc
	export GRID_ACTION
	list_directory "$releases/$1/commands"
	for path in $entries; do
		svc=${path##*/}
		[ -f "$path/secure" ] && ! has_service "$2" "$svc" || continue
		announce secure "$svc" 60
		run_script "$path/secure" 60 "$path" || note "the admin password of $svc may still log in: $run_error"
	done
}

prepare_directory() {
	prepare_data 2>&6 || read_error || fail_persist || return
	has "$kept_services" "$svc" || finish_staged_directory 2>&6 || read_error || fail unpack "$svc" "$error" root-io
}
place() {
	place_release 2>&6 || read_error || {
		true >"$scratch/a" && ! mv -T -- "$scratch/a" "$scratch/b" &&
			fail start - "the mv of this machine has no -T, or cannot rename below $root: $error"
		fail unpack - "$error" root-io
		return
	}
	#@ placed
	each_new_service link_reused_directory && each_new_service prepare_access
}
link_reused_directory() {
	! is_built_early || return 0
	has "$reused_services" "$svc" && locate_directory "$releases/$new" && ! is_live "$directory" || return 0
	each_persistent "$releases/$new" link_path 2>&6 || read_error || fail_persist
}

# Runs script $1 with timeout $2 on the incoming files.
run_incoming() {
	select_incoming_workdir 2>&6 || read_error || fail unpack "$svc" "$error" root-io || return
	run_step "$1" "$releases/$new/commands/$svc/$1" "$2" "$workdir" || return
	# In a kept directory, the running application may have replaced a link.
	is_live "$releases/$new/services/$svc" || restore_directory_links "$new"
}
test_service() {
	! is_paused || return 0
	has_step t && { [ "$applies_all" ] || has "$changes" apply || has "$changes" check; } || return 0
	# The test that `run` generates reads none of the service's files, so it needs no view of them.
	if is_plain "$new" test; then
		[ "$has_passed_plain_test" ] || run_step test "$releases/$new/commands/$svc/test" "$svc_test_timeout" / || return
		has_passed_plain_test=1
	elif is_independent && ! runs_early_command && ! has_image "$new" "$new"; then
		run_step test "$releases/$new/commands/$svc/test" "$svc_test_timeout" /
	else
		run_incoming test "$svc_test_timeout"
	fi
}

# Prints the services that the activation applies or removes, each after a space.
print_disturbed() {
	local line
	read_login_owner "$scratch"
	find_install_drift "$releases/$new" "$new_installs"
	for line in $new_installs; do
		parse_install "$line"
		! has_line "$install_drift" "$file_path" || ! installs_path "$old_installs" "$file_path" ||
			follows_count "$line" "$old_installs" || drifted_services="$drifted_services $file_service"
	done
	for line in $new_services; do
		compare_service "$line" "$old_services"
		! is_frozen || continue
		# One pause precedes all repairs, before it is known which services need one.
		[ "$new" != "$current" ] && [ -z "$applies_all" ] && ! has "$changes" apply &&
			! has "$drifted_services" "$svc" || printf " %s" "$svc"
	done
	for line in $old_services; do
		parse_service "$line"
		has_service "$new_services" "$svc" || printf " %s" "$svc"
	done
}
# Runs the controller's script for the assets of the services $1, which saves it a second login. The controller repeats
# a script that failed.
report_assets() {
	local name output line
	for name in $request_asset_services; do
		has "$1" "$name" || continue
		announce verify - 300
		output=$(
			trap - HUP PIPE
			GRID_RELEASE=$root/current timeout -k 5 300 sh -c "$request_asset_script" grid "$name" </dev/null 5>&- 6>&-
		) || continue
		for line in $output end; do printf "assets %s %.500s\n" "$name" "$line"; done
	done
}
# Lets the controller act before services are disturbed, if it asked to. After a slow step it may have been cancelled.
await_controller() {
	local disturbed
	[ -z "$is_slow" ] || [ "$request_pause" != 0 ] || [ "$new" = "$current" ] || request_pause=60
	[ "$request_pause" != 0 ] || return 0
	discard_early_archive
	disturbed=$(print_disturbed)
	restarting=$disturbed
	report_assets "$disturbed"
	# Otherwise the files of a build would be written out while the machine is drained.
	[ -z "$has_built" ] || sync_disks || :
	say "prepared$disturbed"
	[ "$(timeout "$request_pause" head -n 1)" = activate ] ||
		fail switch - "the controller did not confirm the activation" || return
	request_pause=0
}
