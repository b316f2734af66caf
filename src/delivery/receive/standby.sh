# A standby send installs packages and builds the directories of services that cannot start yet.
#
# It stores no token, touches no persistent data and starts no process. A later send of the same version takes the
# directory. The record "standby" has the push that made it, and the version. Any other push deletes it.
# The record of an early build has the release instead, since the other services of that release lie beside it.

is_standby="" prebuilt_services=""

detect_standby() { [ ! -f "$staging/commands/$svc/standby" ] || is_standby=1; }
stand_by() {
	each_new_service stage_without_data && place && free_balancer_ports && each_new_service build_for_later || abandon
	sync_disks || fail sync - "$sync_error" "$sync_codes" || abandon
	each_new_service record_standby || abandon
	fresh_services=""
	discard_new_release
	finish applied
}
create_placeholder() { [ "$kind" = file ] || (enter "$staging/services/$svc" "$path/-" create); }
stage_without_data() {
	! has "$kept_services" "$svc" || return 0
	{ each_persistent "$staging" create_placeholder && finish_staged_directory; } 2>&6 || read_error ||
		fail unpack "$svc" "$error" root-io
}
build_for_later() {
	locate_directory "$releases/$new" && ! is_live "$directory" || return 0
	require_units && provide_runtime && link_dependencies && expire_build && build_service &&
		locate_directory "$releases/$new" || return 1
	# The service's own `test` may need its data.
	! has_step t || has "$request_tested" "$svc" || [ "$request_early_build" ] ||
		run_step test "$releases/$new/commands/$svc/test" "$svc_test_timeout" "$directory"
}
record_standby() {
	local subject="$svc_apply_digest"
	locate_directory "$releases/$new" && ! is_live "$directory" || return 0
	[ -z "$request_early_build" ] || subject=$new
	{ say "${request_token%-*} $subject" >"$record.standby"; } 2>&6 || read_error ||
		write_failed "the record of the build"
}

# Reads the standby record of the selected directory, unless that was activated since.
read_standby() {
	[ -f "$record.standby" ] || return 1
	read_line "$record.state"
	[ "$first_line" = new ] || return 1
	read_line "$record.standby"
}
is_standing_by() { read_standby && [ "${first_line% *}" = "${request_token%-*}" ] && ! has "$fresh_services" "$svc"; }
is_built_for() { read_standby && [ "${first_line#* }" = "$1" ] && is_directory "$directory"; }
find_standby_directory() {
	local release
	[ -f "$staging/commands/$svc/build" ] || return 1
	list_directory "$releases"
	for release in $entries; do
		select_directory "$release"
		! is_built_for "$svc_apply_digest" || return 0
	done
	return 1
}
# Selects a directory that was built early for this release, or by a standby send for this version of $svc.
find_prebuilt_directory() {
	select_directory "$releases/$new"
	is_built_for "$new" || find_standby_directory || return 1
	prebuilt_services="$prebuilt_services $svc"
}
is_prebuilt() { has "$prebuilt_services" "$svc"; }
# Files that the build has left at a persistent path count as initial data.
replace_placeholder() {
	(enter "$directory" "$path" replace && { [ -L "./$name" ] || initialise_data "$PWD/$name"; }) &&
		link_if_missing "$directory"
}
link_prebuilt_directory() {
	is_prebuilt && locate_directory "$releases/$new" || return 0
	fresh_services="$fresh_services $svc"
	each_persistent "$releases/$new" replace_placeholder 2>&6 || read_error || fail_persist
}
