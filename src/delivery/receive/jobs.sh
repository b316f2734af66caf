# Runs scripts in the background. Only the script runs there: all state changes stay in the receiver's own process.

# A line "PID STEP SERVICE" for each job.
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
	for job in $jobs; do parse_job "$job" && cancel_job "$step"; done
}
parse_job() { step=${1#* } && step=${step% *} svc=${1##* }; }
has_job() { case $jobs in *" $svc$nl"*) ;; *) return 1 ;; esac }
# Calls on_job_end with the step of each job that has ended. $run_code is "passed" after a success.
collect_jobs() {
	local job all="$jobs" step result size svc svc_steps svc_apply_timeout svc_check_timeout svc_remove_timeout changes
	jobs=""
	for job in $all; do
		if kill -0 "${job%% *}"; then jobs=$jobs$job$nl && continue; fi
		parse_job "$job"
		result=$scratch/job.$$.$step.$svc/result size=0 run_code=root-io run_error="failed to run a job in $scratch"
		[ ! -s "$result" ] || { IFS=" " read -r size run_code run_error <"$result" && true >"$result"; }
		output_used=$((output_used + size))
		on_job_end "$step"
	done
}
# Collects the jobs until the test $1 passes, or none is left. The timeouts of their scripts bound the wait.
await_jobs() {
	while supervise_jobs && [ "$jobs" ] && ! "${1:-false}"; do
		short_sleep 0.05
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

# Whether one more service may start: each needs 128 MiB, and more than two for each core need an idle processor.
has_room() {
	local key available runnable
	set -- $jobs
	while IFS=" " read -r key available _ && [ "$key" != MemAvailable: ]; do :; done </proc/meminfo
	[ $# -lt 24 ] && [ $# -lt $((${available:-0} / 131072)) ] || return 1
	[ "$cores" ] || cores=$(nproc) || cores=1
	IFS=" /" read -r _ _ _ runnable _ </proc/loadavg
	[ $# -lt $((cores * 2)) ] || [ "$runnable" -le $((cores * 2)) ]
}
