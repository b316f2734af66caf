# shellcheck shell=sh disable=SC2154
# Pauses and resumes events, and changes nothing else about them.
#
# ALTER EVENT also stores the session's mode and character set, and the database's collation. So each of those first
# gets the event's value. Meanwhile, a row of type "collate" in _grid.marks has the database's own collation.

collation_row() { echo "_grid.marks WHERE type = 'collate' AND name = $(key)"; }
this_database() { echo "information_schema.SCHEMATA WHERE $(is_named SCHEMA_NAME "$db")"; }

# Prints a query for each event in $1. Its result gives the event the status $2, and is in the event's character set.
event_queries() {
	alteration="CONCAT('ALTER DEFINER = ', QUOTE(SUBSTRING_INDEX(DEFINER, '@', 1)), '@',
QUOTE(SUBSTRING_INDEX(DEFINER, '@', -1)), ' EVENT \`$db\`.', CAST($(identifier EVENT_NAME) AS BINARY), ' $2;')"
	sql "SELECT CONCAT('SELECT \"SET sql_mode = ', QUOTE(SQL_MODE), ', character_set_client = ',
QUOTE(CHARACTER_SET_CLIENT), ', collation_connection = ', QUOTE(COLLATION_CONNECTION), ';\",'),
CONCAT('CAST(CONVERT(_utf8mb4 0x', HEX($alteration), ' USING ', CAST(CHARACTER_SET_CLIENT AS BINARY), ') AS BINARY);')
FROM $1"
}
# Gives the database the collation $1, if it has another. That waits for its transactions.
set_collation() {
	generate "SELECT 'ALTER DATABASE \`$db\` COLLATE $1' FROM $(this_database) AND DEFAULT_COLLATION_NAME <> '$1'"
}

# Gives the events whose status matches $1 the status $2. Without the right to keep their definer, they go on running.
set_events() {
	events="$(objects_of EVENT "$db") AND STATUS LIKE '$1'"
	# An interrupted run leaves its row, and possibly no event to change.
	collations=$(sql "SELECT DISTINCT DATABASE_COLLATION FROM $events; SELECT mark FROM $(collation_row)") || return
	[ "$collations" ] && can_define || return 0
	own_collation=$(sql "INSERT IGNORE INTO _grid.marks (type, name, mark)
SELECT 'collate', $(key), DEFAULT_COLLATION_NAME FROM $(this_database); SELECT mark FROM $(collation_row)") || return
	for event_collation in $collations; do
		changes=$(event_queries "$events AND DATABASE_COLLATION = '$event_collation'" "$2") || return
		set_collation "$event_collation" && generate "$changes" || return
	done
	set_collation "$own_collation" && sql "DELETE FROM $(collation_row)"
}
