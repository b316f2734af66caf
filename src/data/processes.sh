# shellcheck shell=sh disable=SC2015,SC2154
# The actions on the processes of $service. Only the transfer that has stopped a consumer starts it again.
stopped=$root/setup/.$service.stopped

stop_consumer() {
	if [ -f "$commands/units" ] || { [ -f "$commands/apply" ] && [ ! -f "$commands/stop" ]; }; then
		note "warning: grid stops only the processes in \`run\`, so the running jobs of $service may fail"
	fi
	[ -f "$commands/stop" ] || return 0
	on_containers check && mkdir -p "${stopped%/*}" && echo "$tag" >"$stopped" && sync "$stopped" && stop_service
}
# `is_crashing` in the service's check counts failures from this time.
reset_failures() { echo $(($(date +%s) + 1)) >"/run/${prefix}applied"; }
start_consumer() {
	# Its `units` were not stopped.
	[ ! -f "$commands/units" ] || reset_failures
	[ "$(cat "$stopped" 2>/dev/null)" = "$tag" ] || return 0
	# The transfer of its own files starts a paused service.
	[ -f "$root/paused/$service" ] || { run_step apply && load_accounts; } || fail "$service failed to start"
	rm "$stopped"
}

case $action in
stop-consumer) stop_consumer ;;
start-consumer) start_consumer ;;
reset-failures) reset_failures ;;
review-files) print_unsaved_warning "$service" | sed 's/^/grid-note: warning: /' >&2 && on_containers review ;;
esac
