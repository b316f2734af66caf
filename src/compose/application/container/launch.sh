# shellcheck shell=sh disable=SC2012,SC2015,SC2086,SC2154,SC2317,SC3013
# Runs a command in the image, as `docker run --init` with named volumes would: NAME [ARGUMENT...]
# No container outlives its owner. A unit stops its container by NAME. With the name "-", this script does.
# start.sh calls these functions.
#
# A unit may set $GRID_LIMITS to options for the engine, and $GRID_LISTEN to the machine's addresses for $port.

# The options for the engine, one on each line.
options=""
add() { for option; do options=$options$option$nl; done; }
is_command() { [ "$name" = "grid-command.$$" ]; }
remove() {
	{ $engine kill "$1"; $engine rm --force --volumes "$1"; } >/dev/null 2>&1
	rm -rf "${copies:?}/$1"
}
remove_orphans() {
	for orphan in "$copies"/grid-command.*; do
		[ ! -d "$orphan" ] || [ -d "/proc/${orphan##*.}" ] || remove "${orphan##*/}"
	done
}

# Whether another version, which is running, needs $data at path $1.
is_data_shared() {
	[ ! "$GRID_RELEASE" -ef "$current" ] && [ "$data" -ef "$current/$1" ] &&
		[ "${owner%:*},$(ls -A "$data" | head -n 1)" != 0, ]
}
# A directory that was widened has links to the entries of the paths inside it. The release's link does not tell the
# entry of $data, since it leads through the previous version during `apply`.
mount_inner_entries() {
	for entry in "$root/data/$service"/* "$root/data/$service"/.[!.]*; do
		[ "$entry" -ef "$data" ] || continue
		for inner in "$entry"%2F*; do
			[ ! -d "$inner" ] || add --volume "$inner:$inner"
		done
	done
}
mount_volume() {
	data=$(readlink -f "$GRID_RELEASE/$1") && owner=$(stat -c %u:%g "$data") ||
		fail "the persistent directory /$1 is missing"
	add --volume "$data:/$1"
	mount_inner_entries
	if is_usable_by_user "$data"; then
		return 0
	elif ! is_data_shared "$1"; then
		chown -hR "$user" "$data"
	elif is_command; then
		user=$owner
		add --user "$owner"
	else
		fail "the image's user changes, so two versions cannot share /$1: deploy this version without \`overlap\`"
	fi
}
# The push that made a path persistent may have failed. The receiver has then linked it only in this version.
add_kept_volume() {
	case $nl$volumes$nl in *"$nl${1%%:*}$nl"*) return 0 ;; esac
	[ ! "$GRID_RELEASE/${1%%:*}" -ef "${1#*:}" ] || volumes=$volumes$nl${1%%:*}
}
mount_assets() { add --volume "$(readlink -f "$GRID_RELEASE/.assets/$1"):/$1:ro"; }
mount_file() { add --volume "$copy/.mounts$1:$1:ro"; }
# The container gets a copy of the service's files that its user can read, at the paths that variables and arguments
# name.
mount_release() {
	make_private_directory "$copies" && rm -rf "$copy" && mkdir -m 755 "$copy" || exit
	find "$GRID_RELEASE/" -mindepth 1 -maxdepth 1 ! -name .assets -exec cp -a -t "$copy" {} + || exit
	chown -hR "$user" "$copy" || exit
	# The process of such an image may drop its privileges.
	[ "${user%:*}" != 0 ] || chmod -R a+rX "$copy" || exit
	[ "$GRID_RELEASE" = "$current" ] || add --volume "$copy:$GRID_RELEASE:ro"
	add --volume "$copy:$current:ro"
}
set_variables() {
	[ ! -f "$GRID_RELEASE/$service.docker.env" ] || add --env-file "$GRID_RELEASE/$service.docker.env"
	add --env "GRID_RELEASE=$current"
	[ ! -d "$copy/bindings" ] || add --env "SERVICE_BINDING_ROOT=$current/bindings"
	# That file cannot hold a line break, so such values pass through the engine's own environment.
	for variable in $long_variables; do add --env "$variable"; done
}

# Whether process 1 would be an init, given the program $1 of the command.
has_own_init() {
	program=""
	if [ -z "$overrides_entrypoint" ]; then
		[ ! -f "$facts/has-init" ] || return 0
		program=$(cat "$facts/entrypoint")
	fi
	program=${program:-${1:-$(cat "$facts/command")}}
	case ${program##*/} in
	init | tini | tini-static | dumb-init | catatonit | my_init | runit | runit-init | s6-svscan | systemd) ;;
	*) return 1 ;;
	esac
}
choose_init() {
	case $init in
	true) add --init ;;
	false) ;;
	*) has_own_init "$1" || add --init ;;
	esac
}
# An engine takes no percentage.
set_limits() {
	for limit in ${GRID_LIMITS-}; do
		case $limit in
		--memory*%) total=$(($(awk '$1 == "MemTotal:" { print $2 }' /proc/meminfo) * 1024)) ;;
		--pids-limit=*%) total=$(cat /proc/sys/kernel/pid_max /proc/sys/kernel/threads-max | sort -n | head -n 1) ;;
		*) add "$limit" && continue ;;
		esac
		percentage=${limit#*=}
		add "${limit%%=*}=$((total * ${percentage%?} / 100))"
	done
}
join_host_network() {
	add --network host
	[ -z "${GRID_PORT-}" ] || add --env "PORT=$GRID_PORT"
}
join_private_network() {
	require_sandbox "$name"
	add --network "container:$sandbox"
	# Docker shares the host name by itself.
	if is_podman; then add --uts "container:$sandbox"; fi
	is_command || echo "$sandbox_pid" >"$copy.sandbox" || exit
}
run_container() {
	IFS=$nl
	set -f
	set -- run --rm --name "$name" --pull never --log-driver none --no-healthcheck $options "$image" "$@"
	IFS=" "
	set -- $engine "$@"
	[ -z "$long_variables" ] || { set -a && eval "$(cat "$GRID_RELEASE/.container.env")"; } || exit
	exec "$@"
}
# This shell stays to end the proxy. If systemd killed it, those messages would bury the application's last ones.
run_with_proxy() {
	publish_port "$name" "$GRID_LISTEN"
	run_container "$@" &
	client=$!
	# shellcheck disable=SC2064
	for signal in HUP TERM USR1 USR2; do trap "kill -$signal $client 2>/dev/null" $signal; done
	# A signal interrupts the wait.
	while :; do
		wait $client
		status=$?
		[ -d /proc/$client ] || break
	done
	withdraw_port "$name"
	exit $status
}
