# shellcheck shell=sh disable=SC2015,SC2086,SC2154
# Applies `image.options`, and opens `image.devices` to a user other than root. Other services do not get this file.
#
# $declared_options, $devices and $machine_paths have an entry on each line. $declared_user is the value of --user.

# Replaces $user by the IDs of $declared_user.
select_user() {
	[ "$declared_user" ] || return 0
	user_record=$facts/user.$declared_user
	{ read -r user <"$user_record"; } 2>/dev/null && return
	user=$(create_sample && resolve_user "$sample" "$declared_user") || exit
	echo "$user" >"$user_record.$$" && mv "$user_record.$$" "$user_record" || exit
}

# An engine gives a device the owner and mode of its source, so the source is a private node that the user owns.
add_device_node() {
	node=$copies/.devices/${user%:*}$1
	make_private_directory "$copies" && mkdir -p "${node%/*}" && cp -a "$(readlink -f "$1")" "$node.$$" &&
		chown "${user%:*}" "$node.$$" && mv -f "$node.$$" "$node" || fail "failed to copy the device $1"
	add "--device=$node:${device_target%/}${1#"${device_source%/}"}:${device_access:-rwm}"
}
add_device() { # SOURCE[:TARGET][:ACCESS], or a CDI name
	case $user,$1 in 0:* | *=*) add "--device=$1" && return ;; esac
	IFS=: read -r device_source device_target device_access <<-END
		$1
	END
	case $device_target in /*) ;; *) device_access=$device_target device_target=$device_source ;; esac
	nodes=$(find -H "$device_source" -type b -o -type c) && [ "$nodes" ] ||
		fail "the machine has no device $device_source"
	for_each add_device_node "$nodes"
}
# Precedes grid's own options, which therefore win.
add_declared_options() {
	select_user </dev/null
	for_each add "$declared_options"
	for_each add_device "$devices"
}

# Docker would create a missing source, and hide that a disk is not mounted.
require_machine_path() { [ -e "$1" ] || fail "the machine has no $1, which \`image.options\` mounts"; }
# Unused. Deleting it would change the launcher, and so restart the containers.
test_declared_options() (
	require_image
	select_user
	for_each require_machine_path "$machine_paths"
	IFS=$nl
	set -f
	set -- $declared_options
	IFS=" "
	[ "$is_private" ] || set -- "$@" --network host
	trial=$($engine create --pull never "$@" "$image" true) || fail "${engine%% *} refuses \`image.options\`"
	$engine rm --force --volumes "$trial" >/dev/null
)
