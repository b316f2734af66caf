# The mode and owner that an installed file keeps from the file it replaced.
#
# They depend on the machine, so they are stored beside the plan, in .permissions. A line has the resulting mode (as in
# the plan), the mode of the replaced file (octal), its UID:GID, and the path. "-" means not kept.

permissions=""

read_permissions() {
	local line
	permissions=""
	[ ! -f "$1/.permissions" ] || while IFS= read -r line; do permissions=$permissions$line$nl; done <"$1/.permissions"
}
# Looks $file_path up in $permissions: $kept_result, $kept_mode and $kept_owner.
find_kept_permissions() {
	local line
	kept_mode=- kept_owner=-
	case $permissions in *"$tab$file_path$nl"*) ;; *) return 1 ;; esac
	for line in $permissions; do case $line in *"$tab$file_path") break ;; esac done
	local IFS="$tab"
	set -- $line
	kept_result=$1 kept_mode=${2--} kept_owner=${3--}
}
# Reads $kept_mode and $kept_owner from the file at $file_path, where they differ from the defaults.
read_existing_permissions() {
	local output
	kept_mode=- kept_owner=-
	[ -f "$file_path" ] && output=$(stat -L -c "%a$nl%u:%g" -- "$file_path" "$scratch") || return 0
	set -- $output
	[ $((0$1 & 0755)) = $((0644)) ] || kept_mode=$1
	[ "$file_owner" = - ] && [ "$2" != "$4" ] || return 0
	# An unprivileged login can keep the group at most.
	true >"$scratch/owner"
	for kept_owner in "$2" "${4%:*}:${2#*:}" -; do [ "$kept_owner" = - ] || ! chown "$kept_owner" "$scratch/owner" || break; done
	[ "$kept_owner" = "$2" ] || note "$file_path cannot keep its owner $2: the login is not permitted to set it"
}
# Records the permissions for $new, which follows $old. A declared mode or owner replaces the kept one.
record_permissions() {
	local line lines=""
	[ "$new_installs" ] || return 0
	read_permissions "$releases/$old"
	for line in $new_installs; do
		heartbeat verify
		parse_install "$line"
		is_entry && continue
		if installs_path "$old_installs" "$file_path"; then find_kept_permissions; else read_existing_permissions; fi
		[ "$file_owner" = - ] || kept_owner=-
		! has_line "$request_declared_modes" "$file_path" || kept_mode=-
		# Only the default bits that the original had, and its execute bits for those who can still read.
		[ "$kept_mode" = - ] || file_mode=$(printf %x $((0100000 | (0$kept_mode & (0x$file_mode | (0x$file_mode & 0444) >> 2) & 0777))))
		[ "$kept_mode$kept_owner" = -- ] || lines=$lines$file_mode$tab$kept_mode$tab$kept_owner$tab$file_path$nl
	done
	read_permissions "$releases/$new"
	[ "$lines" != "${permissions#"$nl"}" ] || return 0
	write_durably "$releases/$new/.permissions" "${lines%"$nl"}" 2>&6 || read_error || write_failed "the permissions of installed files"
}
