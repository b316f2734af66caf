# Files at absolute paths, and the backups of the files that they replaced.

# Parses an install line of a plan into the file_* fields.
parse_install() {
	local IFS="$tab"
	set -- $1
	file_mode=${2-} file_owner=${3-} file_hash=${4-} file_service=${5-} file_path=${6-} file_source=${7-}
}
# Like parse_install, with the owner completed and with $permissions applied.
parse_effective_install() {
	parse_install "$1"
	is_entry && return
	resolve_owner "$file_owner"
	file_owner=$full_owner
	find_kept_permissions || return 0
	file_mode=$kept_result
	[ "$kept_owner" = - ] || file_owner=$kept_owner
}
# Whether the install lines $1 have path $2.
installs_path() { case $1 in *"$tab$2$tab"*) ;; *) return 1 ;; esac }

# Sets $install_drift to the missing or modified files among the install lines $2 of release directory $1.
find_install_drift() {
	local line sums="" expected="" output path
	install_drift=""
	[ "$2" ] || return 0
	read_permissions "$1"
	for line in $2; do
		parse_effective_install "$line"
		if is_entry; then
			entry_matches "$1" || install_drift=$install_drift$file_path$nl
			continue
		fi
		expected="$expected$file_mode $file_owner $file_path$nl"
		# Anything but a regular file is not opened, and has the wrong mode.
		is_file "$file_path" || continue
		if has_line "$request_large_installs" "$file_hash  $file_path"; then
			check_large_file "$file_path" "$file_hash  $file_path" || install_drift=$install_drift$file_path$nl
		else
			sums="$sums$file_hash  $file_path$nl"
		fi
	done
	[ -z "$sums" ] || output=$(printf %s "$sums" | sha256sum -c) || install_drift=$install_drift$(print_failed_sums "$output")$nl
	for path in $(in_chunks print_wrong_attributes "$expected"); do
		has_line "$install_drift" "$path" || install_drift=$install_drift$path$nl
	done
}
# Backs up the files that $new is about to replace for the first time. An older backup of such a path is outdated.
back_up_originals() {
	local line
	for line in $new_installs; do
		parse_install "$line"
		installs_path "$old_installs" "$file_path" && continue
		! exists "$root/saved$file_path" || rm -f -- "$root/saved$file_path"
		[ ! -d "$root/saved$file_path" ] || { rm -f -- "$root/saved$file_path/.grid-directory" && rmdir -- "$root/saved$file_path"; }
		back_up "$file_path" || return 1
	done
}
# Installs the missing or modified files among the install lines $2 of release $1. Paths in the lines $3 are already
# grid's, and need no backup.
install_files() {
	local line
	install_drift=""
	[ "$2" ] || return 0
	heartbeat install
	read_login_owner "$scratch"
	find_install_drift "$releases/$1" "$2"
	[ "$install_drift" ] || return 0
	for line in $2; do
		parse_effective_install "$line"
		has_line "$install_drift" "$file_path" || continue
		refuse_user_links "$file_path" && clear_path "$file_path" "$3" || return 1
		if installs_path "$3" "$file_path"; then
			set_aside_edit "$file_path" "$3" || return 1
			follows_count "$line" "$3" || has "$drifted_services" "$file_service" ||
				drifted_services="$drifted_services $file_service"
		else
			back_up "$file_path" || return 1
		fi
		# The path was declared as a directory until now.
		! is_directory "$file_path" || installs_type "$2" c || ! installs_type "$3" c || rmdir -- "$file_path"
		if is_entry; then install_entry "$releases/$1/./$file_source" "$3"; else install_file "$releases/$1/./$file_source"; fi || return 1
	done
}
# Whether the install line $1 is that of a first copy's drop-in, and differs from the lines $2. That needs no restart.
follows_count() { [ "${file_path%.service.d/grid-copy.conf}" != "$file_path" ] && ! has_line "$2" "$1"; }
# Sets aside the installed file $1 if it differs from its line in $2. An interrupted send leaves either version.
set_aside_edit() {
	local hash svc="$file_service"
	[ -z "$rolling_back$recovering" ] && is_file "$1" && hash=$(sha256sum <"$1") || return 0
	case $2 in *"$tab${hash%% *}$tab"*"$tab$1$tab"*) return 0 ;; esac
	[ "${hash%% *}" != "$file_hash" ] || return 0
	error=$({ open_set_aside "${1#/}" && cp -pP -- "$1" "$aside$1"; } 2>&1) || fail install "$svc" "failed to set aside $1: $error" || return
	aside=$root/set-aside/$svc/$run_name
	announce_set_aside "the modified file $1"
}
# Fails if root would reach path $1 through a link that another user made.
refuse_user_links() {
	local parent="${1%/*}"
	while [ "$parent" ]; do
		[ ! -L "$parent" ] || [ "$(stat -c %u "$scratch")" != 0 ] || [ "$(stat -c %u "$parent")" = 0 ] ||
			fail install "$file_service" "$1: $parent is a symbolic link that root does not own" || return
		parent=${parent%/*}
	done
}
# Uninstalls the files among the install lines $2 that block path $1: a file in place of a parent directory, or files in
# a directory at $1, which is removed once empty.
clear_path() {
	local other
	case $file_mode in c???) ! is_directory "$1" || return 0 ;; esac
	[ ! -d "${1%/*}/" ] || [ -d "$1" ] || return 0
	for other in $2; do
		other=${other#I"$tab"*"$tab"*"$tab"*"$tab"*"$tab"}
		other=${other%"$tab"*}
		case $1 in "$other"/*) uninstall_file "$other" || return 1 ;; esac
		case $other in "$1"/*) uninstall_file "$other" || return 1 ;; *) continue ;; esac
		while other=${other%/*} && rmdir -- "$other" && [ "$other" != "$1" ]; do :; done
	done
}
# Sets $temporary to a file beside path $1, and records it for the next holder of the lock.
name_temporary() {
	temporary=${1%/*}/.grid-$request_id
	say "$temporary" >"$scratch/temporary"
	mark_unsynced "${1%/*}/"
}
# The permissions are set through the descriptor, since a user who can write the directory could replace the name.
copy_into_place() {
	mkdir -p "${file_path%/*}/" && umask 077 && set -C && {
		cat -- "$1" >&7 && chown -- "$file_owner" /proc/self/fd/7 && chmod "$(printf %o $((0x$file_mode & 07777)))" /proc/self/fd/7
	} 7>"$temporary" && mv -T -- "$temporary" "$file_path"
}
# Installs file $1 as the parsed install line describes.
install_file() {
	heartbeat install
	! is_directory "$file_path" || fail install "$file_service" "$file_path is a directory" obstructed || return
	# Any reload of systemd would make a running timer catch up with its new schedule. The service's apply starts it.
	[ ! -f "$file_path" ] || case $file_path in
	/etc/systemd/system/grid.*.timer)
		[ "$rolling_back" ] || apply_attempts="$apply_attempts $file_service"
		systemctl stop "${file_path##*/}"
		;;
	/etc/systemd/system/grid.*.service) services_with_new_units="$services_with_new_units $file_service" ;;
	esac
	name_temporary "$file_path"
	error=$(copy_into_place "$1" 2>&1) && return
	rm -f -- "$temporary"
	# On a full file system, the failed version's file makes the room.
	if [ "$rolling_back" ] && rm -f -- "$file_path"; then
		error=$(copy_into_place "$1" 2>&1) && return
		rm -f -- "$temporary"
	fi
	! is_mount_point "$file_path" || error="the file is a mount point, such as a container's bind mount, so it cannot be replaced"
	fail install "$file_service" "$file_path: $error"
}
is_mount_point() {
	local point
	point=$(readlink -f "$1") && has_line "$(cut -d " " -f 5 /proc/self/mountinfo | while read -r line; do printf "%b\n" "$line"; done)" "$point"
}

# Whether path $1 has a backup. Backups stay until a release without the path is active, so a restore can be repeated.
has_backup() { [ -L "$root/saved$1" ] || { [ -e "$root/saved$1" ] && ! [ -d "$root/saved$1" ]; }; }
# Backs up path $1, reading it under the prefix $2 if given.
back_up() {
	heartbeat install
	exists "${2-}$1" && ! has_backup "$1" && ! is_directory "${2-}$1" || return 0
	{
		make_private "$root/saved" && mkdir -p "$root/saved${1%/*}" && cp -pP -- "${2-}$1" "$scratch/saved" && require_sync &&
			mv -T -- "$scratch/saved" "$root/saved$1"
	} 2>&6 || read_error || fail install - "failed to back up $1: $error"
}
# Deletes the backups of the paths that the install lines $1 have and $2 lack.
delete_backups() {
	local line
	for line in $1; do
		parse_install "$line"
		installs_path "$2" "$file_path" || ! has_backup "$file_path" || rm -f -- "$root/saved$file_path"
	done
}
# Adopts the backups from the machine's previous roots. Runs last, so that a rollback restores the files as this send
# found them.
inherit_backups() {
	local former line
	[ -f "$releases/$new/.former" ] || return 0
	while IFS= read -r former; do
		read_plan "$former/current"
		for line in $new_installs; do
			parse_install "$line"
			installs_path "$plan_installs" "$file_path" || continue
			rm -f -- "$root/saved$file_path"
			back_up "$file_path" "$former/saved" || return 1
		done
	done <"$releases/$new/.former"
}
restore_backup() { mkdir -p "${1%/*}/" && cp -pP -- "$root/saved$1" "$temporary" && rename "$temporary" "$1"; }
# Removes an installed file, or restores its backup.
uninstall_file() {
	heartbeat install
	! is_directory "$1" && { exists "$1" || has_backup "$1"; } || return 0
	refuse_user_links "$1" || return 1
	name_temporary "$1"
	if has_backup "$1"; then
		# A failed restore is harmless if the original was never replaced.
		error=$(restore_backup "$1" 2>&1) || remove_temporary "$temporary" || cmp -s "$root/saved$1" "$1" ||
			{ [ "$rolling_back" ] && rm -f -- "$1" && error=$(restore_backup "$1" 2>&1); } || remove_temporary "$temporary"
	else
		error=$(rm -f -- "$1" 2>&1)
	fi || fail install - "$1: $error" || return
	case $1 in *.service.d/grid-copy.conf) rmdir -- "${1%/*}" || : ;; esac
}
# Uninstalls the files that the install lines $1 have and $2 lack, of the services in the service lines $3.
uninstall_files() {
	local line directories=""
	for line in $1; do
		parse_install "$line"
		has_service "$3" "$file_service" && ! installs_path "$2" "$file_path" || continue
		if [ -z "$rolling_back" ] && { find_claim || find_claim ceded; }; then
			return_to_claimant || return 1
			continue
		fi
		case $file_mode in
		c???) directories=$line$nl$directories && continue ;;
		# A file that has appeared since is not grid's.
		e???) ! exists "$file_path" || continue ;;
		esac
		set_aside_edit "$file_path" "$1" && uninstall_file "$file_path" || return 1
	done
	for line in $directories; do parse_install "$line" && uninstall_directory || return 1; done
}
