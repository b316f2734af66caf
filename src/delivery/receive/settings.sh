# Fails a send that gives a database server an invalid setting, with which it would not start again.
# A provider's script "settings" prints "VERDICT FILE<tab>MESSAGE" for each (kinds/postgresql/settings.sql).

# Precedes `apply`, which may stop the server for good. The file may belong to another service than the provider.
test_installed_settings() {
	has "$changes" apply || case $install_drift in *postgres* | *pgsql*) ;; *) return 0 ;; esac
	test_settings invalid
}
# `apply` may have started the server, or written a file.
test_applied_settings() { ! has "$apply_attempts" "$svc" || test_settings "invalid incomplete"; }
# $1 has the verdicts that count.
test_settings() {
	local script="$releases/$new/commands/$svc/settings" line culprit
	[ -f "$script" ] && [ -z "$recovering" ] || return 0
	select_workdir "$new" active
	announce verify - "$svc_load_timeout"
	# A server that does not answer is left to `apply` and the load.
	for line in $(
		trap - HUP PIPE
		cd "$workdir" &&
			GRID_RELEASE=$workdir timeout -k 5 "$svc_load_timeout" sh "$script" <"$releases/$new/$svc_list" 5>&- 6>&-
	); do
		has "$1" "${line%% *}" || continue
		line=${line#* }
		culprit=$(print_changer "${line%%"$tab"*}") && ! has "$request_rolled_back" "$culprit" || continue
		fail install "$culprit" "${line#*"$tab"}, so PostgreSQL would fail at its next start" || return
	done
}
# Prints the service that has changed or removed file $1 in this activation, and fails if none has.
print_changer() {
	local line path
	for line in $new_installs $old_installs; do
		parse_install "$line"
		if [ -e "$1" ]; then
			[ "$file_path" -ef "$1" ] && has_line "$install_drift" "$file_path" || continue
		else
			[ "$file_path" = "$1" ] && ! installs_path "$new_installs" "$1" || continue
		fi
		say "$file_service"
		return 0
	done
	path=$(readlink -f -- "$1") && [ -f "$path" ] || return 1
	case $path in
	*/releases/*/services/"$svc"/*) ! is_unchanged "services/$svc/${path#*/services/"$svc"/}" ;;
	# The file "undo" was written just before the switch.
	*) has "$apply_attempts" "$svc" && [ "$path" -nt "$scratch/undo" ] ;;
	esac && say "$svc"
}
