# Fails a send that gives a database server an invalid setting, with which it would not start again.
# A provider's script "settings" prints "invalid FILE<tab>MESSAGE" for each.

# Precedes `apply`, which may stop the server for good. The file may belong to another service than the provider.
test_installed_settings() {
	has "$changes" apply || case $install_drift in *postgres* | *pgsql*) ;; *) return 0 ;; esac
	# A server may find a new locale only after its restart.
	test_settings "the setting lc_"
}
# `apply` may have started the server, or written a file.
test_applied_settings() { ! has "$apply_attempts" "$svc" || test_settings; }
# Ignores the messages that start with $1.
test_settings() {
	local script="$releases/$new/commands/$svc/settings" line culprit
	[ -f "$script" ] && [ -z "$recovering" ] || return 0
	select_workdir "$new" active
	announce verify - "$svc_load_timeout"
	# A server that does not answer is left to `apply` and the load.
	for line in $(
		trap - HUP PIPE
		cd "$workdir" && GRID_RELEASE=$workdir timeout -k 5 "$svc_load_timeout" sh "$script" <"$releases/$new/$svc_list" 5>&- 6>&-
	); do
		case $line in "invalid "*"$tab"*) line=${line#invalid } ;; *) continue ;; esac
		case $line in *"$tab${1-$nl}"*) continue ;; esac
		culprit=$(print_changer "${line%%"$tab"*}") && ! has "$request_rolled_back" "$culprit" || continue
		fail install "$culprit" "${line#*"$tab"}" || return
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
