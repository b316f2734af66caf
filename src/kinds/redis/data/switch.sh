# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# Replaces the keys of the live server. Its append-only file overrides dump.rdb, so the new copy is such a log.
#
# The switch only renames, and can be repeated from any point. $record describes the server while that is stopped.
record=$root/setup/.$service.transfer
shut_accounts=$record.shut-$port
new_marker=new$(echo "$tag" | tr -d -)

read_record() { [ -f "$record" ] && read -r unit uid gid log_directory directory <"$record" && cd /; }
require_replaceable() {
	connect && require_single_server && find_owner && locate_server
	[ "$owner" = "$mark" ] || fail "$owner uses the server too"
	[ "$(field aof_enabled)" = 1 ] || fail "the server's append-only file is off; a push to its machine turns it on"
}
# Tries an empty dump of the described format, before any writer is shut out.
on_preflight() {
	read_description && require_replaceable && require_room
	[ "$(field maxmemory)" = 0 ] || [ "$(field maxmemory)" -gt "$bytes" ] ||
		fail "the keys need $bytes bytes, but the server's maxmemory is $(field maxmemory)"
	# An earlier release may have described an older format as Valkey's. The load tests the dump itself.
	[ -z "$is_forced" ] || header=REDIS0009
	open_scratch grid-preflight
	printf '%s\377\0\0\0\0\0\0\0\0' "$header" | save_input dump.rdb || exit
	start_scratch || fail "the server cannot read dumps of the format $header: $cause"
	[ "$last_database" -lt "$database_count" ] ||
		fail "database $last_database has keys, but the server has only $database_count databases"
}

# Prints a value that changes with each write and each restart.
print_write_count() {
	names=$(ask ACL CAT write) && calls=$(ask INFO commandstats) || exit
	printf '%s\n' "$names" "$calls" | awk -F '[:=,]' -v run="$(field run_id)" '
		NF == 1 { writes["cmdstat_" $1] }
		$1 in writes { sum += $3 }
		END { printf "%s %.0f\n", run, sum }'
}
# Turns the accounts in $shut_accounts "on" or "off", also for the next start.
switch_accounts() {
	while read -r user; do
		printf '%s\n' "$users" | cut -d' ' -f2 | grep -Fqx "$user" || continue
		ask ACL SETUSER "$user" "$1" >/dev/null
		[ "$1" = on ] || ask CLIENT KILL USER "$user" >/dev/null
	done <"$shut_accounts"
	redis ACL SAVE >/dev/null 2>&1 || ask CONFIG REWRITE >/dev/null
}
# Follows the load of an empty grant list, which does not reach the server on a former `port`. The current list may
# lack that server's accounts, so they stay for an undo.
on_shut() {
	connect && find_owner && mkdir -p "${record%/*}" || exit
	open=$(printf '%s\n' "$users" | grep -F "(~$mark " | awk '$3 == "on" { print $2 }')
	if [ "$open" ]; then
		printf '%s\n' "$open" >>"$shut_accounts" && sync -f "$shut_accounts" || exit
		switch_accounts off
	fi
	print_write_count >"$record.writes"
}

# The other keys may expire between two summaries.
print_summary() {
	echo keys
	list_databases | awk '$2 > $3 { printf "database %d has %.0f keys without an expiry\n", $1, $2 - $3 }'
}
on_summarize() {
	[ "$copy" != new ] || { read_record && as_server cat "$directory/grid-new/summary"; return; }
	connect
	[ "$(print_write_count)" = "$(cat "$record.writes")" ] ||
		fail "the server restarted during the copy, or a client wrote without an account from grid"
	print_summary
}

write_log() {
	write_marker "$new_marker" && ask CONFIG SET appendonly yes >/dev/null
	while connect && [ "$(field aof_rewrite_in_progress)" = 1 ]; do sleep 0.05; done
	[ "$(field aof_last_bgrewrite_status) $(field aof_rewrite_scheduled)" = "ok 0" ] ||
		fail "a scratch server failed to write its append-only file: $(as_server tail -n 2 "$scratch/messages")"
	print_summary | save_input summary
}
on_load() {
	read_description && require_replaceable
	log_directory=$(setting appenddirname) || exit
	echo "$unit $uid $gid $log_directory $directory" >"$record" && sync -f "$record" || exit
	load_input grid-new
	as_server rm "$scratch/dump.rdb" && in_scratch write_log && sync -f "$scratch" || exit
	[ "$(count_keys)" != 0 ] || as_server touch "$scratch/replaces-nothing"
	scratch=""
}

replace_log() {
	systemctl stop "$unit" || exit
	if [ -e "$directory/$log_directory" ]; then
		# A boot between the two renames creates another log.
		as_server mkdir -p "$kept" && as_server mv --backup=numbered "$directory/$log_directory" "$kept/" || exit
	fi
	as_server mv -T "$directory/grid-new/log" "$directory/$log_directory" && sync -f "$directory" || exit
}
# Only a unit of the type `notify` waits for its server.
await_listener() {
	for _ in $(seq 150); do
		case $(redis PING 2>&1) in *"Could not connect"*) sleep 0.2 ;; *) return 0 ;; esac
	done
}
on_finish() {
	if read_record; then
		kept=$directory/grid-replaced-$tag
		[ ! -d "$directory/grid-new/log" ] || replace_log
		systemctl reset-failed "$unit" 2>/dev/null
		systemctl start "$unit" || exit
		await_listener
	fi
	connect && read_marker
	[ "$marker" = "$new_marker" ] || [ "$marker" = "$number" ] || fail "the server has not loaded the new copy"
	write_marker "$number"
	rm -f "$shut_accounts"
	[ -f "$record" ] || return 0
	[ ! -f "$directory/grid-new/replaces-nothing" ] || as_server rm -rf "$kept"
	[ ! -d "$kept" ] || note "the replaced keys are kept in $kept"
	clean_up
}
clean_up() {
	! read_record || as_server rm -rf "$directory/grid-new" || return
	rm -f "$record" "$record.writes"
}
on_undo() {
	[ ! -f "$shut_accounts" ] || { connect && find_owner && switch_accounts on && rm "$shut_accounts"; } || exit
	clean_up
}
# $record belongs to the target, which may be on this machine too.
on_retire() { rm -f "$record.writes" "$shut_accounts" && note "the old keys stay in this server"; }

on_replaced() {
	connect && directory=$(setting dir) || exit
	for kept in "$directory"/grid-replaced-*; do
		[ ! -d "$kept" ] || echo "replaced $(($(du -sk "$kept" | cut -f1) * 1024)) $kept"
	done
}
