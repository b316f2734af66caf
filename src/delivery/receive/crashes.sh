# Reports the processes of a service that has failed, and detects a crash loop during its check.
#
# The files started.STEP.SERVICE have the time at which this send began `apply` or `overlap`.

has_reported_processes="" watches_crashes=""

mark_start() { [ "$rolling_back$recovering" ] || true >"$root/run/started.$1.$svc" || :; }
# Sets $units to the daemons that step $1 of $svc starts or checks.
list_daemons() {
	local IFS="$IFS" unit all
	if [ "$1" = overlap ]; then
		read_line "$releases/$new/commands/$svc/overlap.settings"
		units=${first_line##* }
		return 0
	fi
	list_processes "$current"
	all=$units units=""
	for unit in $all; do grep -qsx Type=oneshot "$unit_directory/$unit" || units=$units$unit$nl; done
	read_line "$releases/$current/commands/$svc/units"
	IFS=" "
	for unit in $first_line; do units=$units$unit$nl; done
}

# Precedes the report of the first failure. protocol/step_output.rs reads these messages.
report_processes() {
	local svc="$failure_service" mark="$root/run/started.apply.$failure_service"
	local since="" units unit started_units="" run_code run_error
	[ -z "$has_reported_processes$rolling_back$recovering" ] && [ -d /run/systemd/system ] || return 0
	has_reported_processes=1
	case $failure_step in
	overlap) mark=$root/run/started.overlap.$svc ;;
	apply | check) ! has "$failure_codes" read-back || return 0 ;;
	*) return 0 ;;
	esac
	list_daemons "$failure_step"
	[ "$units" ] || return 0
	# With a width, as in %6N, Rust coreutils drop the leading zeros.
	[ ! -f "$mark" ] || since=$(date -r "$mark" +%s.%N)
	timeout 5 journalctl --sync
	for unit in $units; do report_runs; done
	# The scripts print the last lines of each unit's journal, which the controller must recognise in order to drop them.
	for unit in $started_units; do
		announce journal "$svc" 20
		relay_journal --lines 100 --unit "$unit"
	done
}
# Reports the runs of $unit that have ended since the time $since, and the present one if that is still up.
report_runs() {
	local ended present run
	announce output "$svc" 30
	ended=$([ -z "$since" ] || print_ended_runs)
	present=$(print_present_run)
	# A run from before this send is not the new version's, and may print the former value of a secret.
	[ "$ended" ] || is_new_run "${present%% *}" || { report_run " ${present#* }" && return 0; }
	started_units=$started_units$unit$nl
	for run in ${ended:-$present}; do report_run "$run"; done
	[ "$ended" ] && [ "${present#* }" = running ] || return 0
	case $ended in *"${present% *} "*) ;; *) report_run "$present" ;; esac
}
# Whether run $1 has started since the time $since. The messages are "Starting" and "Started".
is_new_run() {
	[ "$since" ] && [ "$(timeout 5 journalctl --quiet --output cat --since "@$since" "INVOCATION_ID=$1" \
		MESSAGE_ID=7d4958e842da4a758f6c1cdc7b36dcc5 MESSAGE_ID=39f53479d3a045ac8e11786248231fbf)" ]
}
# A worker's port says nothing about the check.
is_worker_unit() {
	[ "$units" != "$unit$nl" ] && [ "$units" != "$unit" ] &&
		! grep -qs "export PORT=" "$unit_directory/$unit"
}
# $1 is "INVOCATION RESULT". Without an invocation, no output is relayed.
report_run() {
	# A structured log line may have its cause after many other fields.
	local run="$1" ports="" max_line_bytes=2000
	# Only a full budget has room for that.
	[ $((${retry_budget:-700000} - output_used)) -ge 65536 ] || max_line_bytes=500
	announce output "$svc" 30
	case $run in *" running") is_worker_unit || ports=$(print_ports) ;; esac
	say "out $svc $unit ${since:-$(($(date +%s) - 600))} ${run#* }$ports"
	run=${run%% *}
	[ "$run" ] || return 0
	# The message of this ID is "Failed at step", as for a missing user.
	relay_journal --since "@$since" "$(print_late_stream)" \
		"_SYSTEMD_INVOCATION_ID=$run" + "INVOCATION_ID=$run" MESSAGE_ID=641257651c1b4ec9a8624d7a40a9e1e7
}
# Output that journald has read after the end of $run lacks its ID. Prints an alternative that selects such output.
print_late_stream() {
	timeout 5 journalctl --quiet --output export --output-fields INVOCATION_ID,_SYSTEMD_INVOCATION_ID,_STREAM_ID \
		--since "@$since" "_SYSTEMD_UNIT=$unit" + "INVOCATION_ID=$run" | awk -F = -v run="$run" '
		NF { field[$1] = $2; next }
		field["INVOCATION_ID"] == run { started = 1 }
		field["_SYSTEMD_INVOCATION_ID"] == run && field["_STREAM_ID"] { exit }
		started && field["_STREAM_ID"] && !field["_SYSTEMD_INVOCATION_ID"] {
			print "_STREAM_ID=" field["_STREAM_ID"] " +"
			exit
		}
		{ split("", field) }'
}
# Prints "INVOCATION RESULT" for the first failure, or else the first exit with status 0, and for the last run that has
# ended after it. A run that was stopped does not count.
# The messages are "Starting", "Started", "Stopping", "Process exited", "Failed with result" and "Deactivated".
print_ended_runs() {
	timeout 5 journalctl --quiet --output export --since "@$since" "UNIT=$unit" | awk -F = '
		NF { field[$1] = $2; next }
		{ run = field["INVOCATION_ID"]; message = field["MESSAGE_ID"] }
		message == "7d4958e842da4a758f6c1cdc7b36dcc5" || message == "39f53479d3a045ac8e11786248231fbf" { started[run] = 1 }
		message == "de5b426a63be47a7b6ac3eaac82e2f6f" { started[run] = 0 }
		message == "98e322203f7a4ed290d09fe03c09fe15" && (!status[run] || field["COMMAND"] == "ExecStart") {
			status[run] = field["EXIT_CODE"] ":" field["EXIT_STATUS"]
		}
		message == "d9b373ed55a64feb8242e02dbe79a49c" && started[run] {
			result = field["UNIT_RESULT"]
			last = run " " (status[run] && result ~ /^(exit-code|signal|core-dump)$/ ? status[run] : "failed:" result)
			if (!failures++) first = last
			started[run] = 0
		}
		message == "7ad2d189f7e94e70a38c781354912448" && started[run] { last = run " exited:0"; if (!first) first = last }
		{ split("", field) }
		END { print first; if (last != first) print last }'
}
print_present_run() {
	timeout 5 systemctl show --property InvocationID,SubState -- "$unit" | awk -F = '
		{ field[$1] = $2 }
		END { print field["InvocationID"], (field["SubState"] ~ /^(dead|failed|auto-restart)/ ? "stopped" : "running") }'
}
# Prints the TCP ports on which the processes of $unit listen, each after a space.
print_ports() {
	local group pid sockets listening port
	group=$(timeout 5 systemctl show --value --property ControlGroup -- "$unit") && [ "$group" ] || return 0
	sockets=$(while read -r pid; do ls -l "/proc/$pid/fd"; done <"/sys/fs/cgroup$group/cgroup.procs" |
		sed -n 's/.*socket:\[\([0-9]*\)\]$/\1/p' | head -n 5000 | tr "\n" " ")
	listening=$(cat /proc/net/tcp /proc/net/tcp6 |
		awk -v own=" $sockets" '$4 == "0A" && index(own, " " $10 " ") { print substr($2, length($2) - 3) }' |
		sort -u | head -n 8)
	for port in $listening; do printf " %d" "0x$port"; done
}
# Forwards the entries that the arguments select. The script fails, so that they are shown even beyond the budget.
# If they may not all fit, only the last five keep more than 500 bytes, since a dropped line could be the cause.
relay_journal() {
	# shellcheck disable=SC2016
	local IFS=" " GRID_QUERY GRID_SHORTEN='
		{ held[NR] = substr($0, 1, 2000); size += length(held[NR]) + 80 }
		size > 53000 { while (sent < NR - 5) { print substr(held[++sent], 1, 500); delete held[sent] } }
		END { while (sent < NR) print held[++sent] }'
	GRID_QUERY=$* IFS=$nl
	export GRID_QUERY GRID_SHORTEN
	say "set -f; journalctl --quiet --no-pager --output cat \$GRID_QUERY 2>/dev/null |
		LC_ALL=C awk \"\$GRID_SHORTEN\"; exit 1" >"$scratch/journal" &&
		run_script "$scratch/journal" 5 /
}

# Like retry_script, for the check or the `overlap` of $svc. A version that this send has started may fail early.
retry_check() {
	local watches_crashes="" checked_step=apply
	[ "$1" != "$root/overlap/$svc" ] || checked_step=overlap
	[ "$rolling_back" ] || [ ! -f "$root/run/started.$checked_step.$svc" ] || watches_crashes=1
	retry_script "$@"
}
# The relay calls this for each line of output. `check_units` gives the time until which a crashing unit fails it.
record_down_unit() {
	case $watches_crashes:$1 in "1:grid-verdict: unit "*" "[0-9]*) say "${1#* * }" >"$scratch/down-unit" ;; esac
}
# Whether the check will fail for $1 more seconds, including its last try. Sets $run_error.
is_crash_loop() {
	local unit crashing_until
	[ "$watches_crashes" ] && [ -s "$scratch/down-unit" ] && ! may_get_second_try || return 1
	IFS=" " read -r unit crashing_until <"$scratch/down-unit" && true >"$scratch/down-unit"
	case $crashing_until in *[!0-9]*) return 1 ;; esac
	[ "$crashing_until" -ge $(($(date +%s) + $1 + 15)) ] &&
		run_error="$unit failed twice in ten minutes, so the check cannot pass"
}
