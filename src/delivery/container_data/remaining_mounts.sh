# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154,SC3013,SC3043
# Keeps a new volume empty below the mounts of `image.options` that stay. The application could never see files there,
# but they would outrank the mount's own when it is removed.

# $current may be the next version already.
is_in_running_volume() {
	print_volumes "$running" | {
		while IFS= read -r earlier; do case $1/ in "$earlier"/*) exit 0 ;; esac done
		exit 1
	}
}
list_remaining_in() {
	local real entry
	! is_in_running_volume "$1" && real=$(resolve_in "$container_root" "/$1") || return 0
	while IFS= read -r entry; do
		select_mount "$entry"
		case $mount_target in "$real"/*) ;; *) continue ;; esac
		[ "$mount_kind" = writable ] && { is_named_volume || [ -d "$mount_source" ]; } || continue
		say "$1$tab$1${mount_target#"$real"}$tab$entry"
	done <<-END
		$next_mounts
	END
}
# Prints a line as `list_replaced_by` does for each writable directory that the next version mounts inside a new volume.
list_remaining_mounts() { for_each list_remaining_in "$volumes"; }
# Prints the source that the running version has at the target of the selected mount.
print_running_source() {
	say "$running_mounts" | TARGET=$mount_target awk -F "$tab" '$1 == ENVIRON["TARGET"] { print $3 }'
}

# A release's own scripts would copy the engine's volume together with the container's files.
skip_if_named() {
	select_replaced "$1"
	case $(print_running_source) in "" | /* | -) ;; *) skips_named_volume=1 ;; esac
}

# Whether the running version has the volume without the selected mount. It needs those files after a rollback.
is_visible_to_running() {
	[ -z "$(print_running_source)" ] && cat "$kept_volumes" "$redirections" 2>/dev/null | grep -q .
}
clear_mount_point() {
	select_replaced "$1"
	data=$(readlink -f "$current/$volume")${volume_path#"$volume"}
	[ "$(readlink -f "$data")" = "$data" ] && [ -d "$data" ] && ! is_empty "$data" || return 0
	! is_same_directory && ! is_visible_to_running && ! is_in_running_volume "$volume_path" || return 0
	! has_only_image_files "$next" || find "$data" -xdev -mindepth 1 -delete
}
# Follows `test`, in which a release's own scripts fill the new volumes from the image.
clear_mount_points() {
	[ "$volumes" ] && [ "$volumes" != "$(print_volumes "$running")" ] && [ "$(list_mounts "$next")" ] || return 0
	read -r engine <"$root/engine" || exit
	key=$(running=$next print_key)
	container_root=/dev/null
	running_mounts=$(list_resolved_mounts "$running" 2>/dev/null) next_mounts=$(list_resolved_mounts "$next")
	for_each clear_mount_point "$(list_remaining_mounts)"
}
