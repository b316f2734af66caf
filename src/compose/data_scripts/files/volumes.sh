# shellcheck shell=sh disable=SC2015,SC2016,SC2030,SC2031,SC2034,SC2154,SC3013,SC3043,SC3067
# Chooses the disk for a copy, and watches its free space.
#
# No rename crosses a mount or moves a mount point. So data on a volume is replaced inside its directory, from a
# *stage* there. A *workspace* in ROOT/data links to each stage before that exists, so a killed run leaks none.
mounts=$(printf %b "$(cut -d ' ' -f 5 /proc/self/mountinfo | sed 's/\\/\\0/g')")

# Identifies the mount of directory $1. The device tells Btrfs subvolumes apart.
mount_of() {
	local directory
	directory=$(readlink -f "$1")
	while [ "$directory" ] && ! has_line "$mounts" "$directory"; do directory=${directory%/*}; done
	printf '%s %s\n' "$(stat -L -c %d "$1")" "$directory"
}
is_on_volume() { [ -d "$1" ] && [ "$(mount_of "$1")" != "$(mount_of "$root")" ]; }
is_elsewhere() { is_on_volume "$1" || { ! is_in_data "$1" && ! is_in_release "$1/"; }; }

# Succeeds if the data of $entry must be replaced where it is. Sets $destination to the data, $volume to the directory
# for its stage, and $inner_volumes to the volumes below it: relative, with a leading slash, deepest first.
find_volume() {
	inner_volumes=""
	destination=$(readlink -f "$data/$entry") || return 1
	volume=$destination
	[ "$kind" = directory ] || volume=${destination%/*}
	[ -d "$volume" ] && belongs_to_service "$volume" || return 1
	if [ "$kind" = directory ]; then
		inner_volumes=$({ each_line print_inner_mount "$mounts" && each_former_entry print_former_volume; } | sort -ru)
	fi
	[ "$inner_volumes" ] || is_elsewhere "$volume" || is_on_volume "$data" || is_in_parent_entry
}
# After `persist` was narrowed, an entry leads into that of its former parent.
is_in_parent_entry() { [ -L "$data/$entry" ] && is_in_data "$destination"; }
print_inner_mount() { case $1 in "$volume"/*) printf '%s\n' "${1#"$volume"}" ;; esac }
print_former_volume() {
	local target
	[ -L "$volume$2" ] && [ "$volume$2" -ef "$data/$1" ] && target=$(readlink -f "$data/$1") || return 0
	if [ -d "$target" ] && belongs_to_service "$target" && is_elsewhere "$target"; then printf '%s\n' "$2"; fi
}

# Some network file systems report no size, and count as having room.
free_kib() { echo $(($(stat -f -c '%b > 0 ? %a * %S / 1024 : 1 << 40' "$1"))); }
used_kib() { du -skc -- "$@" 2>/dev/null | tail -n 1 | cut -f 1; }
# The space that a copy leaves to running applications: a twentieth of the disk of $1, and at most 256 MiB.
margin_kib() {
	local share=$(($(stat -f -c '%b * %S' "$1") / 1024 / 20))
	echo $((share < 262144 ? share : 262144))
}
# Whether directory $1 can take $2 KiB.
has_room() { [ "$(free_kib "$1")" -gt $(($2 + $(margin_kib "$1"))) ]; }
# Copies the input to the output until it ends. Fails as soon as directory $1 has less than $2 KiB free.
forward_while_room() {
	local blocks report
	# On disk, a block of 64 KiB of small files takes up to 512 KiB.
	while blocks=$((($(free_kib "$1") - $2) / 512)) && [ "$blocks" -gt 0 ]; do
		blocks=$((blocks < 512 ? blocks : 512))
		{ report=$(dd bs=65536 count=$blocks iflag=fullblock 2>&1 >&3); } 3>&1 || return 0
		case $report in "$blocks+0 "*) ;; *) return 0 ;; esac
	done
	return 1
}

remove_tree() { rm -rf -- "$1" 2>/dev/null || { chmod -R u+rwX -- "$1" && rm -rf -- "$1"; }; }
# Creates $stage in directory $2, for workspace $1. Several machines may share the volume.
create_stage() {
	local id links="$1/%stages/$entry"
	read -r id </proc/sys/kernel/random/uuid
	stage=$2/.grid-incoming.$service.${id%%-*}
	mkdir -p "$links" && ln -s "$stage" "$links/$id" && mkdir -m 700 "$stage"
}
remove_stages() {
	local link
	for link in "$1"/*; do
		[ ! -L "$link" ] || { remove_tree "$(readlink "$link")" && rm "$link"; } || return
	done
}
remove_workspace() {
	local links
	for links in "$1/%stages"/* "$1/%stages"/.[!.]* "$1/%stages"/..?*; do remove_stages "$links" || return; done
	remove_tree "$1"
}

# Each process has a workspace for temporary files, since backups take no lock.
own_workspace=$root/data/.scratch.$service.$$ scratch=""
remove_abandoned_scratch() {
	local workspace
	for workspace in "${own_workspace%.*}".*; do
		[ -d "$workspace" ] || continue
		[ "$workspace" != "$own_workspace" ] && [ -d "/proc/${workspace##*.}" ] || remove_workspace "$workspace"
	done
}
# Creates $scratch in directory $1. The running service may swap any name on its volume for a link, so $scratch names
# a descriptor, and nothing is written through $scratch_path. Its subdirectories are private.
create_scratch() {
	local stage opened=/proc/self/fd/5
	create_stage "$own_workspace" "$1" && command exec 5<"$stage" || return
	[ "$(readlink $opened)" = "$stage" ] && [ -O $opened ] && chmod 711 $opened || return
	scratch=$opened scratch_path=$stage
}
# Creates $scratch, on the data's volume if that has more room than the root.
open_scratch() {
	local volume destination inner_volumes
	[ -z "$scratch" ] || return 0
	mkdir -p "$own_workspace" && chmod 711 "$own_workspace" || return
	if find_volume && is_on_volume "$volume" && [ "$(free_kib "$volume")" -gt "$(free_kib "$own_workspace")" ]; then
		create_scratch "$volume" 2>/dev/null && return
	fi
	create_scratch "$(readlink -f "$own_workspace")"
}
close_scratch() {
	scratch=""
	[ ! -d "$own_workspace" ] || remove_workspace "$own_workspace"
}
