# shellcheck shell=sh
# Starts the unit $1 of a scheduled process, or joins its current run, and prints the run's journal until it ends.
# systemd owns the run, so the end of this script does not affect it.
unit=$1 position=--lines=all rounds=0
service=${unit%.*.service}
service=${service##*.}

property() { systemctl show --value --property "$1" "$unit"; }
# journald drops the lines of a unit beyond its rate limit, and so the final error of a long run. It reads a unit's own
# limit from this link, which systemd creates for LogRateLimitBurst=. That setting would need a reload, and would miss
# a run in progress.
limit_link=/run/systemd/units/log-rate-limit-burst:$unit burst=9999999
raise_log_limit() { [ -L "$limit_link" ] || ln -s $burst "$limit_link" 2>/dev/null; }
restore_log_limit() { [ "$(readlink "$limit_link")" != $burst ] || rm -f "$limit_link"; }
# Prints the entries that match "$@" since the previous call.
print_new() {
	entries=$(journalctl --quiet --no-pager --all --output=cat --show-cursor "$position" "$@")
	case $entries in *"-- cursor: "*) ;; *) return 0 ;; esac
	position=--after-cursor=${entries##*-- cursor: }
	printf %s "${entries%-- cursor: *}"
}
# Prints those entries while the test $1 passes. `journalctl --follow` could not tell when it has printed the last one.
follow_while() {
	is_running=$1
	shift
	while "$is_running"; do
		# The end of another `grid run` removes the link.
		raise_log_limit
		rounds=$((rounds + 1))
		if [ $rounds -le 20 ]; then sleep 0.1; else sleep 1; fi
		print_new "$@"
	done
	journalctl --sync
	print_new "$@"
}

# The mark stays with a copy that a move has retired.
is_paused() { [ -f "${GRID_RELEASE%/current}/paused/$service" ]; }
is_starting() {
	kill -0 "$starter" 2>/dev/null || return
	# A pause that began just before the start has found no run to stop.
	! is_paused || systemctl stop --quiet --no-ask-password "$unit" || :
}
start_run() {
	! is_paused || fail "a move, a restore or a backup has paused $service, or its data has moved"
	journalctl --sync
	print_new --unit="$unit" --lines=1 >/dev/null
	systemctl start --quiet --no-ask-password "$unit" &
	starter=$!
	follow_while is_starting --unit="$unit"
	wait "$starter"
}

is_same_run() { [ "$(property InvocationID)" = "$invocation" ]; }
is_in_progress() { case $(property ActiveState) in activating | deactivating) is_same_run ;; *) false ;; esac }
# `systemctl start` would begin a second run if this one has just ended.
join_run() {
	echo "joining the run that started at $(property InactiveExitTimestamp)"
	follow_while is_in_progress "_SYSTEMD_INVOCATION_ID=$invocation" + "INVOCATION_ID=$invocation" + \
		"OBJECT_SYSTEMD_INVOCATION_ID=$invocation"
	if is_same_run && systemctl is-failed --quiet "$unit"; then return 1; fi
	# The timer may have started the next run. The message is "Failed with result".
	[ -z "$(journalctl --quiet "INVOCATION_ID=$invocation" MESSAGE_ID=d9b373ed55a64feb8242e02dbe79a49c)" ]
}

type=$(property Type) || exit
[ "$type" = oneshot ] || fail "$unit is not deployed as a job"
trap restore_log_limit EXIT
trap 'exit 143' HUP INT PIPE TERM
raise_log_limit || echo "the journal may drop lines of this run: failed to create $limit_link"
invocation=$(property InvocationID)
if is_in_progress; then join_run; else start_run; fi
