# shellcheck shell=sh disable=SC2154,SC2034,SC2030,SC2031,SC2016
# Replaces the contents of $db with a rehearsed copy. The old tables are renamed into the database $kept, never read or
# dropped, so an undo does not depend on their state. Other objects cannot be renamed, so their definitions are stored.
#
# A row of type "swap" in _grid.marks has the phase. It is written before the phase starts, and removed before any
# writer returns:
#   (none)    $db is whole
#   old       each old table is in $db or $kept, and $db has nothing new
#   new       all old tables are in $kept, and everything in $db may be dropped

name_copies() {
	scratch=$stem.new-$tag kept=$stem.old-$tag
	definitions_name=definitions-$tag
	definitions="\`$kept\`.\`$definitions_name\`"
}
phase_row() { echo "_grid.marks WHERE type = 'swap' AND name = CONCAT($(key), '$tag')"; }
set_phase() { sql "REPLACE INTO _grid.marks (type, name, mark) VALUES ('swap', CONCAT($(key), '$tag'), '$1')"; }
end_phase() { sql "$marks DELETE FROM $(phase_row)"; }

# Stores the text $2 as the part $1 of the definitions.
store() {
	[ "$2" ] || return 0
	inserts=$(printf '%s\n' "$2" | transform '{ print start literal($0) ");" }' \
		-v start="INSERT INTO $definitions (part, line) VALUES ('$1', _binary") && sql "BEGIN; $inserts COMMIT;"
}
stored() { sql "SELECT line FROM $definitions WHERE part = '$1' ORDER BY n"; }

# Creates $kept, and sets $keys and $grants.
keep_definitions() {
	old_description=$(describe "$db") && keys=$(incoming_key_statements) && grants=$(routine_grant_statements) || return
	sql "CREATE DATABASE \`$kept\` COLLATE ${old_description#* };
CREATE TABLE $definitions (n INT AUTO_INCREMENT PRIMARY KEY, part CHAR(8), line LONGBLOB) ENGINE InnoDB" || return
	if ! old_objects=$(entries=$(query "$(object_queries)") && { [ -z "$entries" ] || write_dump "$entries"; }); then
		require_force "the old views, triggers, routines and events cannot be read" "drops them"
		old_objects=""
	fi
	store objects "$old_objects" && store keys "$keys" && store grants "$grants"
}

# The last triggers go first, so that an undo restores their order.
drop_triggers() {
	generate "SELECT CONCAT('DROP TRIGGER \`$1\`.', $(identifier TRIGGER_NAME), ';')
FROM $(objects_of TRIGGER "$1") ORDER BY ACTION_ORDER DESC"
}
drop_objects() {
	generate "SELECT CONCAT('DROP EVENT IF EXISTS \`$db\`.', $(identifier EVENT_NAME), ';')
FROM $(objects_of EVENT "$db");
SELECT CONCAT('DROP VIEW \`$db\`.', $(identifier TABLE_NAME), ';') FROM $(objects_of VIEW "$db");
SELECT CONCAT(IF(ROUTINE_TYPE LIKE 'PACKAGE%', 'SET sql_mode = ORACLE; ', ''), 'DROP ', ROUTINE_TYPE,
' IF EXISTS \`$db\`.', $(identifier ROUTINE_NAME), ';') FROM $(objects_of ROUTINE "$db");
/*!90200 SELECT CONCAT('DROP LIBRARY \`$db\`.', $(identifier LIBRARY_NAME), ';') FROM information_schema.LIBRARIES
WHERE LIBRARY_SCHEMA = '$db' */;"
}
drop_tables() {
	generate "SELECT CONCAT('DROP TABLE \`$db\`.', $(identifier TABLE_NAME), ';') FROM $(tables_of "$db")"
}
renaming() { echo "'\`$1\`.', $(identifier TABLE_NAME), ' TO \`$2\`.', $(identifier TABLE_NAME)"; }
move_tables() {
	generate "SELECT CONCAT('RENAME TABLE ', GROUP_CONCAT($(renaming "$1" "$2")), ';') FROM $(tables_of "$1")
AND TABLE_NAME <> '$definitions_name' HAVING COUNT(*)"
}

# Fails with the cause $1, unless the restore is forced. $2 says what the flag does.
require_force() {
	[ "$is_forced" ] || fail "$(printf '%s\n' "$1" | sed 3q)" "\`grid restore --force\` $2"
}
note_each() { printf '%s' "${2:+$2
}" | while IFS= read -r line; do note "$1 $line"; done; }

set_tables_aside() {
	cause=$(move_tables "$db" "$kept" 2>&1) && return
	cause="failed to keep the old tables of $db: $(printf '%s\n' "$cause" | labeled_errors)"
	! is_transient "$cause" || fail "$cause"
	require_force "$cause" "drops those that cannot be renamed"
	renames=$(sql "SELECT CONCAT('SELECT ', QUOTE(CONCAT('#table ', TABLE_NAME)), '; RENAME TABLE ',
$(renaming "$db" "$kept"), ';') FROM $(tables_of "$db")") && lost=$(attempt "$renames" "$db") || return
	! is_transient "$lost" || fail "$lost"
	note_each "not kept from $db:" "$lost"
	drop_tables
}
# Whether the errors $1 come from a full disk, a lock or a lost session, and not from an object.
is_transient() {
	printf '%s\n' "$1" | grep -Eq 'ERROR (3|1004|1021|1026|1114|1205|1213|1290|1317|1927|20[0-9][0-9]) |No space left'
}

# Creates $objects in $db, and prints the errors. They belong to the consumer, since their definers may not exist here.
# With $1 = old they keep their definers, if the admin may name one.
install_objects() (
	[ "$objects" ] || exit 0
	consumer="\`$account\`@\`%\`"
	if ! can_define; then
		create_consumer && log_in_as "$account" && create_objects "$db" "$consumer" ENABLE
	elif [ "$1" = old ]; then
		create_objects "$db" "" "DISABLE ON SLAVE"
	else
		surroundings=$(sql "SELECT 'database', SCHEMA_NAME FROM information_schema.SCHEMATA
WHERE SCHEMA_NAME NOT IN ('$db', 'information_schema');
SELECT 'account', CONCAT(User, '@', Host) FROM mysql.user WHERE '$is_same'") || exit
		create_consumer && create_objects "$db" "$consumer" "DISABLE ON SLAVE" "$surroundings"
	fi
)
# Adds $keys and $grants, and prints the errors. A grant ends with its routine.
attach() {
	attempt "$keys" "$db" && ungranted=$(attempt "$grants" "$db") || return
	printf '%s' "${ungranted:+$ungranted
}" | sed '/ERROR 1305 /d'
}

swap() {
	drop_triggers "$scratch" && on_create && keep_definitions || return
	(
		# An undo drops $scratch first, which stops a script that has outlived its controller.
		preamble="$preamble USE \`$scratch\`;"
		set_phase old && { [ -z "$keys" ] || drop_incoming_keys; } && drop_triggers "$db" && set_tables_aside || exit
		set_phase new && drop_objects && sql "ALTER DATABASE \`$db\` COLLATE $collation" || exit
		move_tables "$scratch" "$db" && rebind_sequences "$scratch" "$db"
	) || return
	failures=$(install_objects "$copy" && attach && check_views && { [ -z "$keys" ] || check_parents; }) || return
	accept_failures
	note_each "not restored in $db:" "$failures"
	[ -z "$keys" ] || note_orphans
}
accept_failures() {
	[ "$failures" ] || return 0
	! is_transient "$failures" || fail "$failures"
	require_force "$failures" "restores the rest"
}

load_copy() {
	remove_scratch 'new|try' || return
	if ! fill_scratch; then
		remove_scratch new || return
		! lacks_room || require_force "there is no room for a second copy of $db" "dumps and drops the old tables first"
		return 1
	fi
	failures=$(rehearse_objects) && accept_failures && swap
}
# The old copy is a dump that server.sh has set aside. It replaces the remains of a load, which are not kept.
load_old_copy() {
	is_forced=1
	roll_back && on_discard && load_copy && end_phase && sql "DROP DATABASE \`$kept\`" || return
	[ -z "$failures" ] || echo incomplete
}
on_load() {
	name_copies
	relax_session
	if [ "$copy" = old ]; then load_old_copy; else load_copy; fi
}

on_room() {
	relax_session
	if lacks_room; then echo short; fi
}
on_discard() { drop_tables; }

# An object that was already broken cannot be created again, and must not keep the writers out.
restore_definitions() {
	collation=$(describe "$kept") && objects=$(stored objects) || return
	keys=$(stored keys) && grants=$(stored grants) || return
	collation=${collation#* }
	sql "ALTER DATABASE \`$db\` COLLATE $collation" && { [ -z "$keys" ] || drop_incoming_keys; } || return
	failures=$(install_objects old && attach) || return
	failures=$(without_duplicates "$failures")
	! is_transient "$failures" || fail "$failures"
	note_each "not recreated in $db, but defined in $definitions:" "$failures"
}
roll_back() {
	name_copies
	remove_scratch new && phase=$(sql "$marks SELECT mark FROM $(phase_row)") || return
	failures=""
	if [ "$phase" ]; then
		relax_session
		# Without the old copy, the new one is all that is left.
		sql "DO (SELECT COUNT(*) FROM $definitions)" || return
		[ "$phase" = old ] || { drop_objects && drop_tables && set_phase old; } || return
		move_tables "$kept" "$db" && restore_definitions && end_phase || return
	fi
	[ "$failures" ] || generate "SELECT 'DROP DATABASE IF EXISTS \`$kept\`' FROM $(tables_of "$kept")
AND TABLE_NAME <> '$definitions_name' HAVING COUNT(*) = 0"
}

commit_swap() {
	name_copies
	end_phase && remove_scratch new && count=$(sql "SELECT COUNT(*) FROM $(tables_of "$kept")") || return
	[ "$count" != 1 ] || count=$(sql "SELECT COUNT(*) FROM $definitions WHERE part = 'objects'") || return
	[ "$count" != 0 ] || { sql "DROP DATABASE IF EXISTS \`$kept\`"; return; }
	relax_session
	# A damaged old table must not keep the writers out.
	{ drop_outgoing_keys "$kept" && rebind_sequences "$db" "$kept"; } ||
		note "the tables in $kept may still refer to other databases"
	note "the replaced copy of $db is kept as the database $kept"
}

on_replaced() {
	relax_session
	copies=$(side_copies 'old|copy') || return
	for kept in $copies; do
		case $kept in "$stem".old-*) origin=replaced ;; *) origin=beside ;; esac
		sql "SELECT CONCAT('$origin ', $(size_of "$kept"), ' database $kept')" || return
	done
}
