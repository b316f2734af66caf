# shellcheck shell=sh
# Arguments: `read` or `restart`, the state directory of the site daemon, and the site's name.
state=$2 status=$2/status.json site=$3

# The daemon locks its status while it runs. The second test covers a file that was replaced during the first.
has_exited() {
	installed flock && flock -ns 9 9<"$status" && flock -ns 9 9<"$status"
} 2>/dev/null

# within SECONDS COMMAND...
within() {
	deadline=$(($(date +%s) + $1))
	shift
	until "$@"; do
		[ "$(date +%s)" -lt "$deadline" ] || return 1
		sleep 0.2 2>/dev/null || sleep 1
	done
}

has_scraped() { ! grep -q '"awaits_scrape":true' "$status" || has_exited; }

# print_file NAME LIMIT
print_file() {
	if [ -f "$state/$1" ] && [ -r "$state/$1" ]; then
		echo "== $1"
		head -c "$2" "$state/$1"
		echo
	elif [ -e "$state/$1" ] || { [ -d "$state" ] && [ ! -x "$state" ]; }; then
		echo "== unreadable $1"
	fi
}

read_daemon() {
	if [ -f "$status" ] && [ -r "$status" ]; then
		within 6 has_scraped
		! has_exited || echo '== exited'
	fi
	print_file status.json 65536
	print_file evidence.json 1048576
	echo '== written'
	head -c 512 "$state/overlay.json" 2>/dev/null | sed -n 's/.*"written":\([0-9]*\).*/\1/p'
	echo
	echo '== time'
	date -u +%s
}

start_time() { sed -n 's/.*"started":"\([^"]*\)".*/\1/p' "$status"; }
is_replaced() { [ "$(start_time)" != "$started" ] && ! has_exited; }

# A daemon in a container records a process ID that means another process here.
is_daemon() {
	{ tr '\0' ' ' <"/proc/$pid/cmdline" || ps -o args= -p "$pid"; } 2>/dev/null | grep -q ' site run '
}
is_gone() { ! is_daemon; }

# SIGUSR1 makes the daemon exit with 75. It kills a daemon before 0.1.5, which a supervisor restarts as well.
restart_daemon() {
	[ -f "$status" ] || fail "$status not found"
	! has_exited || fail "the daemon is not running"
	grep -qF "\"site\":\"$site\"" "$status" || fail "$status belongs to another site"
	started=$(start_time)
	pid=$(sed -n 's/.*"pid":\([1-9][0-9]*\).*/\1/p' "$status")
	{ [ -n "$pid" ] && is_daemon; } || fail "process $pid of $status is not a site daemon on this machine"
	kill -s USR1 "$pid" || exit
	within 20 is_gone || kill -s KILL "$pid"
	within 45 is_replaced || fail "the daemon has exited, and no supervisor has started it again within 45 s"
}

case $1 in
read) read_daemon ;;
restart) restart_daemon ;;
esac
