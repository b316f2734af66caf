# shellcheck shell=sh disable=SC2030,SC2031,SC2154
# The end of the data script for MySQL and MariaDB, after the files in data/. Writers return only to a whole copy.
# In _grid.marks, a row of type "copy" has the number of a copy.

marked_name() { echo "IF(@@lower_case_table_names, LOWER('$db'), '$db')"; }
database_exists() { echo "EXISTS (SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = '$db')"; }

# Building a query starts several subshells, so one query serves as the template for all databases.
batch_inspect() {
	template=$(db='<db>' && print_inspection)
	queries=$(each_database print_name | template=$template awk '
		{ query = ENVIRON["template"]; gsub(/<db>/, $0, query); print query }') && sql "$queries"
}
print_name() { echo "$db"; }
# A database that no mesh created counts as that of another mesh which writes to it.
print_inspection() {
	number=NULL owner=NULL
	if [ "$has_marks" != 0 ]; then
		number="(SELECT mark FROM _grid.marks WHERE type = 'copy' AND name = $(key))"
		owner="(SELECT mark FROM _grid.marks WHERE type = 'database' AND name = $(marked_name)),
(SELECT MIN(mark) FROM _grid.marks, mysql.db JOIN ($open) o USING (User, Host)
WHERE type = 'account' AND name = CAST(User AS BINARY) AND mark <> '$mark' AND '$db' LIKE Db AND Insert_priv = 'Y')"
	fi
	printf '%s;\n' "SELECT CONCAT_WS(' ', 'found $db', COALESCE($number, '-'),
IF($(database_exists), COALESCE($owner, 'none'), '-'),
EXISTS (SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = '$db')
OR EXISTS (SELECT 1 FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = '$db'))"
}
# A database counts as marked if a mesh has created it, or has given an account access to it.
batch_unmarked() {
	is_marked=FALSE
	[ "$has_marks" = 0 ] || is_marked="EXISTS (SELECT 1 FROM _grid.marks WHERE type = 'database'
AND name = CAST(IF(@@lower_case_table_names, LOWER(found.base), found.base) AS BINARY))
OR EXISTS (SELECT 1 FROM _grid.marks, mysql.db WHERE type = 'account' AND name = CAST(User AS BINARY)
AND CAST(found.base AS BINARY) LIKE CAST(Db AS BINARY))"
	query "SELECT CONCAT('unmarked ', base) FROM (SELECT DISTINCT TABLE_SCHEMA AS base FROM information_schema.TABLES
WHERE TABLE_TYPE <> 'VIEW' AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema', '_grid')
AND TABLE_SCHEMA NOT REGEXP $side_copy) found WHERE NOT ($is_marked) ORDER BY base"
}
on_mark() { sql "$marks REPLACE INTO _grid.marks (type, name, mark) VALUES ('copy', $(key), '$number');"; }
# As the load of a grant list would.
on_create() {
	sql "$marks INSERT IGNORE INTO _grid.marks (type, name, mark) SELECT 'database', $(marked_name), '$mark'
FROM DUAL WHERE NOT $(database_exists); CREATE DATABASE IF NOT EXISTS \`$db\` CHARACTER SET utf8mb4;"
}
on_roll_back() { roll_back; }
on_undo() { revive "mark = '$tag'"; }
on_finish() { commit_swap && on_mark && revive TRUE; }

# The last swap is undone first, because it has stored the foreign keys as the earlier ones left them.
roll_back_all() (
	reversed=""
	for entry in $databases; do reversed="$entry $reversed"; done
	action=roll_back databases=$reversed
	run_action
)
[ "$action" != undo ] || roll_back_all || exit
run_action
