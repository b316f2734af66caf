# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# The start of the watch of the machine at $root. It reads the active release, and never takes the machine's lock.
# Its state is in memory, so that a full disk cannot silence it.
set -uf
IFS=$nl
umask 077
PATH=${PATH:-/usr/bin:/bin}:/usr/sbin:/sbin
export LC_ALL=C
name=grid-watch.$key state=/run/grid-watch/$key
releases=$root/releases commands=$root/current/commands own=$root/current/commands/grid-watch

read_uptime() { IFS=. read -r now _ </proc/uptime; }
# Whether a send or a transfer runs, or has left the release unfinished.
is_busy() {
	read_boot_id
	[ ! -f "$root/current/.applied" ] || is_locked || { installed flock && ! flock --nonblock --shared "$root" true; }
}
# Whether a restore or a move has stopped the service $1, or some of its processes.
is_paused() { [ -e "$root/paused/$1" ] || [ -e "$root/setup/.$1.stopped" ] || [ -e "$root/setup/.$1.running" ]; }
# Logs the message $1, and keeps it until the webhook has taken it.
announce() {
	say "$1"
	[ -f "$own/webhook" ] || return 0
	read_uptime
	mkdir -p "$state/outbox" && say "$1" >"$state/message.$$" &&
		mv "$state/message.$$" "$state/outbox/$(printf %010d "$now").$$"
}
