# Refuses a new version that would lack the unsaved files of a service (shell_library/unsaved_files.sh).
#
# A change that must not wait carries the files along instead (carry.sh). With --accept-data, they are set aside with
# the old directory.

# Prints the other edits without which the new entries $1 would be invalid.
print_conflicts() {
	local entry line has_file=""
	for entry in $1; do
		case $entry in */) ;; *) has_file=1 ;; esac
		for line in $new_directories; do
			parse_install "$line"
			case $file_path/ in "services/$svc/${entry%/}/"*) printf %s "remove ${file_path#services/"$svc"/} from \`files\`, " ;; esac
		done
	done
	[ -z "$has_file" ] || [ ! -f "$releases/$new/commands/$svc/overlap" ] || printf %s "turn \`web.overlap\` off, "
}
refuse_directory_loss() {
	local databases files strays paths subject=files
	! has "$request_accepted" "$svc" && ! must_carry && select_replaced_directory || return 0
	announce verify - 300
	find_unsaved
	[ "$databases$files$strays" ] || return 0
	paths=$(print_unsaved)
	[ -z "$databases" ] || subject="SQLite data"
	subject="the $subject that $svc has written, such as $(name_unsaved "$paths")"
	fail persist "$svc" "the new version would lack $subject; $(print_remedies "$paths" print_conflicts)" written-files
}
# Selects the running directory of $svc, if this send replaces it.
select_replaced_directory() {
	{ ! has "$kept_services" "$svc" || is_prebuilt; } && locate_directory "$releases/$old" &&
		[ ! "$directory" -ef "$releases/$new/services/$svc" ]
}
refuse_data_loss() { refuse_directory_loss && refuse_container_loss; }
# The running version may have written its first file during a build.
refuse_late_data_loss() { { [ -z "$is_slow" ] || refuse_directory_loss; } && refuse_late_container_loss; }

# The output of a `load` or a new `apply` in release $1 stops no version, since it runs for that version too.
begin_command() {
	locate_directory "$releases/$1" || return 0
	list_directory "$directory"
	[ -z "$entries" ] || print_application_stamps >"$scratch/stamps.$svc" || rm -f "$scratch/stamps.$svc"
}
end_command() {
	[ -f "$scratch/stamps.$svc" ] && locate_directory "$releases/$1" || return 0
	record_command_files "$(cat "$scratch/stamps.$svc")"
	rm -f "$scratch/stamps.$svc"
}

# A check or a starting process may write the files of the first start again. Any other file may be an upload.
# Calls that follow each other without an `accept_output` count as one.
expect_output() {
	local stamps
	select_stamps "$1" && { [ -s "$record.output" ] || [ -s "$record.commands" ]; } && [ ! -f "$stamps" ] || return 0
	print_application_stamps >"$stamps" || rm -f "$stamps"
}
accept_output() {
	local stamps
	select_stamps "$1" && [ -f "$stamps" ] || return 0
	record_rewritten_output "$(cat "$stamps")"
	rm -f "$stamps"
}
# A failed start stays open for the rollback or repair that follows, since its process may keep restarting.
accept_remaining_output() {
	local path svc
	list_directory "$scratch"
	for path in $entries; do
		case ${path##*/} in expected.*) path=${path##*/expected.} ;; *) continue ;; esac
		svc=${path#*.}
		heartbeat tidy
		accept_output "${path%%.*}"
	done
}
select_stamps() {
	locate_directory "$releases/$1" && stamps=${record%/*} && stamps=$scratch/expected.${stamps##*/}.$svc
}

# A start lasts from `apply` to the end of the check.
is_first_start() { [ "$1" = "$new" ] && has "$fresh_services" "$svc"; }
begin_start() { is_first_start "$1" || { expect_output "$1" && { ! has_new_apply || begin_command "$1"; }; }; }
# The script `stop` marks a service with `run`, whose `apply` grid generates.
has_new_apply() {
	local script="commands/$svc/apply"
	[ "$old" != "$new" ] && [ ! -f "$releases/$new/commands/$svc/stop" ] &&
		[ "$(cat "$releases/$old/$script")" != "$(cat "$releases/$new/$script")" ]
}
end_start() {
	local previous=""
	! is_first_start "$1" || ! locate_directory "$releases/$old" || previous=$record.output
	locate_directory "$releases/$1" || return 0
	if is_first_start "$1" && [ -f "$root/run/started.apply.$svc" ] && ! has_image "$1" "$1"; then
		list_directory "$directory"
		[ -z "$entries" ] || record_start_output "$root/run/started.apply.$svc" "$previous"
	fi
	# The files that this start has renewed need a record, since the new time ends their exemption.
	is_first_start "$1" || expect_output "$1"
	[ ! -s "$record.output" ] || true >"$record.watched" || :
	accept_output "$1"
}
# systemd restarts a crashing process in the previous directory as soon as "current" has returned.
begin_start_in_rollback() {
	! has "$changes" new && was_attempted "$apply_attempts" || return 0
	heartbeat roll-back
	expect_output "$old"
}
