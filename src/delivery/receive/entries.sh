# Declared directories, symbolic links and absent files. The functions work on a parsed install line (install.sh).
#
# The backup of a directory is saved/PATH/.grid-directory: its former mode and owner, or "new".

# Sets $entry_kind from the type bits of $file_mode. Fails for a regular file.
is_entry() {
	case $file_mode in a???) entry_kind="link" ;; c???) entry_kind=directory ;; e???) entry_kind=absent ;; *) return 1 ;; esac
}
# Whether the install lines $1 have $file_path with the type digit $2.
installs_type() {
	local line
	for line in $1; do case $line in "I$tab$2"*"$tab$file_path$tab"*) return 0 ;; esac done
	return 1
}
# Sets $entry_mode and $entry_owner to the declared values, or to "-".
read_declared_attributes() {
	entry_mode=- entry_owner=-
	[ "$file_mode" = c000 ] || entry_mode=$(printf %o $((0x$file_mode & 07777)))
	[ "$file_owner" = - ] || { resolve_owner "$file_owner" && entry_owner=$full_owner; }
}
# Whether the entry, from release directory $1, is in place.
entry_matches() {
	local actual
	case $entry_kind in
	absent) ! exists "$file_path" ;;
	link) read_line "$1/links/$file_source" && [ -L "$file_path" ] && [ "$(readlink -- "$file_path")" = "$first_line" ] ;;
	directory)
		is_directory "$file_path" && actual=$(stat -c "%a %U:%G %u:%g %U:%g %u:%G " -- "$file_path") || return 1
		read_declared_attributes
		{ [ "$entry_mode" = - ] || [ "$entry_mode" = "${actual%% *}" ]; } && { [ "$entry_owner" = - ] || has "$actual" "$entry_owner"; }
		;;
	esac
}
# Gives directory $1 the mode $2 and the owner $3, except where they are "-". Call it in a subshell. It works from inside,
# since a user who can write the parent could replace the name with a link.
set_directory_attributes() {
	cd -P -- "$1" && [ "$(stat -c %d:%i .)" = "$(stat -c %d:%i -- "$1")" ] || return 1
	[ "$3" = - ] || chown -- "$3" . || return 1
	# With fewer than five digits, chmod keeps a directory's setgid bit.
	[ "$2" = - ] || chmod "$(printf %05o "0$2")" .
}
back_up_directory() {
	local state=new backup="$root/saved$file_path/.grid-directory"
	[ ! -f "$backup" ] && ! has_backup "$file_path" || return 0
	[ ! -d "$file_path" ] || state=$(stat -c "%a %u:%g" -- "$file_path") || return 1
	make_private "$root/saved" && mkdir -p "${backup%/*}" && write_durably "$backup" "$state"
}
create_entry() {
	case $entry_kind in
	absent) rm -f -- "$file_path" ;;
	link) mkdir -p "${file_path%/*}/" && cp -P -- "$1" "$temporary" && rename "$temporary" "$file_path" ;;
	directory) mkdir -p -- "$file_path" && set_directory_attributes "$file_path" "$entry_mode" "$entry_owner" ;;
	esac
}
# Puts the entry in place. $1 is its file in the release, and the install lines $2 are already grid's.
install_entry() {
	heartbeat install
	if [ "$entry_kind" != directory ]; then
		! is_directory "$file_path" || fail install "$file_service" "$file_path is a directory" obstructed || return
		# A package may bring back a file that has to be absent.
		[ "$entry_kind" != absent ] || ! installs_type "$2" e || back_up "$file_path" || return 1
	else
		! installs_path "$2" "$file_path" || installs_type "$2" c || is_directory "$file_path" || rm -f -- "$file_path"
		! exists "$file_path" || is_directory "$file_path" ||
			fail install "$file_service" "$file_path is a file or a symbolic link, not a directory" || return
		back_up_directory 2>&6 || read_error || fail install "$file_service" "failed to back up $file_path: $error" || return
		read_declared_attributes
	fi
	name_temporary "$file_path"
	error=$(create_entry "$1" 2>&1) && return
	rm -f -- "$temporary"
	fail install "$file_service" "$file_path: $error"
}
# Removes the directory if grid created it and it is empty, or gives an earlier one its former mode and owner.
uninstall_directory() {
	is_directory "$file_path" || return 0
	refuse_user_links "$file_path" || return 1
	read_line "$root/saved$file_path/.grid-directory"
	mark_unsynced "${file_path%/*}/"
	case $first_line in
	*" "*) error=$(set_directory_attributes "$file_path" "${first_line% *}" "${first_line#* }" 2>&1) || fail install - "$file_path: $error" ;;
	*) { [ "$first_line" != new ] && ! has_backup "$file_path"; } || ! rmdir -- "$file_path" || uninstall_file "$file_path" ;;
	esac
}

# Creates the directories that the staged plan declares inside the directory of $svc. $1 is "create" before that directory
# passes to the service's user, and "own" afterwards.
stage_directories() {
	local line
	[ -z "$new_directories" ] || read_login_owner "$scratch"
	for line in $new_directories; do
		parse_install "$line"
		[ "$file_service" = "$svc" ] || continue
		read_declared_attributes
		if [ "$1" = create ]; then
			mkdir -p -- "$staging/$file_path"
		else
			(set_directory_attributes "$staging/$file_path" "$entry_mode" "$entry_owner")
		fi || return 1
	done
}
