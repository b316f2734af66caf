# Prints the statements that create a dump's objects in the database `target`, and nowhere else. Bodies stay unchanged.
#
#   definer         replaces the definers, unless it is empty
#   event_status    replaces ENABLE
# Input: lines "database NAME" for other databases, "account NAME" for definers that may be kept, then the objects.

function remove_qualifier(i) { if (token[i + 1] == ".") token[i] = token[i + 1] = "" }

function named_database(    i) {
	for (i = name_index + 1; i <= tokens; i++)
		if (token[i + 1] == "." && name_at(i) in databases && (kind != "view" || is_database(i))) return name_at(i)
	return ""
}

# The consumer has no rights in another database.
function replace_definer(    i, has_host, other) {
	i = find_word("DEFINER", 1) + 2
	if (definer == "" || i > name_index || token[i - 1] != "=") return
	has_host = token[i + 1] == "@"
	other = named_database()
	if (other != "" && (name_at(i) "@" (has_host ? name_at(i + 2) : "")) in accounts) return
	if (other != "")
		warn("grid-note: " kind " " name " of " db " now runs as " definer ", which may need rights on " other)
	token[i] = definer
	if (has_host) token[i + 1] = token[i + 2] = ""
}

function bind_object(n,    i) {
	parse_object(n)
	remove_qualifier(name_index - 2)
	if (kind == "trigger") remove_qualifier(find_word("ON", name_index + 1) + 1)
	if (kind == "view") rename_database(source, target)
	if (kind == "event") {
		i = find_word("ENABLE|DISABLE", name_index + 1)
		if (word(i) == "ENABLE") token[i] = event_status
	}
	replace_definer()
	statement_of[n] = token_text()
	label(kind " " name)
	print object_text(n)
}

$1 == "database" { databases[$2] = 1 }
$1 == "account" { accounts[$2] = 1 }
/^-- .*    Database: / { source = substr($0, index($0, "    Database: ") + 14) }
/^-- grid-object / { read_object() }

END {
	sort_objects()
	for (position = 1; position <= objects; position++) bind_object(order[position])
}
