# Keeps a service with the files that it has written outside `persist` and `caches`, when it gets a new directory.
#
# A new version is refused. A rebuild of the same code carries the files along (carry.sh). A rollback and --accept-data
# go ahead, and the files are set aside with the old directory.

max_advised_entries=20 max_advised_bytes=600

# Prints those of the written files $1 in the selected directory that only the application can have made.
print_application_files() {
	local path undelivered
	# Without this record, the output of the build looks the same.
	[ -f "$record.time" ] && ! has_image "$old" "$new" || return 0
	undelivered=$(print_difference "$(for path in $1; do say "services/$svc/${path#./}"; done)" \
		"$(cut -b69- "$releases/$old/sums" "$releases/$new/sums")")
	print_difference "$(for path in $undelivered; do
		path=${path#services/"$svc"/}
		# A directory stands for a name that a line cannot hold.
		[ ! -d "$directory/$path" ] || path=${path%/}/
		is_incidental "$path" || { [ -f "$directory/$path" ] && is_from_start "$path"; } || say "$path"
	done)" "$(print_command_files)"
}
# The listing omits persistent paths, unless the application has just replaced the link of one.
print_outside_persist() {
	local path persistent
	persistent=$(each_persistent "$releases/$new" print_persistent)
	for path in $1; do is_within "$persistent" "$path" || is_within "$persistent" "${path%-wal}" || say "$path"; done
}
# Sets $databases, $files and $strays, the paths that lead into data/.
find_unsaved() {
	local listing written="" path caches
	databases="" files="" strays=""
	announce verify - 300
	read_caches "$releases/$new" "$releases/$old"
	[ ! -d "$root/data/$svc" ] || has_image "$old" "$new" || for path in $(print_stray_data "$releases/$old" "$releases/$new"); do
		is_within_cache "$path" || strays=$strays$path$nl
	done
	! is_untouched || return 0
	listing=$(print_listing /dev/null)
	! has_line "$listing" "*" || written=$(print_outside_persist "$(print_later_files "$listing")")
	[ -z "$written" ] || databases=$(print_written_databases "$written") files=$(print_application_files "$written")
}

print_declared_path() { if [ "$kind" = directory ]; then say "$path/"; else say "$path"; fi; }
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
# Prints the edit that keeps the paths $1.
print_persist_remedy() {
	local advised all conflicts
	advised=$(print_entries "$releases/$new" $max_advised_entries "$1")
	[ "$advised" ] || { say "no entry of \`persist\` can name them" && return; }
	conflicts=$(print_conflicts "$advised")
	all=$(print_toml_items "$(each_persistent "$releases/$new" print_declared_path)$nl$advised")
	printf %s "to keep them, ${conflicts:+${conflicts}and }"
	if [ ${#all} -le $max_advised_bytes ]; then
		say "set: persist = [$all]"
	else
		say "add to \`persist\`: $(print_toml_items "$(say "$advised" | head -n 3)")"
	fi
}
refuse_directory_loss() {
	local databases files strays paths subject=files
	! has "$request_rolled_back $request_accepted" "$svc" && ! is_rebuild && select_replaced_directory || return 0
	find_unsaved
	[ "$databases$files$strays" ] || return 0
	paths=$databases$nl$(print_difference "$files$nl$strays" "$databases")
	[ -z "$databases" ] || subject="SQLite data"
	subject="the $subject that $svc has written, such as $(printf %.200s "$(name_files 2 $paths)")"
	fail persist "$svc" "the new version would lack $subject; $(print_persist_remedy "$paths")" written-files
}
# Selects the running directory of $svc, if this send replaces it.
select_replaced_directory() {
	{ ! has "$kept_services" "$svc" || is_prebuilt; } && locate_directory "$releases/$old" &&
		[ ! "$directory" -ef "$releases/$new/services/$svc" ]
}
refuse_data_loss() { refuse_directory_loss && refuse_container_loss; }
# The running version may have written its first file during a build.
refuse_late_data_loss() { { [ -z "$is_slow" ] || refuse_directory_loss; } && refuse_late_container_loss; }

# The output of a command that runs in release $1 stops no version, since the command runs for that version too.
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
	select_stamps "$1" && [ -s "$record.output" ] && [ ! -f "$stamps" ] || return 0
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
begin_start() { is_first_start "$1" || { expect_output "$1" && begin_command "$1"; }; }
end_start() {
	local previous=""
	! is_first_start "$1" || ! locate_directory "$releases/$old" || previous=$record.output
	locate_directory "$releases/$1" || return 0
	if is_first_start "$1" && [ -f "$root/run/started.apply.$svc" ] && ! has_image "$1" "$1"; then
		list_directory "$directory"
		[ -z "$entries" ] || record_start_output "$root/run/started.apply.$svc" "$previous"
	fi
	[ ! -s "$record.output" ] || true >"$record.watched" || :
	accept_output "$1"
}
# systemd restarts a crashing process in the previous directory as soon as "current" has returned.
begin_start_in_rollback() {
	! has "$changes" new && was_attempted "$apply_attempts" || return 0
	heartbeat roll-back
	expect_output "$old"
}
