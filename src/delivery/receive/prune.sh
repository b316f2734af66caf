# Deletes everything but the current release, each service's previous directory, and adopted data.
#
# The previous directory stays for one more version, because old workers may finish their requests in it. A release that
# is not current is only the home of such directories, and keeps no secret that the current release lacks.

# Deletes all of the working directory except $pinned. $1 is its relative path. Runs in a subshell.
delete_unpinned() {
	local entry
	set +f
	for entry in .[!.]* ..?* *; do
		set -f
		if has_line "$pinned" "$1$entry"; then
			continue
		elif ! is_above "$pinned" "$1$entry"; then
			! exists "./$entry" || remove_trees "./$entry"
		elif is_directory "./$entry"; then
			(enter . "$entry/-" && delete_unpinned "$1$entry/")
		fi
	done
}
# Sets $sums to the checksums of the selected directory, if they are known.
select_sums() {
	sums=$record.sums
	[ -f "$sums" ] || sums=${directory%/services/*}/sums
	[ ! "$directory" -ef "$releases/$replaced/services/$svc" ] || sums=$releases/$replaced/sums
}
# Whether a job, which holds its directory open, still runs in the selected directory.
is_in_use() {
	local pid
	[ -f "$releases/$current/commands/$svc/stop" ] || return 1
	for pid in $(systemctl show --value --property MainPID "grid*.$svc.*.service"); do
		[ "/proc/$pid/fd/9" -ef "$directory" ] || [ "/proc/$pid/cwd" -ef "$directory" ] && return
	done
	return 1
}
# Deletes the selected directory, after setting aside the files written in it.
delete_directory() {
	local sums suffix
	if is_directory "$directory"; then
		! is_in_use || { remove_stale_secrets; return 0; }
		read_line "$record.state"
		select_sums
		[ "$first_line" = new ] || set_aside_written "$sums" "$first_line" || return 1
		# An interrupted deletion must not leave a directory that looks reusable.
		[ ! -s "$record.built" ] || has_built_trash=1
		for suffix in built state dependencies runtime; do [ ! -s "$record.$suffix" ] || true >"$record.$suffix"; done
		find_pinned
		[ -z "$pinned" ] || { (cd "$directory" && delete_unpinned ""); true >"$record.time"; return 0; }
	fi
	discard "$directory"
	for suffix in state time started next files sums built rewritten dependencies runtime system applying \
		standby commands output watched; do
		[ ! -f "$record.$suffix" ] || discard "$record.$suffix"
	done
}
# Gives the selected directory the current grant list $1, and records it as deployed, so that it is never set aside.
update_grant_list() {
	link_into "$directory" "$1" "$releases/$current/services/$svc/$1" || return 1
	[ ! -f "$record.files" ] || say "+$1" >>"$record.files" || :
}
# Removes the secrets that left the machine from the selected directory. A provider's daemon may still read its grant
# list there, which changes without an apply.
remove_stale_secrets() {
	local path relative
	for path in $stale_secrets; do
		relative=${path#services/"$svc"/}
		[ "$relative" != "$path" ] && exists "$directory/$relative" || continue
		case $relative in grants.*) update_grant_list "$relative" && continue ;; esac
		remove_from "$directory" "$relative"
	done
}
# Keeps or deletes the selected directory, which is not live and belongs to release directory $1.
prune_directory() {
	local sums
	if ! has_service "$active_services" "$svc"; then
		[ ! "$directory" -ef "$releases/$replaced/services/$svc" ] || adopt_last_writes "$replaced" || return 1
		delete_directory
	elif [ "$replaced" != - ] && ! is_live "$releases/$replaced/services/$svc" && ! is_twin_of_live "$1"; then
		# This send gave the service another directory.
		[ "$directory" -ef "$releases/$replaced/services/$svc" ] || { delete_directory; return; }
		adopt_last_writes "$current"
		[ "$knows_secrets" ] || { delete_directory; return; }
		select_sums
		set_aside_written "$sums" || ln -f "$sums" "$record.sums"
		say previous >"$record.state"
		remove_stale_secrets
	elif is_twin "$1"; then
		[ "$first_line" = twin ] || { ln -f "$releases/$current/sums" "$record.sums" && say twin >"$record.state"; }
		remove_stale_secrets
	elif [ "$first_line" = previous ] && { [ "$replaced" = - ] || [ "$knows_secrets" ]; }; then
		remove_stale_secrets
	else
		delete_directory
	fi
}
# A marked twin belongs to the version that was replaced, so only the plans tell.
is_twin_of_live() {
	read_line "$record.state"
	[ -z "$first_line" ] && is_twin "$1"
}
prune_directories() {
	local path svc
	list_directory "$1/services"
	for path in $entries; do
		svc=${path##*/}
		select_directory "$1"
		! is_directory "$path" || is_live "$path" || is_standing_by || prune_directory "$1" || :
	done
}
# Discards the files of release directory $1, except its service directories and their records.
discard_metadata() {
	local path
	list_directory "$1"
	for path in $entries; do
		case ${path##*/} in .pruned | .service.* | services | "${2-}") ;; *) discard "$path" ;; esac
	done
}
# Reduces release directory $1 to the directories that stay. Links beside a live one keep "../OTHER" working.
strip_release() {
	local path svc line is_home="" is_live_home="" links="" siblings=""
	list_directory "$1/services"
	for path in $entries; do
		svc=${path##*/}
		if ! is_directory "$path"; then
			[ -f "$1/.pruned" ] && [ -d "$path" ] || links=$links$path$nl
		elif ! has_line "$trash" "$path"; then
			is_home=1
			! is_live "$path" || is_live_home=1
		fi
	done
	[ -f "$1/.pruned" ] || true >"$1/.pruned"
	[ "$is_home" ] || { discard "$1" && return; }
	discard_metadata "$1" plan
	[ -z "$links" ] || rm -f -- $links
	[ "$is_live_home" ] || return 0
	for line in $active_services; do
		line=${line#S"$tab"} && svc=${line%%"$tab"*}
		! has_line "$trash" "$1/services/$svc" || { postpone_large_trash; empty_trash; }
		exists "$1/services/$svc" || siblings=$siblings../../../current/services/$svc$nl
	done
	[ -z "$siblings" ] || ln -s -- $siblings "$1/services/"
}

replaced=- stale_secrets="" knows_secrets=""
# The list is usually empty, and then not worth a process.
read_stale_secrets() {
	local line
	while IFS= read -r line || [ "$line" ]; do
		stale_secrets=$stale_secrets$line$nl
	done <"$releases/$current/.stale-secrets"
}
# Runs once $new is current and applied. Safe to repeat.
prune_releases() {
	local active_services="$new_services" replaced stale_secrets="" knows_secrets="" all release
	read_line "$releases/$current/.previous"
	replaced=${first_line:--}
	[ "$replaced" != "$current" ] && [ -d "$releases/$replaced" ] && [ ! -f "$releases/$replaced/.pruned" ] ||
		replaced=-
	read_line "$releases/$current/.stale-secrets"
	[ "$first_line" != "$replaced" ] || { knows_secrets=1 && read_stale_secrets; }
	end_swaps
	list_directory "$releases"
	all=$entries
	for release in $all; do [ "$release" = "$releases/$current" ] || prune_directories "$release"; done
	#@ retired
	for release in $all; do [ "$release" = "$releases/$current" ] || strip_release "$release"; done
	prune_dependencies
	prune_runtimes
	list_directory "$root/lists"
	for release in $entries; do [ "$release" = "$root/lists/$current" ] || discard "$release"; done
	[ ! -f "$root/in-use" ] || discard "$root/in-use"
}
# Deletes $new, which did not become current.
discard_new_release() {
	local active_services="$old_services"
	end_overlaps
	end_swaps
	[ ! -d "$releases/$current/initial" ] || discard "$releases/$current/initial"
	[ "$new" != - ] && [ "$new" != "$current" ] && [ -d "$releases/$new" ] || return 0
	prune_directories "$releases/$new"
	strip_release "$releases/$new"
}
