# Makes a server with `data = true` log each write before its reply. A failure must not block a revocation.
read_info() { info=$("$@" INFO 2>&1) || fail "$info"; }
is_rewriting() { [ "$(field aof_rewrite_in_progress)$(field aof_rewrite_scheduled)" != 00 ]; }
is_log_configured() {
	config=$(field config_file)
	[ ! -r "$config" ] || [ "$(awk '$1 == "appendonly" { value = $2 } END { print value }' "$config")" = yes ]
}
# A server that starts with `appendonly yes` ignores dump.rdb, so the setting is saved only after the log is whole.
enable_log() {
	if [ "$(field aof_enabled)" != 1 ]; then
		# The delay would add 5 s to each dump.
		reply=$("$@" CONFIG SET appendfsync always repl-diskless-sync-delay 0 appendonly yes 2>&1) || fail "$reply"
	fi
	# The timeout of the load bounds this wait.
	while read_info "$@" && is_rewriting; do
		[ "$(field aof_rewrite_in_progress) $(field aof_last_bgrewrite_status)" != "0 err" ] || break
		sleep 0.1
	done
	if [ "$(field aof_last_bgrewrite_status) $(field aof_base_size)" = "err 0" ]; then
		"$@" CONFIG SET appendonly no >/dev/null
		fail "the server failed to write it; its log has the cause"
	fi
	! is_log_configured || return 0
	is_first=1
	inspect_configuration
	[ -z "$hazard" ] || fail "${hazard#\?}, so add \`appendonly yes\` and \`appendfsync always\` to $config"
	reply=$("$@" CONFIG REWRITE 2>&1) || fail "$reply"
}

if [ "$(field aof_enabled)" != 1 ] || ! is_log_configured; then
	[ "$mode" = load ] || fail "the append-only file is off, or would be after a restart"
	cause=$(enable_log "$@" 2>&1) || add_failures "- failed to turn on the append-only file: $cause"
fi
if [ "$(field maxmemory)" != 0 ] && [ "$(field maxmemory_policy)" != noeviction ]; then
	note "warning: the server deletes keys when its memory is full; set \`maxmemory-policy noeviction\`"
fi

