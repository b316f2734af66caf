# Builds a service's dependencies and its directory.
#
# dependencies/SYSTEM-KEY-ID/ has one build. The link dependencies/SYSTEM-KEY is made once that build is complete and on disk.

dependencies=$root/dependencies

# Sets $built to the name of a complete build of key $1.
build_dependencies() {
	local GRID_DEPENDENCIES
	[ -d "$dependencies/$1" ] && built=$(readlink "$dependencies/$1") && return
	built=$1-${request_id%????????}
	GRID_DEPENDENCIES=$dependencies/$built
	read_user "$releases/$new"
	{ mkdir -p "$GRID_DEPENDENCIES" && { [ -z "$user" ] || chown_to_user "$GRID_DEPENDENCIES"; }; } 2>&6 || read_error ||
		fail dependencies "$svc" "failed to create the directory: $error" root-io || return
	export GRID_DEPENDENCIES
	run_slow_step dependencies "$releases/$new/commands/$svc/dependencies" "$directory" || { discard "$GRID_DEPENDENCIES" && return 1; }
	sync_disks || fail sync - "$sync_error" "$sync_codes" || return
	ln -sfn "$built" "$dependencies/$1" 2>&6 || read_error || write_failed "the record of the dependencies"
}
# A directory keeps its dependencies unless they are gone, or were built for another runtime or release of the system.
link_dependencies() {
	local key output system built
	[ -f "$releases/$new/commands/$svc/dependencies.key" ] && locate_directory "$releases/$new" || return 0
	IFS=$tab read -r key output <"$releases/$new/commands/$svc/dependencies.key"
	system=$(print_system)$(print_runtime_tag)
	read_line "$record.dependencies"
	built=$first_line
	[ "${built%%-*}" = "$system" ] && exists "$dependencies/$built/$output" || {
		exists "$dependencies/$system-$key/$output" || rm -f "$dependencies/$system-$key"
		build_dependencies "$system-$key" || return 1
		true >"$record.built"
	}
	[ ! "$directory/$output" -ef "$dependencies/$built/$output" ] || [ ! -s "$record.dependencies" ] || return 0
	if is_live "$directory"; then
		report_repair "$svc: its dependencies were missing, or built for another system"
		drifted_services="$drifted_services $svc"
	fi
	{ symlink_into "$directory" "$output" "$dependencies/$built/$output" && say "$built" >"$record.dependencies"; } 2>&6 || read_error ||
		fail dependencies "$svc" "failed to link $output: $error" root-io
}
# Discards the builds that no remaining directory uses.
prune_dependencies() {
	local release path used=""
	[ -d "$dependencies" ] || return 0
	list_directory "$releases"
	for release in $entries; do
		list_directory "$release/services"
		for path in $entries; do
			read_line "$release/.service.${path##*/}.dependencies"
			! is_directory "$path" || used="$used $first_line ${first_line%-*}"
		done
	done
	list_directory "$dependencies"
	for path in $entries; do
		has "$used" "${path##*/}" || if [ -L "$path" ]; then rm -f "$path"; else discard "$path" && has_built_trash=1; fi
	done
}

# Prints the inode, the time of its last change and the path of each file of $svc in release directory $1.
# Needs GNU find.
print_inodes() (cd "$1" && LC_ALL=C exec find "services/$svc" -type f -printf "%i %C@ %p$nl")
# Lists the staged files of $svc, which are verified unless a `setup` has run since. A small release is hashed faster.
record_inodes() {
	local list="$scratch/inodes.$svc"
	[ -f "$staging/commands/$svc/build" ] && [ "$request_indexed" ] && [ -z "$is_slow" ] || return 0
	# A later change has a later time only if the file system's clock has advanced during the listing.
	true >"$scratch/now" && print_inodes "$staging" >"$list" && [ "$list" -nt "$scratch/now" ] || rm -f "$list"
}
# Sets $drift to the files of $svc whose content has changed since record_inodes. Fails if that has left no list.
find_rewritten_files() {
	local list="$scratch/inodes.$svc" untouched others path files=""
	[ -f "$list" ] || return 1
	untouched=$({ cat "$list" && print_inodes "$releases/$new"; } | select_lines -d | cut -d " " -f 3-)
	others=$({ cut -b69- "$releases/$new/sums" && say "$untouched$nl$untouched"; } | select_lines -u)
	# It has at least the script of the build.
	[ "$others" ] || return 1
	for path in $others; do case $path in "services/$svc/"*) files=$files$path$nl ;; esac done
	drift=$(print_modified "$releases/$new" "$releases/$new/sums" "$files")$nl
}

# Prints a stamp for each delivered file that the last build left unchanged. Only the application can have changed it.
print_source_stamps() {
	local delivered rewritten
	delivered=$(sed -n "s,^.\{68\}services/$svc/,,p" "$releases/$new/sums")
	rewritten=$(cat "$record.rewritten" 2>/dev/null)
	print_difference "$delivered" "$rewritten" | sed 's,^,- - - ./,'
}
# Runs `build` once per directory.
build_service() {
	local script="$releases/$new/commands/$svc/build" path earlier is_deployed="" status=0
	[ -f "$script" ] && locate_directory "$releases/$new" && [ ! -s "$record.built" ] || return 0
	read_user "$releases/$new"
	GRID_CACHE=$root/cache/$svc
	[ -z "$user" ] || [ ! -d "$GRID_CACHE" ] || [ "$(stat -c %U "$GRID_CACHE")" = "$user" ] || remove_trees "$GRID_CACHE"
	{ mkdir -p "$GRID_CACHE" && say "$directory" >"$root/cache/.$svc" && { [ -z "$user" ] || chown_to_user "$GRID_CACHE"; }; } 2>&6 || read_error ||
		fail build "$svc" "failed to create the cache directory: $error" root-io || return
	export GRID_CACHE
	has_built=1
	collect_secrets
	[ ! -f "$script.faster" ] || script=$script.faster
	# A deployed directory is built again after a system upgrade. Its application keeps writing meanwhile.
	! earlier=$(print_application_stamps) || is_deployed=1
	run_slow_step build "$script" "$directory" || status=1
	[ -z "$is_deployed" ] || record_rewritten_output "$earlier$nl$(print_source_stamps)"
	unset GRID_CACHE
	explain_rebuild
	[ -w "$directory" ] || chmod u+rwx "$directory"
	[ $status = 0 ] || return 1
	[ "$is_standby" ] || each_persistent "$releases/$new" link_path 2>&6 || read_error || fail_persist || return
	report_copied_secrets
	announce verify - 0
	stop_skipping || fail verify - "the plan is damaged" || return
	find_rewritten_files || find_content_drift "$releases/$new" "$releases/$new"
	add_attribute_drift "$releases/$new"
	{
		for path in $drift; do case $path in "services/$svc/"*) say "${path#services/"$svc"/}" ;; esac done >"$record.rewritten" &&
			say built >"$record.built"
	} 2>&6 || read_error || write_failed "the record of the build"
}
