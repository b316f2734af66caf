# shellcheck shell=sh disable=SC2154,SC2034
# Dumps and summaries, which change nothing. A dump restores exactly, or reports a problem that names the object.
# mysqldump is not used: it rounds FLOAT and JSON values, and writes rows and triggers that the server refuses.

describe() {
	sql "SELECT CONCAT(DEFAULT_CHARACTER_SET_NAME, ' ', DEFAULT_COLLATION_NAME) FROM information_schema.SCHEMATA
WHERE SCHEMA_NAME = '$1'"
}
on_describe() { describe "$db"; }

fingerprint_query() {
	echo "SELECT IFNULL(SUM(CRC32(CONCAT_WS(' ', HEX(TABLE_NAME), HEX(COLUMN_NAME), HEX(COLUMN_TYPE)))), 0)
FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = '$db' AND TABLE_NAME NOT IN
(SELECT TABLE_NAME FROM $(objects_of VIEW "$db"))"
}
# The last two fields of a column say whether its default, and how many of its labels, may be printed inexactly.
table_queries() {
	echo "SELECT 'fingerprint', ($(fingerprint_query));
SELECT 'table', TABLE_NAME, TABLE_TYPE, ENGINE FROM $(tables_of "$db") ORDER BY 2;
SELECT 'column', TABLE_NAME, COLUMN_NAME, DATA_TYPE, CHARACTER_SET_NAME, EXTRA,
IF(GENERATION_EXPRESSION IN ('ROW START', 'ROW END'), GENERATION_EXPRESSION, ''),
EXTRA NOT LIKE '%GENERATED%' AND IF(DATA_TYPE = 'float', CONVERT(COLUMN_DEFAULT USING ascii) REGEXP '^[-+.e0-9]+\$',
DATA_TYPE LIKE '%char' AND COLUMN_DEFAULT LIKE IF($is_mariadb, '''%?%''', '%?%')),
IF(COLUMN_TYPE LIKE '%?%', 1 + LENGTH(COLUMN_TYPE) - LENGTH(REPLACE(COLUMN_TYPE, ',', '')), 0)
FROM information_schema.COLUMNS WHERE $(is_named TABLE_SCHEMA "$db") ORDER BY ORDINAL_POSITION;"
}
object_queries() {
	echo "/*!90200 SELECT 'object', 'LIBRARY', LIBRARY_NAME FROM information_schema.LIBRARIES
WHERE LIBRARY_SCHEMA = '$db' */;
SELECT 'object', ROUTINE_TYPE, ROUTINE_NAME, '', CHARACTER_SET_CLIENT, ROUTINE_COMMENT
FROM $(objects_of ROUTINE "$db") ORDER BY 2, 3;
SELECT 'object', 'VIEW', TABLE_NAME FROM $(objects_of VIEW "$db") ORDER BY 3;
SELECT 'object', 'TRIGGER', TRIGGER_NAME, EVENT_OBJECT_TABLE, CHARACTER_SET_CLIENT
FROM $(objects_of TRIGGER "$db") ORDER BY ACTION_ORDER;
SELECT 'object', 'EVENT', EVENT_NAME, '', CHARACTER_SET_CLIENT, EVENT_COMMENT
FROM $(objects_of EVENT "$db") ORDER BY 3;"
}
catalog() { query "$(table_queries) $(object_queries)"; }

# Dumps the contents of the catalog $1. The other arguments are options for awk.
write_dump() (
	entries=$1 fingerprint=$(fingerprint_query)
	shift
	export fingerprint
	collation=$(describe "$db") || exit
	collation=${collation#* }
	queries=$(printf '%s\n' "$entries" | transform "$catalog_awk$queries_awk" "$@") || exit
	query "$queries" --quick --show-warnings --database="$db" | transform "$objects_awk$dump_awk" "$@"
)

# Prints an error for each view of $db that cannot be read.
check_views() {
	checks=$(sql "SELECT CONCAT('SELECT ', QUOTE(CONCAT('#view ', TABLE_NAME)), '; SELECT * FROM ',
$(identifier TABLE_NAME), ' LIMIT 0;') FROM $(objects_of VIEW "$db")") && attempt "$checks" "$db"
}
is_super="EXISTS (SELECT 1 FROM mysql.user WHERE Super_priv = 'Y'
AND CAST(CONCAT(User, '@', Host) AS BINARY) = CAST(CURRENT_USER() AS BINARY))"
# Prints the objects that a restore on this server would fail on. A restore replaces a missing definer.
check_objects() {
	broken=$(check_views) || return
	printf '%s' "$broken" | grep -Ev 'ERROR (1449|1045) '
	is_refused="@@log_bin AND NOT @@log_bin_trust_function_creators AND NOT $is_super"
	cause="' cannot be created by this admin while log_bin_trust_function_creators is off'"
	sql "SELECT CONCAT('trigger ', TRIGGER_NAME, $cause) FROM $(objects_of TRIGGER "$db") AND $is_refused;
SELECT CONCAT('function ', ROUTINE_NAME, $cause) FROM $(objects_of ROUTINE "$db")
AND ROUTINE_TYPE = 'FUNCTION' AND $is_refused;"
}

# The arguments are options for awk.
dump_with() {
	# The lock shows `on_dumps` that the session is a dump, even between its statements.
	relax_session '@held=GET_LOCK(CONCAT("grid dump ",CONNECTION_ID()),0)'
	problems=$(check_objects) || return
	[ -z "$problems" ] || printf '%s\n' "$problems" | while IFS= read -r line; do problem "$db: $line"; done
	limits=$(sql "SELECT CONCAT(IF($is_super, 1073741824, @@max_allowed_packet), ' ',
0 /*M!101100 OR @@secure_timestamp = 'NO' OR (@@secure_timestamp <> 'YES' AND $is_super) */)") || return
	entries=$(catalog) || return
	write_dump "$entries" -v max_value_bytes="${limits% *}" -v can_insert_history="${limits#* }" "$@"
}
on_dump() { dump_with; }
on_dump_schema() { dump_with -v omits_rows=1; }

on_summarize() {
	relax_session
	entries=$(catalog) && queries=$(printf '%s\n' "$entries" | transform "$catalog_awk$summary_awk") || return
	summary=$(query "$queries" --database="$db") && printf '%s\n' "$summary" | tr '\t' '\n'
}

# mysqldump, mariadb-dump and mydumper are known by their queries, and between queries by the performance schema.
on_dumps() {
	dumpers=$(sql "SELECT GROUP_CONCAT(PROCESSLIST_ID) FROM performance_schema.session_connect_attrs
WHERE ATTR_NAME = 'program_name' AND ATTR_VALUE LIKE '%dump%'" 2>/dev/null) || dumpers=NULL
	sql "SELECT CONCAT('dumps $db ', COUNT(*)) FROM information_schema.PROCESSLIST
WHERE (DB = '$db' OR LOCATE('FROM \`$db\`.', INFO)) AND ID <> CONNECTION_ID() AND (ID IN ($dumpers)
OR INFO LIKE 'SELECT /*!40001 SQL_NO_CACHE */%' OR IS_USED_LOCK(CONCAT('grid dump ', ID)))"
}
