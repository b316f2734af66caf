# Turns the results of queries.awk into a dump: plain SQL with all tables and rows first, then the objects.
# No statement for rows exceeds about 2 MiB. Only a complete dump gets its last line.

BEGIN {
	STATEMENT_BYTES = 1000000
	print "-- Written by grid    Database: " db
	print "SET NAMES utf8mb4, time_zone = " literal("+00:00") ", foreign_key_checks = 0,"
	print "sql_mode = " literal("NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION") ";"
	print "/*M!101100 SET system_versioning_insert_history = 1, system_versioning_alter_history = KEEP */;"
}

function problem(text) { if (!is_reported[text]++) warn("grid-problem: " db ": " text) }

function end_insert() {
	if (pending) print ";"
	pending = 0
}

function write_row() {
	printf "%s\n%s", pending ? "," : insert, $1
	pending += length($1) + 2
	if (pending > STATEMENT_BYTES) end_insert()
}

function ends_inside_escape(text,    at) {
	for (at = length(text); at > 0 && substr(text, at, 1) == "\\"; at--) continue
	return (length(text) - at) % 2
}

function write_large_value(number, bytes, text,    variable, at, size, piece, cause) {
	variable = "@value" number
	print "SET " variable " = _binary" literal("") ";"
	size = length(text)
	for (at = 1; at <= size;) {
		piece = substr(text, at, STATEMENT_BYTES)
		if (ends_inside_escape(piece)) piece = substr(text, at, STATEMENT_BYTES + 1)
		at += length(piece)
		gsub(QUOTE, "&&", piece)
		print "SET " variable " = CONCAT(" variable ", _binary" QUOTE piece QUOTE ");"
	}
	# Over the limit, CONCAT returns NULL with only a warning. An invalid mode makes that an error.
	cause = "column " large_name[number] " needs a max_allowed_packet of over " bytes
	print "SET sql_mode = IF(LENGTH(" variable ") = " bytes ", @@sql_mode, " literal(cause) ");"
	if (bytes + 0 > max_value_bytes + 0) problem(cause)
}

# The server keeps a trigger whose column was dropped, but refuses to create one.
function check_trigger(table,    i, column) {
	parse_object(objects)
	for (i = find_word("EACH", name_index); i <= tokens; i++) {
		if (toupper(name_at(i)) !~ /^(NEW|OLD)$/ || token[i + 1] != "." || token[i - 1] ~ /^[.@]$/) continue
		if (is_database(i) || word(i - 1) ~ /^(INTO|UPDATE)$/) continue
		column = table "." name_at(i + 2)
		if (!((table, tolower(column)) in has_column)) problem("trigger " name " names the missing column " column)
	}
}

function recode_token(i,    rest, part) {
	rest = token[i]
	token[i] = ""
	while (match(rest, NON_ASCII)) {
		part = substr(rest, RSTART, RLENGTH)
		token[i] = token[i] substr(rest, 1, RSTART - 1) (part in recoding ? recoding[part] : part)
		rest = substr(rest, RSTART + RLENGTH)
	}
	token[i] = token[i] rest
}

# Gives the names and the comment of the latest object the character set of its body.
function recode_header() {
	parse_object(objects)
	recode_token(name_index)
	recode_token(find_word(kind == "trigger" ? "ON" : "COMMENT", name_index + 1) + 1)
	statement_of[objects] = token_text()
	split("", recoding)
	needs_recoding = 0
}

function read_definition(kind, name, table) {
	next_line()
	if (kind == "VIEW") add_object(object_settings($3, $4), "", unescape($2))
	else if (kind == "EVENT") add_object(object_settings($5, $6, $2, $3), $7, unescape($4))
	else if (kind == "LIBRARY") add_object(object_settings("utf8mb4", "utf8mb4_bin", $2), "", unescape($3))
	else add_object(object_settings($4, $5, $2), $6, unescape($3))
	if (statement_of[objects] == "NULL") abort("the admin may not read the definition of " tolower(kind) " " name)
	if (table in has_table) check_trigger(table)
	if (needs_recoding) recode_header()
}

/^\(/ {
	for (i = 2; i < NF; i += 2) {
		if (!$i) continue
		end_insert()
		write_large_value(i / 2, $i, $(i + 1))
	}
	write_row()
	next
}
{ end_insert() }
$1 == "#table" {
	table = unescape($2)
	has_table[table] = 1
	for (i = 3; i <= NF; i++) has_column[table, tolower(unescape($i))] = 1
	next_line()
	print "\n" unescape($2) ";"
	next
}
$1 == "#rows" {
	insert = unescape($2)
	for (i = 3; i <= NF; i++) large_name[i - 2] = $i
}
$1 == "#recoding" { recoding[$2] = unescape($3); needs_recoding = 1 }
$1 == "#object" { read_definition($2, $3, unescape($4)); next }
$1 == "#default" { defaults = defaults unescape($2) "\n" }
$1 == "#problem" { problem($2) }
$1 == "#changed" { abort("the tables of " db " were altered as the dump started") }
$1 == "#end" { is_complete = 1 }
# These warnings mean that a result was cut off.
/^NULL|^Warning \(Code (1260|1301)\)/ { abort("failed to read a row of table " table ": " $1) }

END {
	if (!is_complete) abort("the dump of " db " stopped" (table == "" ? "" : " at or after table " table))
	print defaults
	sort_objects()
	for (n = 1; n <= objects; n++) print object_text(order[n])
	print "-- Dump completed"
}
