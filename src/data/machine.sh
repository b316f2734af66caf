# shellcheck shell=sh disable=SC2154,SC2034
# The start of every data script: it runs $action for $service. docs/backups.md describes the actions' sequence.
PATH=$PATH:/usr/sbin:/sbin
root=${GRID_RELEASE%/current}
commands=$root/current/commands/$service live=$root/current/services/$service aside=$root/set-aside/$service/$tag
note() { printf 'grid-note: %s\n' "$1" >&2; }
make_aside() { mkdir -p "$root" && { [ -d "$root/set-aside" ] || mkdir -m 700 "$root/set-aside"; } && mkdir -p "$aside"; }

# Runs the release's script $1 as a push would. A daemon that it starts must not keep this script's streams or lock.
run_step() (
	[ -f "$commands/$1" ] || exit 0
	cd -P "$live" && GRID_RELEASE=$PWD exec timeout -k 5 900 sh "$commands/$1" <"${2:-/dev/null}" >/dev/null 2>&1 8>&-
)
# A grant list that outlasted a rollback replaces that of the release.
load_accounts() (
	list=$(readlink "$root/current") && list=$root/lists/${list##*/}/$service || exit 0
	if [ -f "$list/list" ]; then commands=$list list=$list/list; else set -- "$live"/grants.* && list=$1; fi
	run_step load "$list"
)

case $action in
inspect | mark | create) ;;
*)
	[ ! -f "$root/token" ] || case $(cat "$root/token") in "$store"-*) ;; *) fail "$root has a release from another store" ;; esac
	;;
esac
[ "$action" != reach ] || exit 0
# The script of a killed controller may still be running.
case $action in
shut | load | undo | finish | retire)
	! installed flock || [ ! -d "$root" ] || { exec 8<"$root" && timeout 300 flock 8; } || fail "another transfer still runs in $root"
	;;
esac
