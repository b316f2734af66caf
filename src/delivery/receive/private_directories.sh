# Closes the directories and the data of the services in $request_private to other users. Those in $request_same_mode
# stay as they are, and all others are opened.
#
# The file private/NAME records that grid has done so, since it opens no directory that it has not closed.

is_private() { has "$request_private" "$svc" || { has "$request_same_mode" "$svc" && [ -f "$root/private/$svc" ]; }; }
# Prints the directories of $svc that exist, including earlier ones, which may hold its adopted data.
print_own_directories() {
	local release
	list_directory "$releases"
	for release in $entries; do ! is_directory "$release/services/$svc" || say "$release/services/$svc"; done
	! is_directory "$root/data/$svc" || say "$root/data/$svc"
}
open_directories() {
	local own
	own=$(print_own_directories)
	[ -z "$own" ] || chmod o=g,o-w $own
}
keeps_user() {
	local user former
	read_user "$releases/$old"
	former=$user
	read_user "$releases/$new"
	[ "$user" = "$former" ] || ! has_service "$old_services" "$svc"
}
# Precedes the commands of $new. While the user changes, each version reaches its data through the other's directories.
prepare_access() {
	! is_frozen || return 0
	if is_private && keeps_user; then
		! locate_directory "$releases/$new" || is_live "$directory" || chmod o= "$directory"
	elif [ -f "$root/private/$svc" ]; then
		open_directories
	fi 2>&6 || read_error || fail unpack "$svc" "failed to set the mode of its directory: $error" root-io
}
close_directories() {
	local user own directory pinned
	read_user "$releases/$current"
	[ "$user" ] || return 0
	own=$(print_own_directories)
	for directory in $own; do
		case $directory in "$releases"/*) find_pinned ;; *) continue ;; esac
		[ -z "$pinned" ] || chown_to_user "$directory" || return 1
	done
	# Another group than the login's is the operator's choice.
	[ ! -G "$root/data/$svc" ] || chown_to_user "$root/data/$svc" || return 1
	make_private "$root/private" && true >>"$root/private/$svc" && { [ -z "$own" ] || chmod o= $own; }
}
# Ends each send. After a failure, the services that were closed before are closed again.
settle_access() {
	local svc path
	list_directory "$releases/$current/services"
	for path in $entries; do
		svc=${path##*/}
		if is_frozen; then
			continue
		elif [ "$current" = "$request_digest" ] && ! is_private; then
			[ ! -f "$root/private/$svc" ] || { open_directories && rm -f "$root/private/$svc"; }
		elif [ "$current" = "$request_digest" ] || [ -f "$root/private/$svc" ]; then
			close_directories
		fi || warn "$svc" "failed to set the mode of its directories"
		has "$request_same_mode" "$svc" || continue
		if is_private; then report "directory $svc private"; else report "directory $svc open"; fi
	done
}
