# shellcheck shell=sh disable=SC2154,SC2034
# Sessions on a MySQL or MariaDB server. Their results do not depend on the server's defaults or the client's locale.
preamble="SET NAMES utf8mb4, autocommit = 1, lock_wait_timeout = 300, sql_mode = '', time_zone = '+00:00',
sql_safe_updates = 0, sql_big_selects = 1, sql_select_limit = 18446744073709551615, sql_quote_show_create = 1,
foreign_key_checks = 0, group_concat_max_len = 1073741824, net_read_timeout = 86400, net_write_timeout = 86400,
wait_timeout = 86400;"
relaxed=""

connect() {
	eval "$client" --batch --skip-column-names --binary-mode --comments --default-character-set=utf8mb4 \
		--max-allowed-packet=1G --connect-timeout=10 '"$@"'
}
# Runs the statements $1. Further arguments are for the client.
query() { printf '%s\n' "$preamble$relaxed" "$1" | { shift && connect "$@"; }; }
sql() { query "$@" --raw; }
# Runs the statements that the query $1 returns.
generate() { statements=$(sql "$1") && { [ -z "$statements" ] || sql "$statements"; }; }

# Reads a client's output, and prints each error after the latest label, which is a result that starts with "#".
# Fails unless the label "end" was reached. MariaDB repeats a failed statement, with its data, between lines of dashes.
labeled_errors() {
	LC_ALL=C awk '/^--------------$/ { is_echo = !is_echo; next }
		is_echo { next }
		/^#/ { subject = substr($0, 2) ": "; next }
		/^ERROR/ { sub(/ at line [0-9]+/, ""); print subject substr($0, 1, 500); errors++ }
		NF { last = $0 }
		END {
			if (subject == "end: ") exit
			if (!errors && subject == "") print last
			exit 1
		}'
}
# Runs all the statements $1 in the database $2, and prints their errors. Fails if the session ends early.
attempt() {
	[ "$1" ] || return 0
	errors=$(query "$1
SELECT '#end';" --force --unbuffered --database="$2" 2>&1 | labeled_errors) ||
		fail "the session in $2 ended early: $errors"
	printf '%s' "${errors:+$errors
}"
}

# Runs the awk program $1. Further arguments are its options.
transform() (
	source=$text_awk$1
	shift
	LC_ALL=C exec awk -v db="$db" -v default_collation="${collation-}" "$@" "$source"
)

# Lifts the limits and checks that existing tables may predate, as far as this server and login allow.
# The arguments are further settings.
relax_session() {
	probes="SET @accepted = '';" relaxed=""
	for setting in max_statement_time=0 max_execution_time=0 idle_transaction_timeout=0 innodb_strict_mode=0 \
		restrict_fk_on_non_standard_key=0 sql_require_primary_key=0 sql_generate_invisible_primary_key=0 \
		show_gipk_in_create_table_and_information_schema=1 explicit_defaults_for_timestamp=1 \
		check_constraint_checks=0 system_versioning_alter_history=KEEP information_schema_stats_expiry=0 "$@"; do
		probes="$probes SET $setting, @accepted = CONCAT(@accepted, 'SET $setting;');
"
	done
	relaxed=$(sql "$probes SELECT '#', @accepted;" --force 2>/dev/null | sed -n 's/^#.//p')
}

# Sets the global variable $1 to $2, if the admin may. Its value is stored first, so that it outlasts a killed script.
override_global() {
	sql "SET GLOBAL $1 = @@global.$1; SET sql_log_bin = 0; $marks
INSERT IGNORE INTO _grid.marks (type, name, mark) VALUES ('global', '$1', @@global.$1 + 0); SET GLOBAL $1 = $2;" \
		>/dev/null 2>&1
}
reset_globals() {
	generate "$marks SELECT CONCAT('SET GLOBAL ', name, ' = ', mark, '; SET sql_log_bin = 0; ',
'DELETE FROM _grid.marks WHERE type = ', QUOTE(type), ' AND name = ', QUOTE(name), ';')
FROM _grid.marks WHERE type = 'global'"
}

# The SQL expression that quotes the identifier in column $1.
identifier() { echo "CONCAT('\`', REPLACE($1, '\`', '\`\`'), '\`')"; }
# The condition that column $1 names the database $2. The catalog ignores case even if the server does not.
is_named() { echo "($1 = '$2' AND (@@lower_case_table_names OR CAST($1 AS BINARY) = '$2'))"; }
tables_of() { echo "information_schema.TABLES WHERE $(is_named TABLE_SCHEMA "$1") AND TABLE_TYPE <> 'VIEW'"; }
# The rows of kind $1 (VIEW, TRIGGER, ROUTINE or EVENT) in the database $2.
objects_of() {
	case $1 in VIEW) column=TABLE_SCHEMA ;; *) column=$1_SCHEMA ;; esac
	echo "information_schema.$1S WHERE $(is_named "$column" "$2")"
}
# Matches the names of scratch databases, replaced copies and those of `--beside`.
side_copy="'[.]((new|old|try)-|copy-[0-9]{8}-[0-9]{6}-)[0-9-]+\$'"

key() { echo "LEFT(SHA2('$mark $db', 256), 32)"; }
marks="CREATE DATABASE IF NOT EXISTS _grid; CREATE TABLE IF NOT EXISTS _grid.marks (type VARBINARY(8),
name VARBINARY(64), mark VARBINARY(160) NOT NULL, evict BOOL NOT NULL DEFAULT 0, PRIMARY KEY (type, name));"

settings=$(sql "SELECT VERSION() LIKE '%MariaDB%', CONCAT(@@read_only) NOT IN ('0', 'OFF'), COUNT(*), @@socket
FROM information_schema.TABLES WHERE TABLE_SCHEMA = '_grid' AND TABLE_NAME = 'marks'") && [ "$settings" ] || exit 1
read -r is_mariadb is_read_only has_marks socket <<END
$settings
END
[ "$has_marks" = 0 ] || marks=""
# The server lets root write despite read_only, which would make a replica diverge.
case $action in
inspect | describe | dump | dump_schema | dumps | replaced | unmarked) ;;
*) [ "$is_read_only" = 0 ] || fail "the server is running with the --read-only option" ;;
esac
