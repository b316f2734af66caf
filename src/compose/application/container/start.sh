# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# The end of the launcher, after launch.sh and `require_image`.
name=$1
shift
[ "$*" != "{image}" ] || set --
eval "set -- $entrypoint \"\$@\""
# With neither an entrypoint nor a command, the image starts as it was built to.
[ $# != 0 ] || overrides_entrypoint=""
[ -z "$overrides_entrypoint" ] || add --entrypoint=
if [ "$name" = - ]; then
	remove_orphans
	name=grid-command.$$
	add --interactive
	[ ! -t 0 ] || add --tty
fi
copy=$copies/$name
[ ! -f "$kept_volumes" ] || for_each add_kept_volume "$(cat "$kept_volumes")"
for_each mount_volume "$volumes"
mount_release
for_each mount_assets "$assets"
for_each mount_file "$mounts"
set_variables
set_limits
choose_init "${1-}"
if [ "$is_private" ]; then join_private_network; else join_host_network; fi
if ! is_command; then
	printf '%s\n' "$volumes" >"$copy/.volumes" || exit
	[ -z "${GRID_LISTEN-}" ] || run_with_proxy "$@"
	run_container "$@"
fi

trap 'remove "$name"; exit 143' HUP INT TERM
exec 3<&0
run_container "$@" <&3 &
wait $!
status=$?
rm -rf "$copy"
exit $status
