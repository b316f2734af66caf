# Carries the unsaved files of a service into its next directory, if the change must not or can no longer wait.
#
# The old process writes until it stops, so neither a copy nor a hard link would be safe. The files are adopted where
# they are, as if `persist` had them (persist.sh), and the new directory links to their entries.

# The services whose new directory links to such files.
carrying_services=""

# A store that takes a machine over cannot tell a new version, and must not be refused.
must_carry() {
	[ "$request_take_over" = 1 ] || [ "$request_base" != "$old" ] || has "$request_same_code $request_rolled_back" "$svc"
}
select_stored() {
	stored=$path
	case $path in *%*) stored=$(say "$path" | sed 's,%,%25,g') ;; esac
	while [ "${stored#*/}" != "$stored" ]; do stored=${stored%%/*}%2F${stored#*/}; done
	stored=$root/data/$svc/$stored
}
# Whether the relative path $2 of directory $1 is a file that links to its entry, or was delivered below such a link.
is_carried() {
	local path="$2" stored
	while [ ! -L "$1/$path" ] && [ "${path%/*}" != "$path" ] && may_be_shared "$2"; do path=${path%/*}; done
	[ -L "$1/$path" ] && select_stored && [ "$(readlink "$1/$path")" = "$stored" ] &&
		if [ "$path" = "$2" ]; then [ -f "$stored" ]; else [ -d "$stored" ]; fi
}
# Whether two versions may use one copy of the delivered file $1, such as a default picture among the uploads.
may_be_shared() { is_placeholder "${1##*/}" || is_upload "$1"; }
print_without_uploads() {
	local path
	for path in $1; do is_upload "$path" || say "$path"; done
}
# The user must be able to enter the directory once it is closed. An entry of `persist` may bring another owner later.
open_data_directory() {
	local user
	[ ! -f "$releases/$new/commands/$svc/persist" ] || return 0
	read_user "$releases/$new"
	mkdir -p "$root/data/$svc" || return 1
	[ -z "$user" ] || { true >"$root/data/.unowned.$svc" && chown_to_user "$root/data/$svc"; }
}
is_common() {
	if is_directory "$target/$1"; then
		is_upload "$1" && is_directory "$directory/$1" && each_child is_common "$1/"
	else
		may_be_shared "$1" && ! is_template "$1" && is_file "$target/$1" && is_file "$directory/$1" &&
			cmp -s "$target/$1" "$directory/$1"
	fi
}
# Whether $path is a directory in $target that has nothing to add to the running version's, and may become a link.
is_vacant() {
	local top="$target"
	case $new_directories in *"${tab}services/$svc/$path$nl"* | *"${tab}services/$svc/$path/"*) return 1 ;; esac
	! is_live "$target" && is_directory "$target/$path" && each_child is_common "$path/" && ! is_home_of_data
}
# A directory that returns may hold the adopted data itself, which has no other copy.
is_home_of_data() {
	local directory="$target" pinned
	find_pinned
	is_within "$pinned" "$path" || is_above "$pinned" "$path"
}
link_carried_path() {
	[ ! "$target/$path" -ef "$stored" ] || return 0
	! is_vacant || (enter "$target" "$path" && rm -rf -- "./$name") || return 1
	[ "$target/$path" -ef "$stored" ] || symlink_into "$target" "$path" "$stored"
}
# Sets $path to the top directory of the file $1 that $target lacks or has vacant, and that has nothing $unshared, or
# else to the file. An entry for each upload would make every later send slow.
select_carried_path() {
	local rest="$1"
	path=""
	while [ "${rest#*/}" != "$rest" ]; do
		path=${path:+$path/}${rest%%/*} rest=${rest#*/}
		{ exists "$target/$path" && ! is_vacant; } || is_above "$unshared" "$path" || return 0
	done
	path=${1%/}
}
carry_file() {
	local path stored
	! is_within "$carried" "${1%/}" || return 0
	select_carried_path "$1"
	# The target may have this directory, for the sake of a name that a line cannot hold.
	! is_directory "$target/$path" || { is_vacant && ! is_above "$unshared" "$path"; } || return 0
	# A process that runs already may have its own file open.
	! is_live "$target" || ! exists "$target/$path" || return 0
	heartbeat unpack
	select_stored
	adopt "$directory" && link_carried_path && carried=$carried$path$nl
}
# Carries the path $1, which has an entry already. If $target delivers files there, the others join them one by one.
carry_entry() {
	local path="${1%/}" stored file home directory="$directory" unshared=""
	select_stored
	home=$(readlink "$stored") && home=$root/${home#../../} && home=${home%"/$path"} && is_adopted_in "$home" &&
		directory=$home || home=""
	if [ "$target/$path" -ef "$stored" ] || ! is_directory "$target/$path" || is_vacant; then
		link_carried_path && carried=$carried$path$nl
		return
	fi
	[ "$home" ] || return 1
	for file in $(print_tree "$stored"); do exists "$target/$path${file#.}" || carry_file "$path${file#.}"; done
}
# Carries $databases and $files from the selected directory. Code, caches and copies of old secrets stay behind.
carry_unsaved() {
	local file outdated unshared
	[ "$databases$files" ] || return 0
	outdated=$(cut -b3- "$scratch/outdated.$svc")
	unshared=$outdated$nl$(print_without_uploads "$(print_deployed_paths "$releases/$old")"; print_cache_directories)
	for file in $databases $files; do
		{ has_line "$outdated" "$file" && ! has_line "$databases" "$file"; } || carry_file "$file" || :
	done
}
report_carried() {
	[ "$carried" ] || return 0
	carrying_services="$carrying_services $svc"
	note "the new directory of $svc links to the files that it has written: $(name_files 3 $carried)" || :
}
# A failure leaves the file to be set aside, since nothing may stop a rotation or a rollback.
carry_files() {
	local databases files strays target stray carried=""
	! has "$request_accepted" "$svc" && locate_directory "$releases/$new" && target=$directory || return 0
	if has "$changes" new; then
		carry_kept_files
	elif must_carry && select_replaced_directory; then
		announce verify - 300
		find_unsaved
		[ "$databases$files$strays" ] && open_data_directory || return 0
		for stray in $strays; do carry_entry "$stray" || :; done
		carry_unsaved
	fi
	report_carried
}
# The old version has taken requests until it stopped.
carry_late_files() {
	local databases files strays target carried=""
	! has "$request_accepted" "$svc" && locate_directory "$releases/$new" && target=$directory &&
		locate_directory "$releases/$old" && [ "$directory" != "$target" ] || return 0
	announce tidy - 300
	find_unsaved
	[ -z "$databases$files" ] || ! open_data_directory || carry_unsaved
	report_carried
}

# --- a service that leaves, and may return

# Keeps the unsaved files of the selected directory, and lists their paths for the return.
keep_unsaved() {
	local file entry path stored deployed fixed adopted="" kept=""
	deployed=$(print_deployed_paths "$releases/$old")
	fixed=$(print_fixed_paths "$releases/$old")
	deployed=$(print_without_uploads "$deployed")
	# This records every file as deployed, and skips the adopted ones.
	set_aside_written "$releases/$old/sums"
	for file in $databases $files; do
		! is_within "$adopted" "${file%/}" || continue
		select_own_directory "$file" || entry=$file
		path=${entry%/}
		heartbeat tidy
		select_stored
		[ -z "$path" ] || [ "$path" = . ] || ! adopt "$directory" || adopted=$adopted$path$nl kept=$kept$entry$nl
	done
	say "$kept$strays" >"$root/data/.carried.$svc"
}
keep_files_of_removed_services() {
	local line databases files strays
	for line in $old_services; do
		parse_service "$line"
		! has_service "$new_services" "$svc" && locate_directory "$releases/$old" || continue
		announce tidy - 300
		# The new release has no `persist` of this service.
		(
			new=$old
			find_unsaved
			[ "$databases$files$strays" ] && mkdir -p "$root/data/$svc" && keep_unsaved &&
				note "the files that $svc has written stay in $root/data/$svc, for its return"
		) || :
	done
}
carry_kept_files() {
	local kept caches persistent unshared=""
	[ -f "$root/data/.carried.$svc" ] && open_data_directory || return 0
	read_caches "$releases/$new"
	persistent=$(each_persistent "$releases/$new" print_persistent)
	# shellcheck disable=SC2013 # IFS is a newline
	for kept in $(cat "$root/data/.carried.$svc"); do
		is_within "$persistent" "${kept%/}" || is_above "$persistent" "${kept%/}" || is_within_cache "$kept" ||
			! has_entry "${kept%/}" || carry_entry "$kept" || :
	done
}
has_entry() {
	local path="$1" stored
	select_stored && [ -e "$stored" ]
}
forget_kept_files() { [ ! -f "$root/data/.carried.$svc" ] || rm -f "$root/data/.carried.$svc"; }
