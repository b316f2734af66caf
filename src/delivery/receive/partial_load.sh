# A load script that fails for only some accounts names them in lines "grid-failed: USER MESSAGE", where "*" stands for
# all. Its list then counts as loaded, so that no rollback reopens an account and other services continue. The list is
# also marked "unknown", so that the next send loads it again and no query acknowledges it.
#
# The controller reads the same lines and does not acknowledge those accounts. Only a service that would switch to one
# of them fails the send. Any failed load of a frozen provider is partial.

# The relay calls this for each line of output.
record_failed_account() {
	case $1 in "grid-failed: "*) set -- "${1#grid-failed: }" && say "${1%% *}" >>"$scratch/reported" ;; esac
}
# Runs the load script on $list. After a partial load, the file failed.$svc has the users.
run_load() {
	local status=0
	begin_command "$current"
	run_load_script || status=1
	end_command "$current"
	return $status
}
run_load_script() {
	local load_input
	select_load_input || return 1
	[ ! -f "$scratch/reported" ] && ! is_partly_loaded || rm -f "$scratch/reported" "$scratch/failed.$svc"
	announce load "$svc" "$svc_load_timeout"
	run_script "$list_commands/load" "$svc_load_timeout" "$workdir" "$load_input" && end_first_load && return
	# A provider that leaves has no later load to close the remaining accounts.
	[ "$run_code" = exit-1 ] && [ -f "$scratch/reported" ] && [ "$list" != "$list_commands/empty" ] &&
		mv -T "$scratch/reported" "$scratch/failed.$svc" || tolerate_if_frozen || fail load "$svc" "$run_error" "$run_code"
}
# The load of a frozen provider counts as partial whatever its error.
tolerate_if_frozen() {
	is_frozen && say "*" >"$scratch/failed.$svc" || return 1
	announce load "$svc" 20
	say "out $svc grid-failed: * $run_error"
}
is_partly_loaded() { [ -f "$scratch/failed.$svc" ]; }

# Records whether the list of $svc in release $1 is fully loaded.
record_load() {
	local kept="$root/lists/$1/$svc"
	if is_partly_loaded; then
		mark_list_unknown "$1"
	elif [ -f "$kept/unknown" ]; then
		if [ -f "$kept/list" ]; then rm -f "$kept/unknown"; else rm -rf "$kept"; fi || :
	fi
}
mark_list_unknown() {
	{ make_private "$root/lists" && mkdir -p "$root/lists/$1/$svc" && true >"$root/lists/$1/$svc/unknown"; } 2>&6 ||
		read_error || write_failed "the record of an unfinished load"
}

# Fails if $svc would switch to an account that its provider on this machine failed to load.
require_loaded_accounts() {
	local IFS=" " provider binding users
	for provider in $loaded_providers; do
		binding=services/$svc/bindings/$provider
		[ -f "$scratch/failed.$provider" ] && [ -f "$releases/$new/$binding/username" ] || continue
		users=$(cat "$scratch/failed.$provider")
		has_line "$users" "*" || has_line "$users" "$(cat "$releases/$new/$binding/username")" || continue
		is_unchanged "$binding/username" && is_unchanged "$binding/uri" ||
			fail load "$provider" "the account of $svc could not be loaded" || return
	done
}
# Whether $old has the same file $1 as $new. The two may share a directory, so only the checksums tell.
is_unchanged() {
	[ ! -f "$releases/$new/$1" ] || has_line "$(cat "$releases/$old/sums")" "$(cd "$releases/$new" && sha256sum "./$1")"
}
