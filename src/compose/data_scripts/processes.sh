# shellcheck shell=sh disable=SC2015,SC2046,SC2154
# The actions on the processes of $service. Only the transfer that has stopped a consumer starts it again.
stopped=$root/setup/.$service.stopped
# The tag of that transfer, and "UNIT steady" or "UNIT failing" for each unit that was running, except scheduled runs.
running=$root/setup/.$service.running

list_running() { # SUFFIX
	systemctl list-units --plain --full --no-legend --state active,activating,deactivating,reloading "$prefix*$1" |
		cut -d' ' -f1
}
is_job() { grep -qsx Type=oneshot "/etc/systemd/system/$1"; }
# A daemon in a crash loop is active for a moment.
is_steady() { systemctl is-active --quiet "$1" && ! systemctl show --property NRestarts "$1" | grep -q '=[1-9]'; }
record_running() {
	mkdir -p "${running%/*}" && echo "$tag" >"$running" || return
	for unit in $(list_running ""); do
		is_job "$unit" || if is_steady "$unit"; then echo "$unit steady"; else echo "$unit failing"; fi
	done >>"$running"
}
# A push may have removed a unit since.
print_recorded() { # STATE
	sed -n "s/ $1\$//p" "$running" | while read -r unit; do [ ! -f "/etc/systemd/system/$unit" ] || echo "$unit"; done
}
had_broken_daemon() {
	for unit in $(print_processes); do is_job "$unit" || grep -qxF "$unit steady" "$running" || return 0; done
	return 1
}
# Starts the recorded units that are stopped. Those that were steady must stay up.
resume_running() {
	set --
	for unit in $(print_recorded steady); do
		# A process that kept running may be restarting, because it was shut out.
		case $(systemctl is-active "$unit") in inactive | failed) set -- "$@" "$unit" ;; esac
	done
	for unit in "$@" $(print_recorded failing); do systemctl start "$unit"; done
	sleep 2
	are_steady "$@"
}
are_steady() {
	for unit; do is_steady "$unit" || { echo "$unit exited right after starting" >&2 && return 1; }; done
}
has_tag() { [ "$(head -n 1 "$1" 2>/dev/null)" = "$tag" ]; }

# A process with a socket serves requests, and the next one would start it again.
print_workers() {
	for unit in $(list_running .service); do
		[ "$unit" = "$web_unit" ] || [ -f "/etc/systemd/system/${unit%.*}.socket" ] || echo "$unit"
	done
}
stop_listed() {
	on_containers set-aside && timeout -k 5 $((900 + stop_time)) systemctl stop "$@" || return
	systemctl reset-failed "$@" 2>/dev/null || :
}
stop_workers() {
	[ -f "$commands/stop" ] || return 0
	# The timers go first, or one could start its job after the listing.
	record_running && systemctl stop "$prefix*.timer" || return
	set -- $(print_workers)
	[ $# != 0 ] || return 0
	export GRID_UNITS="$*"
	on_containers check && stop_units stop_listed "$@"
}

stop_consumer() {
	if [ -f "$commands/units" ] || { [ -f "$commands/apply" ] && [ ! -f "$commands/stop" ]; }; then
		note "warning: grid stops only the processes in \`run\`, so the running jobs of $service may fail"
	fi
	[ -f "$commands/stop" ] || return 0
	on_containers check && record_running && echo "$tag" >"$stopped" && sync "$stopped" && stop_service
}
# `is_crashing` in the service's check counts failures from this time.
reset_failures() { echo $(($(date +%s) + 1)) >"/run/${prefix}applied"; }
start_processes() {
	has_tag "$stopped" || { resume_running; return; }
	# `apply` fails at a daemon that was broken already, and may not have started the timers.
	run_step apply ||
		{ has_tag "$running" && had_broken_daemon && resume_running && are_steady $(print_recorded steady); }
}
start_consumer() {
	# Its `units` were not stopped.
	[ ! -f "$commands/units" ] || reset_failures
	has_tag "$stopped" || has_tag "$running" || return 0
	# The transfer of its own files starts a paused service.
	[ -f "$root/paused/$service" ] || { start_processes && load_accounts; } || fail "$service failed to start"
	for record in "$stopped" "$running"; do ! has_tag "$record" || rm "$record" || return; done
}

case $action in
stop-consumer) stop_consumer ;;
stop-workers) stop_workers ;;
start-consumer) start_consumer ;;
reset-failures) reset_failures ;;
esac
