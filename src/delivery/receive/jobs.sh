# Runs scripts in the background. Only the script runs there: all state changes stay in the receiver's own process.

# A line "PID STEP SERVICE" for each job. The step "watch" has no process (watches.sh).
jobs="" job_count=0 cores="" last_job_start=0

# start_job STEP FUNCTION SCRIPT TIMEOUT DIRECTORY: FUNCTION is run_script or retry_check.
start_job() {
	read_clock
	job_count=$((job_count + 1)) last_job_start=$now
	[ ! -f "$scratch/job.$$.$1.$svc/cancelled" ] || rm "$scratch/job.$$.$1.$svc/cancelled"
	mark_system_unsynced
	run_job "$@" </dev/null &
	jobs="$jobs$! $1 $svc$nl"
}
run_job() {
	local earlier is_cancellable=1
	# The FIFO of an earlier job may still have a reader, which would take this job's output.
	scratch=$scratch/job.$$.$1.$svc run_count=$((job_count * 10000)) run_code="" run_error=""
	[ -d "$scratch" ] || { mkdir "$scratch" && mkfifo "$scratch/size" "$scratch/output.$((run_count + 1))"; } || exit
	exec 5<>"$scratch/size"
	# All jobs together must stay within the limit of a send's output.
	if [ "$output_used" -lt 200000 ]; then output_used=676000; elif [ "$output_used" -lt 700000 ]; then output_used=700000; fi
	earlier=$output_used
	shift
	! "$@" || run_code=passed
	say "$((output_used - earlier)) ${run_code:-root-io} $run_error" >"$scratch/result"
}
# Ends the script of step $1 of $svc. systemd goes on with the stops that it has begun.
cancel_job() {
	true >"$scratch/job.$$.$1.$svc/cancelled"
	read_line "$scratch/job.$$.$1.$svc/command"
	[ -z "$first_line" ] || kill "$first_line"
}
cancel_jobs() {
	local job step svc
	for job in $jobs; do parse_job "$job" && [ "$step" != watch ] && cancel_job "$step"; done
}
parse_job() { step=${1#* } && step=${step% *} svc=${1##* }; }
has_job() { case $jobs in *" $svc$nl"*) ;; *) return 1 ;; esac }
# Calls on_job_end with the step of each job that has ended. $run_code is "passed" after a success.
collect_jobs() {
	local job all="$jobs" step result size svc svc_steps svc_apply_timeout svc_check_timeout svc_remove_timeout changes
	local states has_states=""
	[ -z "$jobs" ] || ! read_watched_units || has_states=1
	jobs=""
	for job in $all; do
		parse_job "$job"
		if [ "$step" = watch ]; then
			may_go_on || { drop_watch; continue; }
			case $has_states,$job in 1,*:*) continue_watch "${job%% *}" ;; *) jobs=$jobs$job$nl ;; esac
			continue
		fi
		if kill -0 "${job%% *}"; then jobs=$jobs$job$nl && continue; fi
		result=$scratch/job.$$.$step.$svc/result size=0 run_code=root-io run_error="failed to run a job in $scratch"
		[ ! -s "$result" ] || { IFS=" " read -r size run_code run_error <"$result" && true >"$result"; }
		output_used=$((output_used + size))
		on_job_end "$step"
	done
}
# Collects the jobs until the test $1 passes, or none is left. The timeouts of their scripts bound the wait.
await_jobs() {
	while supervise_jobs && [ "$jobs" ] && ! "${1:-false}"; do
		if may_go_on && [ "$queued_units" ]; then
			restart_queued
		elif ! may_go_on || [ "${1-}" = has_room ] || ! sleep_until_reading; then
			short_sleep 0.05
		fi
		heartbeat apply
		collect_jobs
	done
}
# Whether the jobs only wait for busy workers. A process that stops promptly has done so after three seconds.
no_service_is_starting() {
	local job step svc
	read_clock
	for job in $jobs; do
		parse_job "$job"
		[ "$step" = apply ] && [ $((now - last_job_start)) -gt 3 ] && is_stopping || return 1
	done
}

count_cores() { [ "$cores" ] || cores=$(nproc) || cores=1; }
# Whether one more service may start: each needs 128 MiB, and more than two busy ones for each core need an idle
# processor.
has_room() {
	local key available runnable job step svc busy=0
	set -- $jobs
	while IFS=" " read -r key available _ && [ "$key" != MemAvailable: ]; do :; done </proc/meminfo
	[ $# -lt 24 ] && [ $# -lt $((${available:-0} / 131072)) ] || return 1
	count_cores
	IFS=" /" read -r _ _ _ runnable _ </proc/loadavg
	[ $# -ge $((cores * 2)) ] && [ "$runnable" -gt $((cores * 2)) ] || return 0
	for job; do
		parse_job "$job"
		is_asleep "${job%% *}" || [ $((busy += 1)) -lt $((cores * 2)) ] || return 1
	done
}
# Whether the job $1 only watches processes that are all asleep. Those of a container are not in their unit.
is_asleep() {
	local prefix daemons unit thread state command="$scratch/job.$$.apply.$svc/command"
	read_daemons
	[ "$daemons" ] && ! has_image "$own_release" "$own_release" || return 1
	case $step,$1 in
	watch,*:*) ;;
	apply,*) [ -s "$command" ] && [ "/run/${prefix}applied" -nt "$command" ] || return 1 ;;
	*) return 1 ;;
	esac
	for unit in $daemons; do
		case $unit in *.service) ;; *) continue ;; esac
		while read -r thread; do
			! read -r state <"/proc/$thread/stat" || case ${state##*") "} in [RD]*) return 1 ;; esac
		done <"/sys/fs/cgroup/system.slice/$unit/cgroup.threads" || return 1
	done
}
