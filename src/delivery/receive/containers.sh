# A container loses its files when it stops, so every restart counts as a new directory does in unsaved_files.sh.
# container_data/actions.sh describes the actions.
#
# The script runs before a service with `image` is applied or removed. Health tests and transfers run it too. Before
# `test`, the same script copies the mounts that become persistent, and edits the running version's launcher to use the
# new volumes. After a failed send the edit stays, and shows as drift until the next successful one.

# run_on_containers ACTION TIMEOUT FROM TO, where FROM and TO are releases.
run_on_containers() {
	local output status=0 line cause="" code=""
	announce verify - "$2"
	output=$(
		timeout -k 5 "$2" sh -c "${container_script:?}" grid "$1" "$root" "$svc" "$releases/$3" "$releases/$4" \
			"$run_name" </dev/null 2>&1 5>&- 6>&-
	) || status=$?
	for line in $output; do
		case $line in "grid-note: "*) printf "out %s %.500s\n" "$svc" "$line" ;; *) cause=$line ;; esac
	done
	case $status in
	0) return 0 ;;
	3) code="written-database" ;;
	124 | 137) cause="reading the files of its containers timed out after $2 s" ;;
	esac
	fail persist "$svc" "${cause:-failed to read the files of its containers}" "$code"
}
# Restores the connections from the containers of $svc to other hosts, which its commands may need. The health test
# reports a failure.
connect_containers() {
	[ -f "$releases/$new/services/$svc/.container" ] || return 0
	run_on_containers connect 60 "$new" "$new" || { note "$svc: $failure_text" && clear_failure; }
}
# Fails unless the containers of $svc may restart.
require_restartable() {
	local action=check
	has_image "$old" "$new" || return 0
	! has "$request_set_aside" "$svc" || action="check-room"
	run_on_containers "$action" 300 "$old" "$new"
}
is_changed() { [ "$applies_all" ] || has "$changes" apply; }
refuse_container_loss() {
	if is_changed; then
		require_restartable && copy_new_paths_early
	elif is_scaled; then
		on_dropped_containers "$old" "$new" require_restartable
	fi
}

copied_early=""
print_persistent_in() { each_persistent "$releases/$1" print_persistent; }
# A rollback or a revocation must go on.
copy_new_paths_early() {
	[ -f "$releases/$old/services/$svc/.container" ] && ! has "$request_set_aside" "$svc" &&
		[ "$(print_persistent_in "$old")" != "$(print_persistent_in "$new")" ] || return 0
	copied_early=$copied_early$svc$nl
	run_on_containers copy-early 7200 "$old" "$new"
}
drop_early_copies() {
	local svc
	for svc in $copied_early; do run_on_containers drop-early 300 "$old" "$old" || clear_failure; done
}
print_mount_options() {
	grep -sE "^(declared_options=')?--(volume|mount|tmpfs)=" "$releases/$1/services/$svc/.container"
}
# Precedes `test`, which may need the files.
copy_replaced_mounts() {
	local GRID_SCRIPT="${container_script-}" GRID_INTENT=deploy
	has_image "$new" "$new" && [ -f "$releases/$new/commands/$svc/persist" ] && is_changed && ! is_paused &&
		[ "$(print_mount_options "$old")" ] || return 0
	[ "$(print_mount_options "$old")" != "$(print_mount_options "$new")" ] ||
		[ "$(print_persistent_in "$old")" != "$(print_persistent_in "$new")" ] || return 0
	try_options || return 1
	! has "$request_rolled_back" "$svc" || GRID_INTENT="roll-back"
	! has "$request_accepted" "$svc" || GRID_INTENT=accept
	export GRID_SCRIPT GRID_INTENT
	is_slow=1
	run_on_containers mounts 7500 "$old" "$new"
}
# No container may stop for a version that the engine refuses.
try_options() {
	local GRID_ACTION=trial
	[ -f "$releases/$new/commands/$svc/trial" ] || return 0
	export GRID_ACTION
	run_incoming test "$svc_test_timeout"
}
end_mount_copies() {
	[ -f "$root/images/$svc/.redirected" ] && has_image "$old" "$old" && has "$changes" apply || return 0
	run_on_containers end-mounts 60 "$old" "$new" || clear_failure
}
# Follows the activation, because a rollback may need the files.
clear_new_volumes() {
	[ -f "$releases/$new/commands/$svc/persist" ] && has_image "$new" "$new" && is_changed || return 0
	[ "$(print_mount_options "$new")" ] || return 0
	[ "$(print_persistent_in "$old")" != "$(print_persistent_in "$new")" ] || return 0
	run_on_containers new-volumes 300 "$old" "$new" || clear_failure
}
# Runs the step `remove` of release $1, which deletes every image that has a record. A revoked service returns with the
# image of its rollback, which may exist nowhere else.
run_remove() {
	local marker kept="" status=0
	entries=""
	! has "$request_rolled_back" "$svc" || list_directory "$releases/$1/commands/$svc"
	for marker in $entries; do
		case ${marker##*/} in image.*) kept=$root/images/$svc/${marker##*.} ;; esac
	done
	[ -f "$kept" ] && mv -T "$kept" "$scratch/image" || kept=""
	run_step remove "$releases/$1/commands/$svc/remove" $((svc_remove_timeout + stop_time)) "$workdir" || status=1
	[ -z "$kept" ] || { mkdir -p "${kept%/*}" && mv -T "$scratch/image" "$kept"; }
	return $status
}
# By now it is also known whether drift causes a restart.
refuse_late_container_loss() {
	has_image "$old" "$new" || return 0
	if is_changed; then [ "$is_slow" ]; else has "$(print_disturbed | tail -n 1)" "$svc"; fi || return 0
	require_restartable
}
# Precedes every stop, since a file may appear at any time. $2 is the release that follows release $1, or "-".
# The stop and the copy may each take an hour.
set_aside_container_data() { ! has_image "$1" "$2" || run_on_containers set-aside 7500 "$1" "$2"; }
# A failure here must neither fail the send nor replace its cause.
set_aside_overlap_data() {
	[ "${container_script-}" ] && has_image "$current" "$current" || return 0
	(clear_failure && run_on_containers end-overlap 7500 "$current" - || note "$svc: $failure_text")
}
