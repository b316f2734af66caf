# Messages to the controller, failures, and the machine's log.
#
# Each message is a line with a keyword and its values:
#
#   grid-receive 1            The greeting. Earlier output belongs to the login shell
#   want delta, want all      The controller must now write that tar archive, unless it already has. A failed delta is
#                             followed by the full archive
#   assets SERVICE LINE       Output of the controller's script for the assets of a prepared service
#   prepared SERVICE...       These services are about to be applied or removed. The controller must write `activate` or
#                             `abort`. Sent if the request has a `pause`, or after `setup`, `build` or `migrate`
#   hold SERVICE              The web service's turn has come, also in a rollback. The controller drains it, and writes
#                             `activate` or `abort`, or `wait` to be asked again. `step activated SERVICE` ends the
#                             drain
#   started SERVICE           A service with `web` has passed its check. The controller writes `keep`, or `abort` for a
#                             rollback if a balancer cannot reach it. Without an answer it is kept
#   step STEP SERVICE SECONDS
#                             A step starts, and may be silent for that long. `step migrated SERVICE` reports a
#                             successful migration. The steps `output` and `journal` report processes (crashes.sh)
#   out SERVICE LINE          Output of a command, wrapped so that it cannot forge a message
#   settling                  An interrupted send is being completed or rolled back
#   loaded, applied, scaled, removed, kept SERVICE
#                             Results. `kept` names a grant list that stays loaded after a failure
#   directory SERVICE MODE    The mode that the service's directory has kept: `open` or `private`
#   listener PORT             The firewall leaves this port open, because it had a listener before
#   mended TEXT, restored FILE, note TEXT
#                             Repairs, and a remark for the operator
#   code CODE, then fail STEP SERVICE CAUSE
#                             A failure. Hints depend on the codes, never on the cause's wording
#   token, fenced, current, broken, unknown, log
#                             The machine's state
#   busy, odd, differs, differing
#                             The findings of `peek`
#   frame KIND SERVICE SIZE   That many bytes and a newline follow, such as a manifest. `inspect.rs` defines the
#                             `detail` frames of `peek`
#   end STATUS                `applied`, `refused`, `rolled-back`, `roll-back-failed`, `uncertain`, `fenced` or
#                             `answered`
#
# Before these, the loader (script.rs) prints `grid-reads zstd` or `grid-reads gzip` if the machine can decompress, then
# `grid-ready`, and reads a length and the script.

failure_step="" failure_service=- failure_text="" failure_codes="" last_heartbeat=0 repair_count=0 recovering=""

note() { printf "note %.1000s\n" "$1"; }
# Warns of the data of service $1. In the text $2, ";$tab" precedes a remedy.
warn() { announce tidy "$1" 20 && printf "out %s grid-note: warning(data): %.900s\n" "$1" "$2"; }
# Announces step $1 of service $2, which may be silent for $3 seconds.
announce() {
	say "step $1 $2 $3"
	read_clock
	last_heartbeat=$now
}
heartbeat() {
	read_clock
	[ $((now - last_heartbeat)) -lt 5 ] || announce "$1" - 20
}
# Reports a result of this send, not of the recovery from an earlier one. A controller that has disconnected is no error.
report() { [ "$recovering" ] || say "$1" || :; }
report_repair() {
	repair_count=$((repair_count + 1))
	[ $repair_count -gt 100 ] || printf "%s %.1000s\n" "${2:-mended}" "$1"
}
report_restored() { report_repair "$1" restored; }

# Records the first failure, and fails: STEP SERVICE CAUSE [CODES].
fail() {
	[ "$failure_step" ] || {
		failure_step=$1 failure_service=$2 failure_codes=${4-}
		failure_text=$(printf "%.1000s" "${3%%"$nl"*}")
		# Shells and tar do not reliably name a full disk, so the file system is asked, before a rollback frees space.
		case $failure_codes in
		*root-io* | *exit-*) ! is_exhausted 2>/dev/null || failure_codes="$failure_codes disk-full" ;;
		esac
	}
	return 1
}
clear_failure() { failure_step="" failure_service=- failure_text="" failure_codes=""; }
report_failure() {
	report_processes
	local IFS=" " code
	case $failure_codes in *exit-*) ! { true >"$scratch/program" && chmod 700 "$scratch/program" && [ ! -x "$scratch/program" ]; } || say "code noexec" ;; esac
	case $failure_codes in *exit-*) ! has_run_out_of_memory || say "code out-of-memory" ;; esac
	! has "$carrying_services" "$failure_service" || say "code carried-files"
	for code in $failure_codes; do say "code $code"; done
	say "fail ${failure_step:-start} $failure_service $failure_text"
}
# Drains descriptor 6 in the background, so that no amount of errors blocks a step. A file would lose them on a full
# disk. Answers each $end_marker with the first line before it.
collect_errors() {
	local line first=""
	exec <"$scratch/error" >&5
	while read -r line; do
		if [ "$line" = "$end_marker" ]; then
			printf "%.1000s\n" "$first"
			first=""
		elif [ -z "$first" ]; then
			first=$line
		fi
	done
}
# Reads the first line of error output on descriptor 6 into $error, and fails. Unlike $(...), this lets a step set
# variables.
read_error() {
	error=""
	printf "\n%s\n" "$end_marker" >&6 && read -r error <&5
	return 1
}

# Appends release $1 and its result $2 to the log.
append_log() {
	local size
	[ "$lock_number" ] || return 0
	# Rotate at 1 MiB. To save a process, only ten runs in a hundred check the size.
	case $lock_number in
	*0?) size=$(wc -c <"$root/log") && [ "$size" -gt 1048576 ] && mv -T "$root/log" "$root/log.1" ;;
	esac
	umask 077
	printf "%s %s: %s %s\n" "$started_at" "$request_sender" "$1" \
		"$2${failure_step:+ ($failure_step $failure_service $failure_text)}" >>"$root/log"
	umask 022
}
report_log() {
	local line
	[ -f "$root/log" ] || return 0
	for line in $(tail -n 20 "$root/log"); do printf "log %.1000s\n" "$line"; done
}
