# Runs the scripts of service $svc with a timeout, and forwards their output within a budget.

output_used=0 retry_budget="" run_count=0 is_cancellable="" is_expendable=""
# A longer line of output loses its end.
max_line_bytes=500

# Forwards output until $end_marker or end of file: the first and last lines, within $1 bytes. If the budget is too
# small, the last lines go to the file "held" instead. Then reports the size on descriptor 5 and keeps draining, so
# that a background daemon neither blocks the send nor gets SIGPIPE. Runs in a subshell.
#
# Input is read in blocks, because "read" takes one byte at a time; an appended "." preserves trailing newlines. $text
# holds pending lines. Input beyond 8 MiB is ignored. Avoid "%%" and "##" with "*" here: they take quadratic time.
relay_output() {
	local forwarded=0 received=0 complete="" room=$(($1 - 12000)) text=. selection=+1 block line count=0 kept_from
	local kept=0 tail_lines=300 tail_room=12000 tail_size=0
	exec 4>&- 6>&-
	# An error may precede a long trace.
	# The limit of a send has room for this, since the full budget ends at 700,000 bytes.
	[ "$1" -lt 65536 ] || tail_room=32000
	# The last five lines of a journal may be longer (crashes.sh), which must not displace others.
	tail_room=$((tail_room + 5 * (max_line_bytes - 500)))
	if [ "$room" -le 0 ]; then
		room=0
		# A failed "exec" would end this process, and with it the draining.
		if true >"$scratch/held"; then exec >"$scratch/held"; else exec >/dev/null; fi
	fi
	while [ $received -lt 8388608 ] && block=$(dd bs=65536 count=1 5>&- | tr "\000" "?" && echo .) && [ "$block" != . ]; do
		text=${text%.}$block received=$((received + ${#block}))
		case $selection$nl$text in
		*"$nl$end_marker$nl"*) complete=1 && break ;;
		+1"$nl"*"$nl"*) ;;
		*) [ ${#text} -gt $((kept + 49152)) ] || continue ;;
		esac
		shorten_text
		[ $selection = +1 ] || { kept=${#text} && continue; }
		set -- $text
		while [ $# -gt 1 ] && [ $forwarded -lt $room ]; do forward_line "$1" && shift; done
		[ $# -le 1 ] || selection=302
		text="$*"
	done
	# The exit status follows the marker. A success leaves the budget to later commands.
	case $text in *"$end_marker${nl}0$nl"*) tail_lines=20 ;; esac
	kept_from=$selection selection=+1
	shorten_text
	set -- ${text%.}
	while [ $kept_from = +1 ] && [ $# -gt 0 ] && [ "$1" != "$end_marker" ] && [ $forwarded -lt $room ]; do
		forward_line "$1" && shift
	done
	for line; do
		[ "$line" != "$end_marker" ] || break
		count=$((count + 1)) tail_size=$((tail_size + ${#line} + ${#svc} + 6))
	done
	[ $count -le $tail_lines ] && [ $tail_size -le $tail_room ] || say "out $svc [lines omitted]"
	while [ $count -gt $tail_lines ] || [ $tail_size -gt $tail_room ]; do
		count=$((count - 1)) tail_size=$((tail_size - ${#1} - ${#svc} - 6))
		shift
	done
	for line; do
		[ "$line" != "$end_marker" ] || break
		forward_line "$line"
	done
	[ "$complete" ] || say "out $svc [output truncated]"
	[ $room -gt 0 ] || forwarded=0
	say "$forwarded" >&5
	exec cat >/dev/null 5>&-
}
# Truncates each line of $text, and keeps the lines that "tail -n $selection" selects. Short output needs no process.
shorten_text() {
	[ $selection != +1 ] || has_long_line || return 0
	text=$(say "$text" | tr -s "\n" | cut -b-$((max_line_bytes + 1)) | tail -n $selection)
}
has_long_line() {
	local line
	for line in $text; do [ ${#line} -le $max_line_bytes ] || return 0; done
	return 1
}
forward_line() {
	[ "$1" != grid-verified ] || { true >"$scratch/verified.$run_count"; return 0; }
	[ "$1" != grid-unclaimed ] || { end_first_load; return 0; }
	record_failed_account "$1"
	record_down_unit "$1"
	printf "out %s %.*s\n" "$svc" $max_line_bytes "$1"
	forwarded=$((forwarded + ${#1} + 80))
}

# run_script SCRIPT TIMEOUT DIRECTORY [INPUT]. Sets $run_error and $run_code on failure. Total output stays below 1 MB:
# after 700,000 bytes, only notes and the last lines of failures are shown.
run_script() {
	local budget=$((${retry_budget:-700000} - output_used)) fifo started status size
	[ "$budget" -lt 65536 ] || budget=65536
	run_count=$((run_count + 1)) run_code=""
	fifo=$scratch/output.$run_count
	[ -p "$fifo" ] || mkfifo "$fifo" || { run_error="failed to create a FIFO in $scratch" && return 1; }
	# Opening read-write never blocks. It stays open until the relay has answered, so that the relay finds a writer.
	exec 4<>"$fifo"
	relay_output "$budget" <"$fifo" &
	read_clock
	started=$now
	(
		trap - HUP PIPE
		[ -z "$is_cancellable" ] || record_command
		[ -z "$is_expendable" ] || { say 1000 >/proc/self/oom_score_adj; } 2>/dev/null
		cd "$3" && export GRID_RELEASE="$3" GRID_TIMEOUT="$2" GRID_VERDICTS=1 && exec timeout -k 5 "$2" sh "$1"
	) <"${4:-/dev/null}" >&4 2>&1 4>&- 5>&- 6>&-
	status=$?
	[ -z "$is_cancellable" ] || true >"$scratch/command"
	printf "\n%s\n%s\n" "$end_marker" $status >&4
	read -r size <&5 || read -r size <&5 || size=0
	exec 4>&-
	output_used=$((output_used + size))
	[ ! -s "$scratch/held" ] || mv -T "$scratch/held" "$scratch/withheld"
	[ $status != 0 ] || {
		[ ! -f "$scratch/withheld" ] || show_withheld_notes
		return 0
	}
	# A command can also return timeout's exit codes by itself, so check the elapsed time.
	read_clock
	run_error="command exited with $status" run_code=exit-$status
	case $status in 124 | 137 | 143) [ $((now - started)) -lt "$2" ] || run_error="timed out after $2 s" run_code=timeout ;; esac
	[ "$retry_budget" ] || show_withheld_output
	return 1
}
# Saves the ID of this subshell, which is about to become the command.
record_command() {
	local pid
	IFS=" " read -r pid _ </proc/self/stat && say "$pid" >"$scratch/command"
}
show_withheld_notes() {
	local line
	while [ $output_used -le 900000 ] && read -r line; do
		case $line in "out $svc grid-note: "*) say "$line" && output_used=$((output_used + ${#line})) ;; esac
	done <"$scratch/withheld"
	rm "$scratch/withheld"
}
show_withheld_output() {
	[ -f "$scratch/withheld" ] || return 0
	[ $output_used -gt 950000 ] || cat "$scratch/withheld"
	output_used=$((output_used + 12000))
	rm "$scratch/withheld"
}
# Like run_script, but retries until success or timeout. All attempts share one command's output budget; beyond it, only
# the last output is shown.
retry_script() {
	local retry_budget=$((output_used + 65536)) deadline pause=0.2 exit_error="" exit_code=""
	[ $retry_budget -lt 700000 ] || retry_budget=700000
	read_clock
	deadline=$((now + $2))
	while :; do
		run_script "$1" $((deadline > now ? deadline - now : 1)) "$3" "${4-}" && return 0
		# An earlier exit status is more informative than the final timeout.
		[ "$run_code" = timeout ] || exit_error=$run_error exit_code=$run_code
		read_clock
		[ "$now" -lt "$deadline" ] && [ ! -f "$scratch/cancelled" ] || break
		! is_crash_loop $((deadline - now)) || { show_withheld_output && return 1; }
		short_sleep $pause
		read_clock
		case $pause in 0.2) pause=0.5 ;; *) pause=1 ;; esac
	done
	run_error="still failing after $2 s; ${exit_error:-$run_error}" run_code=${exit_code:-$run_code}
	show_withheld_output
	return 1
}
# run_step STEP SCRIPT TIMEOUT DIRECTORY [INPUT]: announces and runs a step, and records its failure.
run_step() {
	local is_expendable=""
	# When memory runs out, the kernel should kill these before a live service.
	# The test of a container may start its sandbox, which would keep that rank.
	case $1 in dependencies | build | test) has_image "$new" "$new" || is_expendable=1 ;; esac
	announce "$1" "$svc" "$3"
	mark_system_unsynced
	run_script "$2" "$3" "$4" "${5-}" || fail "$1" "$svc" "$run_error" "$run_code"
}
