# shellcheck shell=sh disable=SC2154
# Decides which copy has the database's name. A transfer renames the live one to `old`, which shuts out every role, and
# fills `new`. Each action can be repeated, and none needs to read the old copy, which may be damaged.

# An interrupted DROP DATABASE leaves an invalid database, which can be renamed but not altered.
is_alterable="datconnlimit <> -2"
# Continues with the name of a database.
allow_connections_to="SELECT format('ALTER DATABASE %I ALLOW_CONNECTIONS true', datname) FROM pg_database
	WHERE NOT datallowconn AND $is_alterable AND datname ="

print_mark() {
	print_selection
	printf '%s\n' "$create_writer
		SELECT format('COMMENT ON ROLE %I IS %L', :'writer', concat_ws(' ', :'mark', 'write', :'db', '-', $number))
		\\gexec"
}
on_mark() { print_mark | batch_session; }
batch_mark() { each_database print_mark | batch_session; }

# As the load of a grant list would.
on_create() {
	template=template1
	[ -z "$(sql "$template_state_sql")" ] || [ "$(sql_in template1 "$template_objects_sql")" != 0 ] || template=template0
	sql "$create_writer
		CREATE DATABASE :\"db\" OWNER :\"writer\" TEMPLATE $template; REVOKE ALL ON DATABASE :\"db\" FROM PUBLIC"
}

# Without superuser rights, only a member can end the sessions of a role. The rename fails while one remains.
on_shut() {
	has_database "$db" || return 0
	for _ in 1 2 3 4 5 6; do
		end_prepared_transactions || return
		error=$(sql "SELECT format('ALTER DATABASE %I ALLOW_CONNECTIONS false', datname) FROM pg_database
			WHERE datname = :'db' AND $is_alterable \\gexec
			SELECT DISTINCT format('GRANT %I TO CURRENT_USER', usename) FROM pg_stat_activity, $roles
			WHERE rolname = usename AND datname = :'db' AND NOT pg_has_role(usename, 'USAGE')
				AND split_part(comment, ' ', 1) = :'mark' \\gexec
			$end_sessions_in :'db' \\gset
			BEGIN; ALTER DATABASE :\"db\" RENAME TO :\"old\"; $allow_connections_to :'old' \\gexec
			COMMIT" 2>&1) && return
	done
	fail "$error"
}

# A prepared transaction outlasts its session and blocks the rename. Its coordinator may have promised the commit.
end_prepared_transactions() {
	prepared="pg_prepared_xacts WHERE database = :'db'"
	names=$(sql "SELECT quote_literal(gid) FROM $prepared") || return
	[ "$names" ] || return 0
	cause="$db has prepared transactions ($(one_line "$names"))"
	[ "${is_forced-}" ] || fail "$cause; end them, or let \`grid restore --force\` roll them back"
	sql "$allow_connections_to :'db' \\gexec" || return
	sql_in "$db" "SELECT format('ROLLBACK PREPARED %L', gid) FROM $prepared \\gexec" || return
	note "warning: $cause, which were rolled back"
}

# The old copy returns before the new one is dropped, so that a failed drop keeps no writer out.
on_undo() {
	# On a full disk, the rename needs this space.
	empty_scratch
	sql "$allow_connections_to :'db' \\gexec" || return
	if has_database "$(copy_name old)"; then
		if has_database "$db"; then
			note "the earlier copy of $db stays in the database $(copy_name old)"
		else
			make_live old || return
		fi
	fi
	drop_scratch_or_note
}

# With connections allowed, a subscription's worker or a monitor could return between the two statements.
make_live() {
	sql "SELECT format('ALTER DATABASE %I ALLOW_CONNECTIONS false', datname) FROM pg_database
		WHERE datname = :'$1' AND $is_alterable \\gexec
		$end_sessions_in :'$1' \\gset
		BEGIN; ALTER DATABASE :\"$1\" RENAME TO :\"db\"; $allow_connections_to :'db' \\gexec
		COMMIT"
}

# DROP DATABASE refuses a database with a subscription, whose slot at the publisher still serves the original.
# It also needs room before it frees any.
empty_scratch() {
	has_database "$(copy_name "$scratch")" || return 0
	{
		sql "$end_sessions_in :'new'; $allow_connections_to :'new' \\gexec"
		sql_in_new "\\set ON_ERROR_STOP off
			SELECT format('ALTER EVENT TRIGGER %I DISABLE', evtname) FROM pg_event_trigger \\gexec
			$drop_largest
			SELECT format('ALTER SUBSCRIPTION %1\$I DISABLE; ALTER SUBSCRIPTION %1\$I SET (slot_name = NONE);
				DROP SUBSCRIPTION %1\$I', subname) FROM $subscriptions \\gexec"
	} >/dev/null 2>&1
}

drop_scratch() {
	empty_scratch
	if has_database "$(copy_name "$scratch")"; then
		sql "$require_room; DROP DATABASE :\"new\" WITH (FORCE)" || return
	fi
	sql "$drop_temporary_roles"
}
drop_scratch_or_note() {
	error=$(drop_scratch 2>&1) || note "failed to drop the unused copy $(copy_name "$scratch"): $(one_line "$error")"
}

on_finish() {
	if has_database "$(copy_name new)"; then make_live new || return; fi
	has_database "$db" || fail "the copy of $db has disappeared"
	on_mark || return
	has_database "$(copy_name old)" || return 0
	if [ "$(sql_in "$(copy_name old)" "$has_content" 2>/dev/null)" = 0 ]; then
		sql "$require_room; DROP DATABASE :\"old\" WITH (FORCE)" 2>/dev/null && return
	fi
	end_replication
	note "the replaced copy of $db is kept as the database $(copy_name old)"
}

on_retire() {
	end_replication
	note "the old copy of $db is kept as the database $(copy_name old)"
}

# The old copy's subscriptions would consume the changes that the new copy needs.
end_replication() {
	note_each "$(sql_in "$(copy_name old)" "
		SELECT format('the replication slot %s stays with the old copy of %s, and gets no more changes',
			slot_name, :'db') FROM pg_replication_slots WHERE database = :'old';
		SELECT format('ALTER SUBSCRIPTION %I DISABLE', subname) FROM $subscriptions AND subenabled \\gexec
	" 2>/dev/null)"
}
