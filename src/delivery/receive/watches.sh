# Restarts and watches the plain services of a group, which share each call of systemctl.
#
# A plain service has only daemons without sockets, so its `apply` would just restart and watch them, as
# compose/application/systemd.sh does. Only the usual course is handled here. In any other, the service's own `apply`
# takes over, and waits for its units or reports their failure.
#
# Such a service has a job with the step "watch". In place of a process ID, the job has "queued" until the restart, and
# then "SECONDS:CPU_MILLISECONDS" of the watch so far.

# The plain services of the group, and the states of their units before it began.
plain_services="" earlier_states=""
# The units of the queued services, and the time of the first restart.
queued_units="" queued_count=0 restarts_began=""
# The uptime, in hundredths of a second, at which the units are read next.
next_reading=0

# Whether step $2 of $svc in release $1 has nothing but the part that all services with `run` share.
is_plain() {
	read_line "$releases/$1/commands/$svc/independent"
	has "$first_line" "$2"
}
# Sets $prefix and $daemons, with a unit on each line.
read_daemons() {
	local IFS=" " unit
	read_line "$releases/$own_release/commands/$svc/processes"
	set -- $first_line ""
	prefix=$1 daemons=""
	shift
	for unit; do [ -z "$unit" ] || daemons=$daemons$unit$nl; done
}
# Sets the unit_* fields to the state of unit $2 among the states $1. Fails if there is none.
select_state() {
	local line
	for line in $1; do
		case $line in "$2 "*) ;; *) continue ;; esac
		local IFS=" "
		set -- $line
		unit_activity=$2 unit_restarts=$3 unit_file_state=$4 unit_job=$5 unit_invocation=$6 unit_milliseconds=$7
		return 0
	done
	return 1
}

# Selects the plain services among the names "$@". It follows the reload of systemd.
find_plain_services() {
	local svc prefix daemons candidates="" patterns="" lists="" links
	plain_services=""
	for svc; do
		is_plain "$own_release" apply && ! is_web_service || continue
		read_daemons
		candidates=$candidates$svc$nl patterns="$patterns$prefix*$nl" lists=$lists$first_line$nl
	done
	[ "$candidates" ] && are_units_loaded $lists || return 0
	announce apply - 20
	earlier_states=$(print_unit_states $patterns)
	set +f
	set -- "$unit_directory"/*.wants/grid.*
	set -f
	links="$*"
	for svc in $candidates; do ! needs_only_restart || plain_services="$plain_services $svc"; done
}
# Whether $svc has no unit to stop or disable, and no crashes that call for a longer watch.
needs_only_restart() {
	local line unit
	read_daemons
	for line in $links; do
		case ${line##*/} in "$prefix"*) has_line "$daemons" "${line##*/}" || return 1 ;; esac
	done
	for line in $earlier_states; do
		case $line in *" inactive "*) ;; "$prefix"*) has_line "$daemons" "${line%% *}" || return 1 ;; esac
	done
	for unit in $daemons; do
		select_state "$earlier_states" "$unit" || return 1
		case "$unit_activity $unit_restarts $unit_job" in "active "[01]" -" | "inactive 0 -") ;; *) return 1 ;; esac
	done
}

queue_restart() {
	local prefix daemons
	begin_apply "$own_release" plain || return 1
	announce apply "$svc" "$apply_timeout"
	read_daemons
	queued_units=$queued_units$daemons queued_count=$((queued_count + 1)) jobs="${jobs}queued watch $svc$nl"
	# `has_room` learns the cost of a start only once it has begun.
	count_cores
	[ $queued_count -lt $((cores * 2)) ] || restart_queued
}
restart_queued() {
	local all="$jobs" job step svc prefix daemons time seconds=0
	[ "$queued_units" ] || return 0
	announce apply - 20
	mark_system_unsynced
	restarts_began=${restarts_began:-$(date +%s)}
	# systemd goes on with a slow stop. The unit may then start just before the next reading.
	timeout 1 systemctl restart -- $queued_units >/dev/null || seconds=-1
	# Restarts are counted from here, and earlier failures belong to the previous version.
	timeout 10 systemctl reset-failed -- $queued_units >/dev/null
	time=$(($(date +%s) + 1)) jobs=""
	for job in $all; do
		if [ "${job%% *}" = queued ]; then
			parse_job "$job"
			#@ in-flight
			read_daemons
			say "$time" >"/run/${prefix}applied"
			job="$seconds:0 watch $svc"
		fi
		jobs=$jobs$job$nl
	done
	schedule_reading
	last_job_start=$now queued_units="" queued_count=0
}
schedule_reading() {
	read_clock
	next_reading=$((precise_now + 100))
}
# Sleeps until the next reading, if there is nothing else to wait for.
sleep_until_reading() {
	local job left
	for job in $jobs; do case $job in *" watch "*) ;; *) return 1 ;; esac done
	read_clock
	left=$((next_reading - precise_now))
	[ $left -le 0 ] || short_sleep $((left / 100)).$((left / 10 % 10))$((left % 10))
}

# Sets $states for the watched units, at most once a second. Fails if no reading is due.
read_watched_units() {
	local job step svc prefix daemons units=""
	read_clock
	[ "$precise_now" -ge $next_reading ] || return 1
	for job in $jobs; do
		case $job in *:*" watch "*) parse_job "$job" && read_daemons && units=$units$daemons ;; esac
	done
	[ "$units" ] || return 1
	announce apply - 20
	schedule_reading
	states=$(print_unit_states $units)
}
# Judges $svc by $states. $1 is the progress of its watch, which lasts 2 seconds, or up to 10 while it uses the CPU.
continue_watch() {
	local seconds=$((${1%:*} + 1)) used=0 unit prefix daemons earlier="" is_up=1 has_begun=1 is_checked=""
	read_daemons
	! is_plain "$own_release" check || is_checked=1
	for unit in $daemons; do
		select_state "$earlier_states" "$unit"
		earlier="$earlier $unit_invocation"
		select_state "$states" "$unit" || { is_up="" && continue; }
		[ "$unit_job" != - ] || ! has "$earlier" "$unit_invocation" || has_begun="" is_up=""
		[ "$unit_activity $unit_restarts $unit_job" = "active 0 -" ] || is_up=""
		[ "$unit_file_state" = enabled ] || is_checked=""
		used=$((used + unit_milliseconds))
	done
	if [ -z "$is_up" ]; then
		hand_over_watch "${has_begun:+$restarts_began$earlier}"
	elif [ $seconds -lt 2 ] || { [ $seconds -lt 10 ] && [ $((used - ${1#*:})) -gt 20 ]; }; then
		jobs="$jobs$seconds:$used watch $svc$nl"
	else
		select_service "$own_lines" "$svc"
		end_apply "$own_release" 0 && if [ "$is_checked" ]; then end_turn; else start_check; fi || give_up_service
	fi
}
# Runs the `apply` of $svc. $1 is "TIME EARLIER_INVOCATION..." if systemd has accepted the restart.
hand_over_watch() {
	local GRID_RESTARTED="$1" other="$old"
	export GRID_RESTARTED
	[ "$own_release" = "$new" ] || other=$new
	select_service "$own_lines" "$svc"
	allow_for_stop "$other"
	apply_timeout=$((svc_apply_timeout + stop_time))
	select_workdir "$own_release" active
	announce apply "$svc" "$apply_timeout"
	start_job apply run_script "$releases/$own_release/commands/$svc/apply" "$apply_timeout" "$workdir"
}
# Ends the watch of $svc after the failure of another service.
drop_watch() {
	queued_units="" queued_count=0
	select_service "$own_lines" "$svc"
	end_apply "$own_release" 1
}
