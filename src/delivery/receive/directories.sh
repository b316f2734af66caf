# A service's directory has its own lifetime. It lives in the release that first delivered it, its home, and later
# releases link to it. Files named .service.NAME.* in the home describe it:
#
#   state       "new" until it is first activated; "previous" once replaced; "twin" if an earlier grid left it in use
#   time, files the time and the names that tell later writes from the deployed state (written_files.sh)
#   started     the end of the first `apply`, if requests could reach the service earlier; "held" unless from its start
#   commands    the files that `load`, `check` or a later `apply` has written (command_files.sh)
#   output      the files of the first start, if any
#   watched     with `output`: the end of the last start by the receiver
#   sums        its checksums, while they are in no release
#   built       not empty once `build` succeeded
#   dependencies  the name of the directory in dependencies/ to which it links
#   runtime     the names of the directories in runtimes/ that it uses
#   applying    `apply` has started, and the links to persistent directories are not yet restored
#   standby     the directory was built ahead of its release (standby.sh)
#   rewritten   the delivered files that `build` changed

# The services that keep their directory in this send, and those that get a new one.
kept_services="" fresh_services=""

# Sets $workdir for the commands of $svc in release $1. It is never a link, which tools such as cp would not follow.
select_workdir() {
	workdir=$releases/$1/services/$svc
	if [ -L "$workdir" ] && locate_directory "$releases/$1"; then
		workdir=$directory
	elif [ "${2-}" = active ]; then
		workdir=$root/current/services/$svc
	fi
}
is_live() { [ "$1" -ef "$releases/$current/services/$svc" ]; }
# Whether the selected directory, in release directory $1, has the same files as the live one. Up to 9ff5d30 each
# release had its own copy, so a daemon may still run in it.
is_twin() {
	read_line "$record.state"
	[ "$first_line" != twin ] || return 0
	[ -z "$first_line" ] && [ ! -f "$record.time" ] || return 1
	(
		read_plan "$releases/$current" && select_service "$plan_services" "$svc" || exit 1
		digest=$svc_apply_digest
		read_plan "$1" && select_service "$plan_services" "$svc" && [ "$digest" = "$svc_apply_digest" ]
	)
}

# Decides the directory of $svc. Sets $directory and succeeds if the service keeps its directory.
keeps_directory() {
	locate_directory "$releases/$old" || return 1
	[ "$directory" != "$releases/$new/services/$svc" ] || return 0
	has "$changes" apply || return 0
	[ "$request_base" = "$old" ] && has "$request_kept" "$svc" && ! has_outdated_build
}
# Links the kept directories into the staged release. The files received for them move to swap/.
attach_kept_directories() {
	local line targets="" received=""
	kept_services="" prebuilt_services=""
	for line in $new_services; do
		compare_service "$line" "$old_services"
		record_secret_positions || return 1
		keeps_directory || find_prebuilt_directory || continue
		kept_services="$kept_services $svc" targets=$targets../../../${directory#"$root"/}$nl
		[ ! -d "$staging/services/$svc" ] || received=$received$staging/services/$svc$nl
	done
	[ -z "$received" ] || { mkdir -p "$staging/swap/services" && mv -- $received "$staging/swap/services/"; } || return 1
	[ -z "$targets" ] || ln -s -- $targets "$staging/services/"
}
chown_to_user() { chown -h -- "$user:" "$@" || chown -h -- "$user" "$@"; }
# Sets $user to the user of $svc in release directory $1, or to nothing.
read_user() {
	read_line "$1/commands/$svc/user"
	user=$first_line
}
# Whether a `test` or `migrate` of the user runs for $svc before the activation.
runs_early_command() { has "$request_tested" "$svc" || case $nl$request_migrations in *"$nl$svc:"*) ;; *) return 1 ;; esac }
# Finishes the staged directory of $svc while no user can reach it.
finish_staged_directory() {
	local staged="$staging/services/$svc"
	# A command may rewrite a file that is a hard link into the running version.
	if { [ -f "$staging/commands/$svc/build" ] || runs_early_command; } && [ -d "$releases/$old/services/$svc" ]; then
		announce unpack - 300
		cp -a "$staged" "$scratch/copy" && rm -rf "$staged" && mv -T "$scratch/copy" "$staged" || return 1
		# The files have their times from the running version, but the cache may have newer objects from another.
		read_line "$root/cache/.$svc"
		is_live "$first_line" || [ ! -d "$root/cache/$svc" ] ||
			{ true >"$scratch/now" && find "$staged" -type f -exec touch -r "$scratch/now" {} + 2>/dev/null; } || remove_trees "$root/cache/$svc" || return 1
	fi
	stage_directories create || return 1
	read_user "$staging"
	[ -z "$user" ] || in_chunks chown_to_user "$staged$nl$(print_directories "$staged")" || return 1
	stage_directories own && record_inodes
}

# Moves the staged release to releases/$new.
place_release() {
	local line
	say "$old" >"$staging/.previous" || return 1
	reused_services="" fresh_services=""
	if [ -d "$releases/$new" ]; then merge_release; else mv -T "$staging" "$releases/$new"; fi || return 1
	for line in $new_services; do
		parse_service "$line"
		has "$kept_services $reused_services" "$svc" && continue
		fresh_services="$fresh_services $svc"
		say new >"$releases/$new/.service.$svc.state" || return 1
	done
}
# A reverted change brings back a release that is still the home of directories. An early build leaves one too.
merge_release() {
	local target="$releases/$new" line path metadata=""
	true >"$target/.pruned" || return 1
	list_directory "$target/services"
	for path in $entries; do
		svc=${path##*/}
		select_directory "$target"
		if is_directory "$path" && is_reusable; then reused_services="$reused_services $svc"; else delete_directory || return 1; fi
	done
	discard_metadata "$target"
	empty_trash
	[ -d "$target/services" ] || mkdir -p "$target/services" || return 1
	list_directory "$staging"
	for path in $entries; do [ "${path##*/}" = services ] || metadata=$metadata$path$nl; done
	mv -- $metadata "$target/" || return 1
	for line in $new_services; do
		parse_service "$line"
		if ! has "$reused_services" "$svc"; then
			mv -T "$staging/services/$svc" "$target/services/$svc"
		elif ! is_live "$target/services/$svc" && ! is_built_early; then
			reuse_directory
		fi || return 1
	done
	rm -f "$target/.pruned"
}
is_built_early() { is_prebuilt && select_directory "$releases/$new" && is_built_for "$new"; }
# Whether the selected directory of the returning release must stay, or saves a build.
is_reusable() {
	! is_built_early || return 0
	find_pinned
	[ -z "$pinned" ] && ! is_live "$directory" && ! is_in_use && ! is_twin "$releases/$new" || return 0
	[ "$first_line" = previous ] && ! has "$kept_services" "$svc"
}
# Brings an earlier directory of $svc back to the delivered state.
reuse_directory() {
	local path source="$staging"
	select_directory "$releases/$new"
	if ! is_twin "$releases/$new"; then
		set_aside_written "" previous && true >"$record.state" || return 1
		drifted_services="$drifted_services $svc" fresh_services="$fresh_services $svc"
	fi
	stop_skipping || return 1
	find_service_drift "$releases/$new" 2>/dev/null
	for path in $drift; do
		heartbeat unpack
		source=$staging
		! exists "$releases/$new/swap/$path" || source=$releases/$new/swap
		link_into "$releases/$new/services/$svc" "${path#services/"$svc"/}" "$source/$path" || return 1
	done
	cancel_swaps
}
