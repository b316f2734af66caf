# shellcheck shell=sh disable=SC2012,SC2015,SC2086,SC2154,SC3013
# Runs a command in the image $repository:$id: NAME [ARGUMENT...]. A unit stops its container by NAME. With the name "-",
# this script does.
read -r engine <"$root/engine" && read -r user <"$root/images/$service/$id" || fail "this machine lacks the image of $service"
name=$1 copies=/run/grid-containers
shift
[ "$*" != "{image}" ] || set --
set -- "$repository:$id" "$@"
remove() {
	{ $engine kill "$1"; $engine rm --force "$1"; } >/dev/null 2>&1
	rm -rf "${copies:?}/$1"
}
if [ "$name" = - ]; then
	for copy in "$copies"/grid-command.*; do [ ! -d "$copy" ] || [ -d "/proc/${copy##*.}" ] || remove "${copy##*/}"; done
	name=grid-command.$$
	set -- --interactive "$@"
	[ ! -t 0 ] || set -- --tty "$@"
fi

copy=$copies/$name current=$root/current/services/$service
while IFS= read -r path; do
	[ "$path" ] || continue
	data=$(readlink -f "$GRID_RELEASE/$path") && owner=$(stat -c %u:%g "$data") || fail "the persistent directory /$path is missing"
	# An image that starts as root may have given the data to another user.
	if [ "${user%:*}" = 0 ] || [ "${user%:*}" = "${owner%:*}" ]; then
		:
	elif [ "$GRID_RELEASE" -ef "$current" ] || [ ! "$data" -ef "$current/$path" ] || [ "${owner%:*},$(ls -A "$data" | head -n 1)" = 0, ]; then
		chown -hR "$user" "$data" || exit
	else
		# The running version still needs its data.
		case $name in grid-command.*) ;; *) fail "the image's user changes, so two versions cannot share /$path: deploy this version without \`overlap\`" ;; esac
		user=$owner
		set -- --user "$owner" "$@"
	fi
	set -- --volume "$data:/$path" "$@"
done <<END
$volumes
END
# The container gets a copy of the service's files that its user can read, at the paths that variables and arguments name.
{ [ -d $copies ] || mkdir -m 700 $copies || [ -d $copies ]; } && rm -rf "$copy" && cp -a "$GRID_RELEASE/." "$copy" && chown -hR "$user" "$copy" || exit
# The process of such an image may drop its privileges. On the machine, only root can enter $copies.
[ "${user%:*}" != 0 ] || chmod -R a+rX "$copy" || exit
[ "$GRID_RELEASE" = "$current" ] || set -- --volume "$copy:$GRID_RELEASE:ro" "$@"
set -- --volume "$copy:$current:ro" --env "GRID_RELEASE=$current" "$@"
[ ! -d "$copy/bindings" ] || set -- --env "SERVICE_BINDING_ROOT=$current/bindings" "$@"
[ -z "${GRID_PORT-}" ] || set -- --env "PORT=$GRID_PORT" "$@"
[ ! -f "$GRID_RELEASE/$service.docker.env" ] || set -- --env-file "$GRID_RELEASE/$service.docker.env" "$@"
# That file cannot hold a line break, so such values pass through the engine's own environment.
for variable in $long_variables; do set -- --env "$variable" "$@"; done
[ -z "$long_variables" ] || { set -a && eval "$(cat "$GRID_RELEASE/.container.env")" && set +a; } || exit
set -- $engine run --rm --name "$name" --pull never --network host --log-driver none "$@"
case $name in grid-command.*) ;; *) exec "$@" ;; esac

trap 'remove "$name"; exit 143' HUP INT TERM
exec 3<&0
"$@" <&3 &
wait $!
status=$?
rm -rf "$copy"
exit $status
