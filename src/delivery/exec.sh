# Runs the command of `grid exec`. exec.rs sets $mark, $limit, $root, $service, $is_durable, $reports_files,
# $error_bytes and $error_lines, and ends the script with a call to one of the run functions.
#
# shellcheck shell=sh disable=SC2034,SC2154
PATH=${PATH:-/usr/bin:/bin}:/usr/local/bin:/usr/local/sbin:/usr/sbin:/sbin
export PATH
refuse() {
	printf '%s refused %s\n' "$mark" "$1"
	exit 0
}
# Runs in a subshell.
select_files() {
	svc=$service
	exec </dev/null 2>/dev/null
	select_running_directory && find_unsaved
}
# Names the files that were written during the command, and that the next version would wait for.
report_files() (
	select_files && paths=$(print_difference "$(print_unsaved)" "$earlier_files") && [ "$paths" ] || exit 0
	printf '%s warning the next version of %s will wait for new files, such as %s; %s\n' \
		"$mark" "$service" "$(name_unsaved "$paths")" "$(print_remedies "$paths")"
)
printf '\n%s begin\n' "$mark"
variables="" launcher=""
GRID_RELEASE=$root/current
if [ "$service" ]; then
	# The mark stays with a copy that a move has retired.
	[ ! -f "$root/paused/$service" ] || refuse "a move, a restore or a backup has paused $service, or its data has moved"
	GRID_RELEASE=$root/current/services/$service
	[ -d "$GRID_RELEASE" ] || refuse "$service is not deployed: $GRID_RELEASE was not found"
	[ -z "$reports_files" ] || earlier_files=$(select_files && print_unsaved)
	cd "$GRID_RELEASE" || refuse "cannot enter $GRID_RELEASE"
	if [ -f "$root/current/commands/$service/exec" ]; then
		# It changes to the service's user and loads the environment.
		launcher=$root/current/commands/$service/exec
	elif [ -d bindings ]; then
		export SERVICE_BINDING_ROOT="$GRID_RELEASE/bindings"
		if [ -f "$service.env" ]; then
			# The service's user may own this file, and must not be able to run commands as the login through it.
			variables=$(cat "$service.env") || refuse "cannot read $GRID_RELEASE/$service.env"
			sum=$(printf '%s\n' "$variables" | sha256sum)
			grep -qxF "${sum%% *}  ./services/$service/$service.env" "$root/current/sums" ||
				refuse "$GRID_RELEASE/$service.env was modified after it was sent"
		fi
	fi
fi
export GRID_RELEASE
# Replaces the shell with the command.
start() {
	[ -z "$launcher" ] || set -- sh "$launcher" "$@"
	set -- timeout -k 5 "$limit" "$@"
	set -a
	eval "$variables"
	exec "$@"
}
# Signals the process group, because GNU timeout 9.1 can exit without forwarding an early signal.
# BusyBox's timeout creates no group.
stop() { kill -TERM "-$command" || kill "$command"; }
# Reports the command's status $1. A durable command has succeeded only once its writes are on disk.
report_end() {
	[ -z "$reports_files" ] || report_files
	if [ "$is_durable" ] && [ "$1" = 0 ] && [ -d "$root" ] && command -v sync >/dev/null; then
		find_other_disks "$root"
		# shellcheck disable=SC2086 # plain paths
		timeout -s KILL "$limit" sync -f "$root" $other_disks </dev/null 2>&1 ||
			{ ! sync -f /proc 2>/dev/null && timeout -s KILL "$limit" sync; } || { echo "sync failed" && set -- 1; }
	fi
	printf '%s end %d\n' "$mark" "$1"
}
run() {
	start "$@" </dev/null 2>&1 &
	command=$!
	# Standard input ends when the controller disconnects.
	exec 3<&0
	{ read -r _ || stop; } <&3 >/dev/null 2>&1 &
	watcher=$!
	wait "$command"
	code=$?
	kill "$watcher"
	wait "$watcher" 2>/dev/null
	report_end "$code"
}
# Decodes the frames of exec/input.rs, which follow the command's process ID. A first line lets the command start.
forward() {
	read -r command && echo || return
	while read -r frame a b c; do
		case $frame in
		# A failure means that the command has closed its input.
		data) dd bs="$a" count=1 iflag=fullblock || cat >/dev/null ;;
		end) exec >/dev/null ;;
		done) exit ;;
		resize) stty -F "$a" rows "$b" cols "$c" ;;
		esac
	done
	# The controller has disconnected. The input stays open, so that the command cannot take it for complete.
	stop
	while kill -0 "$command"; do sleep 1; done
}
# The command stays in the foreground, since a background job ignores Ctrl-C.
start_on_request() (
	printf '%s process ' "$mark"
	sh -c 'echo $PPID'
	read -r _ && start "$@"
)
require_dd() { dd count=0 iflag=fullblock </dev/null 2>/dev/null || refuse "input requires dd with iflag=fullblock"; }
run_with_input() {
	require_dd
	forward 2>/dev/null | {
		start_on_request "$@" 2>&1
		report_end "$?"
	}
}
# The end of standard error follows the output.
run_raw() {
	require_dd
	forward 2>/dev/null | {
		errors=$({ start_on_request "$@" 2>&1 >&3 3>&-; report_end "$?"; } |
			tail -c "$error_bytes" | tail -n "$error_lines")
		printf '%s errors\n%s\n' "$mark" "$errors"
	} 3>&1
}
run_on_terminal() {
	command -v script >/dev/null || refuse "a terminal requires the program script, from util-linux"
	export GRID_LAUNCHER=""
	if [ "$launcher" ] && [ -f .container ]; then
		# The image may lack `script`, so the launcher starts on the machine's terminal, and passes $GRID_LIMITS to the
		# engine. The engine's default keys would hold back Ctrl-P.
		export GRID_LAUNCHER="$launcher" GRID_LIMITS="--env=TERM --detach-keys=ctrl-^,ctrl-],ctrl-^"
		launcher=""
	fi
	run_with_input "$@"
}
