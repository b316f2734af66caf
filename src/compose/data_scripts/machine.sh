# shellcheck shell=sh disable=SC2015,SC2154,SC2034
# The start of every data script, which runs $action for $service. Data is copied or replaced only on a machine that no
# other store has pushed to, and by one transfer at a time.
set -u
PATH=$PATH:/usr/sbin:/sbin
root=${GRID_RELEASE%/current}
commands=$root/current/commands/$service live=$root/current/services/$service aside=$root/set-aside/$service/$tag
note() { printf 'grid-note: %s\n' "$1" >&2; }
make_aside() {
	mkdir -p "$root" || return
	[ -d "$root/set-aside" ] || mkdir -m 700 "$root/set-aside" || return
	# An empty record of origins: replaced data never returns by itself.
	mkdir -p "$aside" "$root/set-aside/.written" && true >>"$root/set-aside/.written/$service.$tag"
}

print_processes() {
	find "$root/current/installs/$service/etc/systemd/system" -name 'grid.*.service' 2>/dev/null | sed 's,.*/,,'
}
# Runs the release's script $1 as a push would. A daemon that it starts must not keep this script's streams or lock.
run_step() (
	[ -f "$commands/$1" ] || exit 0
	# shellcheck disable=SC2046
	read_stop_time $(print_processes)
	cd -P "$live" && GRID_RELEASE=$PWD exec timeout -k 5 $((900 + stop_time)) sh "$commands/$1" <"${2:-/dev/null}" >/dev/null 2>&1 8>&-
)
# A grant list that outlasted a rollback replaces that of the release.
load_accounts() (
	list=$(readlink "$root/current") && list=$root/lists/${list##*/}/$service || exit 0
	if [ -f "$list/list" ]; then commands=$list list=$list/list; else set -- "$live"/grants.* && list=$1; fi
	run_step load "$list"
)

# Runs the action $1 of $container_script, if the service has containers.
on_containers() {
	[ -f "$live/.container" ] || return 0
	run_name=$(date -u +%Y%m%dT%H%M%SZ)
	sh -c "${container_script:?}" grid "$1" "$root" "$service" "$root/current" "" "$run_name" </dev/null >&2 8>&-
}
# The temporary instance of the last deploy may still be stopping, and writing.
confirm_stop() {
	[ -f "$root/stopping/$service" ] || return 0
	GRID_ACTION=end timeout -k 5 $((120 + stop_time)) sh "$root/stopping/$service" </dev/null >&2 8>&-
}
# Stops the units "$@" with the function $1, and warns of the work that this ends.
stop_units() {
	stop_function=$1
	shift
	IFS=. read -r stop_began _ </proc/uptime
	read_stop_time "$@"
	running_jobs=$(print_running_jobs "$@")
	$stop_function "$@" || fail "failed to stop the processes of $service"
	for job in $running_jobs; do note "warning: the current run of $job was stopped"; done
	[ $# = 0 ] || journalctl --sync 2>/dev/null
	print_kills "$stop_began" "$@" >&2
}
stop_all() { confirm_stop && on_containers set-aside && run_step stop; }
# shellcheck disable=SC2046
stop_service() { stop_units stop_all $(print_processes); }

write_stamp() {
	[ -f "$root/token" ] || fail "$root has no release"
	echo "$tag" >"$1.new" && sync "$1.new" && mv "$1.new" "$1" && cat "$1"
	exit
}

check_fence() {
	[ -f "$root/token" ] || return 0
	case $(cat "$root/token") in
	"$store"-*) ;;
	*) fail "$root has a release from another store" ;;
	esac
}
# Locks the directory $1 until the script ends. The script of a killed controller may still be running.
lock_directory() {
	installed flock && [ -d "$1" ] || return 0
	exec 8<"$1" && timeout 300 flock 8
}

case $action in
inspect | find-* | count | dumps | replaced | mark | create) ;;
*) check_fence ;;
esac
case $action in
reach)
	if [ -f "$root/token" ]; then printf 'token %s\n' "$(cat "$root/token")"; else echo bare; fi
	for stamp in "$root/.stamp" "$root/.stamp.$service"; do [ ! -f "$stamp" ] || cat "$stamp"; done
	exit 0
	;;
stamp) write_stamp "$root/.stamp" ;;
stamp-migration) write_stamp "$root/.stamp.$service" ;;
shut | load | merge | undo | finish | retire | preflight | *-consumer | stop-workers)
	lock_directory "$root" || fail "another transfer still runs in $root"
	;;
# A rehearsal removes the leftovers of others, and must not delay a restore.
rehearse | beside | abandon)
	lock_directory "$root/releases" || fail "another rehearsal, or a restore with --beside, still runs in $root"
	;;
esac
