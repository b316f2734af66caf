# Reads, parses and writes objects: views, triggers, routines and events. A view follows the views that it reads.
#
# An object in a dump starts with "-- grid-object LINES COLLATION". The count delimits its statement, whatever text that
# contains. The collation is that of the database when the object was created, or "-" for the current one.

function add_object(settings, collation, statement) {
	settings_of[++objects] = settings
	collation_of[objects] = collation == "" || collation == default_collation ? "-" : collation
	statement_of[objects] = statement
}

function next_line() {
	if ((getline) <= 0) abort("the dump is incomplete")
	return $0
}

function read_object(    header, settings, statement, i) {
	split($0, header, " ")
	if (header[4] != "-") next_line()
	settings = next_line()
	next_line()
	statement = next_line()
	for (i = 1; i < header[3]; i++) statement = statement "\n" next_line()
	while (next_line() != "") continue
	add_object(settings, header[4], statement)
}

# The delimiter has its own line, because a statement may end in a comment.
function object_text(n,    lines, before, after) {
	if (collation_of[n] != "-") {
		before = "ALTER DATABASE COLLATE " collation_of[n] ";\n"
		after = "ALTER DATABASE COLLATE " default_collation ";\n"
	}
	return "-- grid-object " split(statement_of[n], lines, "\n") " " collation_of[n] "\n" before settings_of[n] \
		"\nDELIMITER ;;\n" statement_of[n] "\n;;\nDELIMITER ;\nSET NAMES utf8mb4, sql_mode = " literal("") ";\n" after
}

function object_settings(charset, collation, mode, zone) {
	return "SET character_set_client = " literal(charset) ", collation_connection = " literal(collation) \
		", sql_mode = " literal(mode) ", time_zone = " literal(zone == "" ? "+00:00" : zone) ";"
}

# The position after the space or comment at `at`, or `at` if there is none.
function gap_end(text, at,    start) {
	start = substr(text, at, 3)
	if (start ~ /^[ \t\r\n]/) return at + 1
	if (start ~ /^(#|--[ \t\r\n]|--$)/) return at + index(substr(text, at) "\n", "\n")
	if (start ~ /^\/\*/) return at + 3 + index(substr(text, at + 2) "*/", "*/")
	return at
}

function token_end(text, at, mode,    first, character, has_escapes) {
	first = substr(text, at++, 1)
	if (first != "`" && first != "\"" && first != QUOTE) {
		while (is_letter(first) && is_letter(substr(text, at, 1))) at++
		return at
	}
	has_escapes = mode !~ /NO_BACKSLASH_ESCAPES/ && (first == QUOTE || (first == "\"" && mode !~ /ANSI_QUOTES/))
	while ((character = substr(text, at++, 1)) != "") {
		if (character == first && substr(text, at, 1) != first) break
		if (character == first || (character == "\\" && has_escapes)) at++
	}
	return at
}

function is_letter(character) { return character ~ /[A-Za-z0-9_$]/ || character > "~" }

# Sets `token`, `tokens`, and `gap` to the spaces and comments before each token.
function tokenize(text, mode,    at, start, end, size) {
	split("", token)
	tokens = 0
	size = length(text)
	for (at = 1; at <= size; at = end) {
		start = at
		while ((end = gap_end(text, at)) > at) at = end
		end = token_end(text, at, mode)
		gap[++tokens] = substr(text, start, at - start)
		token[tokens] = substr(text, at, end - at)
	}
}

function token_text(    i, text) {
	for (i = 1; i <= tokens; i++) text = text gap[i] token[i]
	return text
}

function word(i) { return toupper(token[i]) }

function name_at(i,    mark, name) {
	mark = substr(token[i], 1, 1)
	if (mark != "`" && mark != "\"") return token[i] ""
	name = substr(token[i], 2, length(token[i]) - 2)
	gsub(mark mark, mark, name)
	return name
}

function find_word(pattern, i) {
	while (i <= tokens && word(i) !~ "^(" pattern ")$") i++
	return i
}

# Tokenizes an object, and sets `kind`, `name` and the position `name_index`.
function parse_object(n,    i) {
	tokenize(statement_of[n], settings_of[n])
	i = find_word("VIEW|TRIGGER|FUNCTION|PROCEDURE|EVENT|PACKAGE|LIBRARY", 1)
	if (i > tokens) abort("the dump has an unknown kind of object: " substr(statement_of[n], 1, 80))
	kind = tolower(token[i++])
	if (kind == "package" && word(i) == "BODY") i++
	if (word(i) == "IF") i += 3
	name_index = token[i + 1] == "." ? i + 2 : i
	name = name_at(name_index)
}

# Whether a table starts at token `i` of a statement that the server has printed.
function is_table_position(i) {
	while (token[--i] == "(") continue
	if (word(i) == "FROM") return !is_in_function(i)
	return word(i) ~ /^(JOIN|STRAIGHT_JOIN|NEXTVAL|LASTVAL|SETVAL)$/
}

function is_in_function(i,    depth) {
	while (depth >= 0 && --i > 0) depth += (token[i] == ")") - (token[i] == "(")
	return word(i - 1) ~ /^(EXTRACT|TRIM)$/
}

# Whether token `i` names a database. A table may have the same name.
function is_database(i) {
	if (token[i + 1] != "." || token[i - 1] == ".") return 0
	return token[i + 3] == "." || token[i + 3] == "(" || is_table_position(i)
}

function rename_database(from, to,    i) {
	for (i = 1; i <= tokens; i++)
		if (name_at(i) == from && is_database(i)) token[i] = identifier(to)
}

# Sets `order` to the objects' numbers. Views follow the routines that they may call, and events come last.
function sort_objects(    n, i, kind_of) {
	for (n = 1; n <= objects; n++) {
		parse_object(n)
		kind_of[n] = kind
		if (kind != "view") continue
		view_named[name] = n
		for (i = name_index + 1; i <= tokens; i++)
			if (is_table_position(i)) input[n, ++inputs[n]] = name_at(token[i + 1] == "." ? i + 2 : i)
	}
	for (n = 1; n <= objects; n++) if (kind_of[n] !~ /view|event/) place(n)
	for (n = 1; n <= objects; n++) if (kind_of[n] == "view") place(n)
	for (n = 1; n <= objects; n++) place(n)
}

function place(n,    i) {
	if (is_placed[n]++) return
	for (i = 1; i <= inputs[n]; i++)
		if (input[n, i] in view_named) place(view_named[input[n, i]])
	order[++placed] = n
}
