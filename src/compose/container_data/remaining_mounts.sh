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
# Prints a line as `list_replaced_by` does for each of the mounts $2 that lies in volume $1.
list_mounts_in() {
	local real entry
	real=$(resolve_in "$container_root" "/$1") || return 0
	while IFS= read -r entry; do
		select_mount "$entry"
		case $mount_target in "$real"/*) ;; *) continue ;; esac
		say "$1$tab$1${mount_target#"$real"}$tab$entry"
	done <<-END
		$2
	END
}
list_writable_next() { say "$next_mounts" | awk -F "$tab" '$2 == "writable" && $3 != "-"'; }
list_remaining_in() { is_in_running_volume "$1" || list_mounts_in "$1" "$(list_writable_next)"; }
# The next version's writable mounts with a source inside new volumes.
list_remaining_mounts() { for_each list_remaining_in "$volumes"; }
list_running_in() { ! was_persistent "$1" || list_mounts_in "$1" "$running_mounts"; }

# A release's own scripts would copy the engine's volume together with the container's files.
skip_if_named() {
	select_replaced "$1"
	select_mount "$(say "$running_mounts" | TARGET=$mount_target awk -F "$tab" '$1 == ENVIRON["TARGET"]')"
	[ -z "$mount_source" ] || ! is_named_volume || skips_named_volume=1
}

# Sets $data to the volume's directory under the selected mount. Fails if a link leads there, or if it is the source.
locate_mount_point() {
	data=$(readlink -f "$current/$volume")${volume_path#"$volume"}
	[ -d "$data" ] && [ "$(readlink -f "$data")" = "$data" ] && ! is_same_directory
}
clear_mount_point() {
	select_replaced "$1"
	locate_mount_point && ! is_empty "$data" && ! is_in_running_volume "$volume_path" && has_only_image_files || return 0
	find "$data" -xdev -mindepth 1 -delete
}
# Gives the image's files back to a mount point that the next version does not use, unless its mount is copied.
refill_mount_point() (
	select_replaced "$1"
	! is_mounted_next 1 "$mount_target" && ! is_copied || exit 0
	locate_mount_point && is_empty "$data" && select_image_of "$next" && copy_from_image "/$volume_path" || exit 0
	is_usable_by_user "$scratch/copy" || chown -hR "$user" "$scratch/copy" || exit
	add_to_volume "$scratch/copy" && rm -rf "$scratch"
)
