# Reads the output of `catalog`. A dump and a summary cover the same rows: all that a table stores, with its history.

function add_column(t, name, type, is_generated,    c) {
	c = t SUBSEP (++columns[t])
	column[c] = identifier(name)
	qualified[c] = table[t] "." column[c]
	column_name[c] = table_name[t] "." name
	type_of[c] = type
	generated[c] = is_generated
	return c
}

# A FLOAT prints only six digits. Outside JSON, MySQL also cuts a computed DOUBLE to 23 characters.
function all_digits(value) {
	return "NULLIF(REPLACE(SUBSTRING(CAST(JSON_ARRAY(" value " * 1e0) AS BINARY), 2), " literal("]") ", " \
		literal("") "), " literal("null") ")"
}

function is_large(c) { return type_of[c] ~ /blob|text|json|geom|point|linestring|polygon/ }

# The rows of these engines belong to other tables or servers.
function stores_rows(t) { return toupper(engine[t]) !~ /^(MRG_MYISAM|FEDERATED|CONNECT|SPIDER|OQGRAPH|SPHINX)$/ }

function all_rows(t) { return table[t] (is_versioned[t] ? " FOR SYSTEM_TIME ALL" : "") }

$1 == "table" {
	table_number[$2] = ++tables
	table_name[tables] = unescape($2)
	table[tables] = identifier(table_name[tables])
	is_sequence[tables] = $3 == "SEQUENCE"
	is_versioned[tables] = $3 == "SYSTEM VERSIONED"
	engine[tables] = $4
}
$1 == "column" && $2 in table_number {
	t = table_number[$2]
	c = add_column(t, unescape($3), $4, $6 ~ /(VIRTUAL|STORED) GENERATED/ && $7 == "")
	charset[c] = $5
	is_virtual[c] = $6 ~ /VIRTUAL/
	period[c] = $7
	if ($7 != "") period_type[t] = $4
	doubtful_default[c] = $8 == 1
	doubtful_labels[c] = $9 + 0
}
$1 == "object" {
	object_kind[++objects] = $2
	object_name[objects] = unescape($3)
	object_table[objects] = unescape($4)
	object_charset[objects] = $5
	object_comment[objects] = unescape($6)
}

END {
	# The catalog omits the implicit columns of a system-versioned table.
	for (t = 1; t <= tables; t++) {
		if (!is_versioned[t] || t in period_type) continue
		period_type[t] = "timestamp"
		period[add_column(t, "row_start", "timestamp")] = "ROW START"
		period[add_column(t, "row_end", "timestamp")] = "ROW END"
	}
}
