# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154
# The containers' part of a service's deploy steps: ACTION [ARGUMENT...]
# A check passes only if the application itself listens, since a proxy accepts every connection.

# Prints the inodes of the sockets that the processes "$@" hold.
list_sockets() {
	for pid; do ls -l "/proc/$pid/fd"; done 2>/dev/null | sed -n 's/.*socket:\[\([0-9]*\)\]$/\1/p'
}
# Prints "PORT SCOPE" for the listeners of the processes "$@" on the machine's network.
list_own_listeners() {
	list_listeners 1 | awk -v own=" $(list_sockets "$@" | xargs) " 'index(own, " " $3 " ") { print $1, $2 }'
}

show_journal() { print_journal -10min 12 --unit "$1.service"; }
check_sandbox() {
	select_sandbox "$1"
	joined=$(cat "$copies/$1.sandbox" 2>/dev/null) || { show_journal "$1"; reject "unit $1" "$1 is not running"; }
	is_sandbox_running && [ "$joined" = "$sandbox_pid" ] ||
		fail "$1 has lost its network, because the container $sandbox has stopped"
}
check_port() {
	select_sandbox "$1"
	is_sandbox_running || fail "the container $sandbox has stopped"
	if ! is_port_open; then
		show_journal "$1"
		! list_listeners "$sandbox_pid" | grep -q "^$port " ||
			reject unready "the container listens on port $port only at its loopback address; it must listen on 0.0.0.0"
		others=$(list_listeners "$sandbox_pid" | sed -n 's/ network .*//p' | sort -nu | xargs)
		reject "container-port $port $others" "nothing listens on port $port in the container${others:+, but on $others}"
	fi
	[ "$(list_own_listeners "$(cat "$copies/$1.pid" 2>/dev/null)")" ] ||
		fail "the proxy of $1 does not listen on $(awk '$1 == "bind" { print $2 }' "$copies/$1.cfg" | xargs)"
}
# A new server initialises its data before it listens on TCP port $2.
check_server() {
	[ "$is_private" ] || list_listeners 1 | grep -q "^$2 " || reject "closed-port $2" "nothing listens on port $2"
	[ "$3" = postgresql ] || return 0
	output=$($engine exec "$1" pg_isready --host 127.0.0.1 --port "$2" 2>&1)
	case $output in *"rejecting connections"*) fail "$output" ;; esac
}

health_form() { tr '\000' '\n' <"$facts/health" | head -n 1; }
has_healthcheck() { case $(health_form) in CMD | CMD-SHELL) ;; *) return 1 ;; esac }
# Runs the command itself, since the engine's verdict may be minutes old.
check_health() {
	has_healthcheck || return 0
	form=$(health_form) shell=""
	[ "$form" = CMD ] || shell="/bin/sh -c"
	seconds=$(($(cat "$facts/health-timeout") / 1000000000))
	[ $seconds -gt 0 ] || seconds=30
	# The engine's client needs some time too.
	output=$(tail -c +$((${#form} + 2)) "$facts/health" |
		xargs -0 timeout $((seconds + 5)) $engine exec "$1" $shell 2>&1) && return
	show_journal "$1"
	printf '%s\n' "$output" | tail -n 5 >&2
	reject unready "the image's HEALTHCHECK fails in $1"
}

# Finishes the removal of container $1, which a short TimeoutStopSec of its unit may have interrupted.
clear_container() {
	[ -d "$copies/$1" ] && ! systemctl is-active --quiet "$1.service" || return 0
	{ $engine kill "$1"; $engine rm --force --volumes "$1"; } >/dev/null 2>&1
	rm -rf "${copies:?}/$1" "$copies/$1".*
}
remove_images() {
	for record in "$records"/*; do $engine rmi "$repository:${record##*/}" >/dev/null 2>&1; done
	rm -rf "$records"
}
remove_unused_network() { [ ! -f "$records/.network" ] || remove_network; }

action=$1
shift
case $action in clear | remove) read -r engine <"$root/engine" ;; *) require_image ;; esac
case $action in
extract-assets) for_each extract_assets "$assets" ;;
prepare)
	require_idle_keepers
	review_kept_volumes
	for_each_outdated_container restart_with_volumes
	for_each seed_volume "$volumes"
	[ -z "$is_private" ] || require_sandbox -
	;;
require-healthcheck) has_healthcheck || fail "\`overlap\` needs \`check\`, because the image has no HEALTHCHECK" ;;
note-healthcheck) ! has_healthcheck || echo "grid-note: the image's HEALTHCHECK is used only with \`image.port\`" ;;
keep-files) keep_files "$1" ;;
before-restart) stop_outdated_containers ;;
after-restart) if [ "$is_private" ]; then disconnect_others; else remove_unused_network; fi ;;
check-sandbox) check_sandbox "$1" ;;
check-port) check_port "$1" ;;
check-server) check_server "$@" ;;
check-health) check_health "$1" ;;
clear) clear_container "${1%.service}" ;;
remove)
	for directory in "$copies/grid.$key".*/; do clear_container "$(basename "$directory")"; done
	remove_unused_network
	remove_images
	;;
esac
