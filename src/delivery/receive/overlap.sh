# The temporary instance of a web process, which serves while the main one restarts. overlap/ has the script of each
# that may be running, so that every ending, and the next run after a crash, stops it before a directory is deleted.

overlaps=""

run_overlap() {
	local GRID_ACTION="$1" GRID_FAILED="$failure_step"
	export GRID_ACTION GRID_FAILED
	announce overlap "$svc" "$2"
	"${4:-run_script}" "$root/overlap/$svc" "$2" "$3" || fail overlap "$svc" "$run_error" "$run_code"
}
# Prints $1 seconds plus the time for which the script waits for open requests.
with_drain_time() {
	local seconds
	seconds=$(sed -n "s/^drain_seconds=\([0-9]*\)$/\1/p" "$root/overlap/$svc")
	say $(($1 + ${seconds:-30}))
}
# The balancers reach both instances only if the running release has `overlap` too.
can_overlap() { [ -f "$releases/$new/commands/$svc/overlap" ] && [ -f "$releases/$old/commands/$svc/overlap" ]; }
start_overlap() {
	{ make_private "$root/overlap" && cp "$releases/$new/commands/$svc/overlap" "$root/overlap/$svc" &&
		select_incoming_workdir; } 2>&6 || read_error || fail overlap "$svc" "$error" root-io || return
	overlaps=1 is_slow=1
	run_overlap start 90 "$workdir" && run_overlap check "$svc_check_timeout" / retry_script
}
start_overlap_if_applied() {
	! is_paused || return 0
	can_overlap && { [ "$applies_all" ] || has "$changes" apply || has "$drifted_services" "$svc"; } || return 0
	start_overlap
}
switch_overlap() { [ ! -f "$root/overlap/$svc" ] || run_overlap switch "$(with_drain_time 90)" /; }
# A repair goes ahead without a temporary instance that fails as well.
overlap_repair() { ! can_overlap || { start_overlap && switch_overlap; } || clear_failure; }
end_overlaps() {
	local path svc earlier="$failure_step"
	[ "$overlaps" ] || return 0
	overlaps=""
	list_directory "$root/overlap"
	for path in $entries; do
		svc=${path##*/}
		set_aside_overlap_data
		run_overlap end "$(with_drain_time 120)" / && rm -f "$path" && continue
		note "the temporary instance of $svc may still run: $run_error"
		[ "$earlier" ] || clear_failure
	done
}
