# shellcheck shell=sh disable=SC2154
# References that cross a database's border. After a swap, they name the live tables and never a replaced copy.

child="$(identifier CONSTRAINT_SCHEMA), '.', $(identifier TABLE_NAME)"
# The foreign keys between two databases whose column $1 names the database $2.
crossing_keys() {
	echo "information_schema.REFERENTIAL_CONSTRAINTS WHERE $(is_named "$1" "$2")
AND CAST(CONSTRAINT_SCHEMA AS BINARY) <> CAST(UNIQUE_CONSTRAINT_SCHEMA AS BINARY)"
}
drop_keys() {
	generate "SELECT CONCAT('ALTER TABLE ', $child, ' DROP FOREIGN KEY ', $(identifier CONSTRAINT_NAME), ';')
FROM $(crossing_keys "$@")"
}
# A foreign key would follow its parent through a rename.
drop_incoming_keys() { drop_keys UNIQUE_CONSTRAINT_SCHEMA "$db"; }
# The rows of a replaced copy must not keep another database from deleting its own.
drop_outgoing_keys() { drop_keys CONSTRAINT_SCHEMA "$1"; }

# The table of other databases' foreign keys to $db, with quoted names.
incoming_keys() {
	names="CAST(CONCAT($child) AS BINARY) AS child, CAST($(identifier CONSTRAINT_NAME) AS BINARY) AS name"
	echo "(SELECT DISTINCT $names, CONCAT('\`$db\`.', $(identifier REFERENCED_TABLE_NAME)) AS parent, DELETE_RULE,
UPDATE_RULE, CONSTRAINT_SCHEMA NOT REGEXP $side_copy AS is_live FROM $(crossing_keys UNIQUE_CONSTRAINT_SCHEMA "$db")) r
JOIN (SELECT $names, GROUP_CONCAT($(identifier COLUMN_NAME) ORDER BY ORDINAL_POSITION) AS child_columns,
GROUP_CONCAT($(identifier REFERENCED_COLUMN_NAME) ORDER BY ORDINAL_POSITION) AS parent_columns
FROM information_schema.KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_SCHEMA = '$db' GROUP BY 1, 2) c USING (child, name)"
}
key_label="'SELECT ', QUOTE(CONCAT('#foreign key ', name, ' of ', child)), '; '"
# Prints the statements that add the incoming foreign keys.
incoming_key_statements() {
	count=$(sql "SELECT COUNT(*) FROM $(crossing_keys UNIQUE_CONSTRAINT_SCHEMA "$db")") || return
	[ "$count" = 0 ] || sql "SELECT CONCAT($key_label, 'ALTER TABLE ', child, ' ADD CONSTRAINT ', name,
' FOREIGN KEY (', child_columns, ') REFERENCES ', parent, ' (', parent_columns, ')',
REPLACE(CONCAT(' ON DELETE ', DELETE_RULE), IF($is_mariadb, ' ON DELETE RESTRICT', ''), ''),
REPLACE(CONCAT(' ON UPDATE ', UPDATE_RULE), IF($is_mariadb, ' ON UPDATE RESTRICT', ''), ''), ';')
FROM $(incoming_keys)"
}
# Prints an error for each incoming foreign key whose parent table is gone.
check_parents() {
	checks=$(sql "SELECT CONCAT($key_label, 'SELECT 1 FROM ', parent, ' LIMIT 0;') FROM $(incoming_keys)
WHERE is_live") && attempt "$checks" "$db"
}
note_orphans() {
	generate "SELECT CONCAT('SELECT CONCAT(COUNT(*), ',
QUOTE(CONCAT(' rows of ', child, ' have no parent in ', parent)),
') FROM ', child, ' WHERE CONCAT(', child_columns, ') IS NOT NULL AND ((', child_columns, ') IN (SELECT ',
parent_columns, ' FROM ', parent, ')) IS NOT TRUE HAVING COUNT(*);') FROM $(incoming_keys) WHERE is_live" |
		while IFS= read -r line; do note "$line"; done
}

# Prints the statements that grant privileges on routines, which dropping a routine revokes.
routine_grant_statements() {
	sql "SELECT CONCAT('SELECT ', QUOTE(CONCAT('#grant on ', Routine_name)), '; GRANT ',
REPLACE(Proc_priv, 'Grant', 'Grant Option'), ' ON ', Routine_type, ' ', $(identifier Routine_name), ' TO ',
CAST(QUOTE(User) AS BINARY), IF(Host = '', '', CONCAT('@', QUOTE(Host))), ';') FROM mysql.procs_priv
WHERE Db = '$db' AND Proc_priv <> ''"
}

# MariaDB stores a sequence's database in a default. The tables in $2 have come from $1, with their sequences.
rebind_sequences() {
	[ "$is_mariadb" = 0 ] || generate "SELECT CONCAT('ALTER TABLE \`$2\`.', $(identifier TABLE_NAME),
GROUP_CONCAT(' ALTER ', $(identifier COLUMN_NAME), ' SET DEFAULT (',
REPLACE(COLUMN_DEFAULT, 'val(\`$1\`.', 'val(\`$2\`.'), ')'), ';') FROM information_schema.COLUMNS
WHERE TABLE_SCHEMA = '$2' AND LOCATE('val(\`$1\`.', COLUMN_DEFAULT) AND COLUMN_DEFAULT NOT LIKE '''%'
GROUP BY CAST(TABLE_NAME AS BINARY)"
}
