# The temporary instance of a web process, which serves while the main one restarts. overlap/ has the script of each
# that may be running, so that every ending, and the next run after a crash, stops it before a directory is deleted.
# After a success, the script moves to stopping/, and the next run confirms the stop.
#
# The push waits for the temporary instance to stop only with a container, or after a change that keeps the directory,
# such as a rotation. If it has not stopped after twice its `TimeoutStopSec`, and at least 90 seconds, the next push
# kills it.

overlaps=""

run_overlap() {
	local GRID_ACTION="$1" GRID_FAILED="$failure_step"
	export GRID_ACTION GRID_FAILED
	announce overlap "$svc" "$2"
	"${4:-run_script}" "$root/overlap/$svc" "$2" "$3" || fail overlap "$svc" "$run_error" "$run_code"
}
# Runs the action $1 for $2 seconds, plus the time for which the script waits for open requests.
run_with_drain() {
	local seconds
	read_line "$releases/$new/commands/$svc/overlap.settings"
	seconds=${first_line%% *}
	# An instance from another send may wait as long as a declaration allows.
	[ "$seconds" ] && [ -f "$root/run/started.overlap.$svc" ] || seconds=3600
	run_overlap "$1" $(($2 + seconds)) /
}
# The balancers reach both instances only if the running release has `overlap` too.
can_overlap() { [ -f "$releases/$new/commands/$svc/overlap" ] && [ -f "$releases/$old/commands/$svc/overlap" ]; }
# Sets $overlap_started to the uptime.
start_overlap() {
	{ make_private "$root/overlap" && cp "$releases/$new/commands/$svc/overlap" "$root/overlap/$svc" &&
		select_incoming_workdir; } 2>&6 || read_error || fail overlap "$svc" "$error" root-io || return
	overlaps=1 is_slow=1
	mark_start overlap
	run_overlap start 90 "$workdir" || return 1
	IFS=" " read -r overlap_started _ </proc/uptime
	run_overlap check "$svc_check_timeout" / retry_check
}
start_overlap_if_applied() {
	! is_paused || return 0
	can_overlap && { [ "$applies_all" ] || has "$changes" apply || has "$drifted_services" "$svc"; } || return 0
	start_overlap || return 1
	# `apply` counts its watch from here.
	say "$overlap_started" >"$scratch/overlap.$svc" || :
}
# Whether the watch of $svc may count on its temporary instance.
counts_overlap() { [ -z "$rolling_back" ] && [ "$overlaps" ] && [ -s "$scratch/overlap.$svc" ]; }
watch_overlap() { ! counts_overlap || run_overlap watch 30 /; }
switch_overlap() {
	[ -f "$root/overlap/$svc" ] || return 0
	expose_overlap
	run_with_drain switch 90
}
# A repair goes ahead without a temporary instance that fails as well.
overlap_repair() {
	local earlier="$failure_step"
	! can_overlap || { start_overlap && switch_overlap; } || [ "$earlier" ] || clear_failure
}
# Whether the temporary instance may outlast a send that has succeeded. The clean-up deletes a view or a container.
can_detach() { [ -f "$scratch/overlap.$svc" ] && [ ! -d "$releases/$current/view/$svc" ] && ! has_image "$current" "$current"; }
# $1 is "applied" after a success.
end_overlaps() {
	local path svc earlier="$failure_step" GRID_DETACH
	export GRID_DETACH
	[ "$overlaps" ] || return 0
	overlaps=""
	list_directory "$root/overlap"
	for path in $entries; do
		svc=${path##*/}
		set_aside_overlap_data
		GRID_DETACH=""
		[ "${1-}" != applied ] || ! can_detach || GRID_DETACH=1
		stop_time=0
		[ "$GRID_DETACH" ] || allow_for_stop "$current"
		if run_with_drain end $((120 + stop_time)); then
			if [ "$GRID_DETACH" ]; then make_private "$root/stopping" && mv -T "$path" "$root/stopping/$svc"; else rm -f "$path"; fi
			continue
		fi
		note "the temporary instance of $svc may still run: $run_error"
		[ "$earlier" ] || clear_failure
	done
}
# Ends the temporary instances that the last send left to stop by themselves.
confirm_stops() {
	local path svc GRID_ACTION=end
	export GRID_ACTION
	[ -d "$root/stopping" ] || return 0
	list_directory "$root/stopping"
	for path in $entries; do
		svc=${path##*/}
		allow_for_stop "$current"
		announce overlap "$svc" $((120 + stop_time))
		run_script "$path" $((120 + stop_time)) / && rm -f "$path" || note "the temporary instance of $svc may still run: $run_error"
	done
}
