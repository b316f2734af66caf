# Turns a catalog into the queries of a dump, whose results dump.awk reads. They run in one snapshot, and return each
# value as a literal that loads to the same bytes, or else report a problem.
#
# The client escapes backslashes, tabs, newlines and zero bytes as SQL does, so a literal needs only its quotes doubled.

BEGIN { MAX_ROW_BYTES = 524288 }
$1 == "fingerprint" { fingerprint = $2 }

function select(marker, rest) { print "SELECT " literal("#" marker) ", " rest ";" }
function problem_if(rows, text) { select("problem", literal(text) " FROM " rows " LIMIT 1") }
function binary(value) { return "CAST(" value " AS BINARY)" }
function quoted(value) { return "CONCAT(0x27, REPLACE(" binary(value) ", 0x27, 0x2727), 0x27)" }
function hexadecimal(value) { return "CONCAT(0x5827, HEX(" value "), 0x27)" }
function between(before, value, after) { return "CONCAT(" literal(before) ", " value ", " literal(after) ")" }

# Without an exponent, the server would read a decimal number.
function double(value) {
	return "CONCAT(" value ", IF(LOCATE(0x65, " value "), " literal("") ", " literal("e0") "))"
}

function plain_literal(c,    value, type) {
	value = qualified[c]
	type = type_of[c]
	# The end of a current row depends on the server's version.
	if (period[c] == "ROW END")
		return "IF(" value " >= " literal("2038-01-19 03:14:07.999999") " AND " value " > SYSDATE(6), " \
			literal("DEFAULT") ", " quoted(value) ")"
	if (type ~ /^(float|double)$/) return double(all_digits(value))
	if (type ~ /^((tiny|small|medium|big)?int|decimal)$/) return value
	if (type ~ /^(bit|set)$/ || doubtful_labels[c]) return "CAST(" value " AS UNSIGNED)"
	if (type == "enum") return "IF(" value " + 0 = 0, 0, " text_literal(c, value) ")"
	if (type ~ /binary|blob|geom|point|linestring|polygon|vector/) return hexadecimal(value)
	# A time, an address or a UUID is read from its text.
	if (charset[c] == "NULL") return quoted("CAST(" value " AS CHAR)")
	return text_literal(c, value)
}

# Other character sets do not all survive a conversion to Unicode and back.
function text_literal(c, value) { return charset[c] ~ /^utf8/ ? quoted(value) : hexadecimal(value) }

function reparsed(value) { return "CAST(CAST(" value " AS CHAR) AS JSON)" }
function has_type(value, types) { return "FIND_IN_SET(JSON_TYPE(" value "), " literal(types) ")" }

# Starts a query with the table `_nodes`: the path and value of each node in a JSON document.
function json_nodes(document,    position, step, children) {
	position = between("[", "c.i - 1", "]")
	step = "CONCAT(" literal(".") ", JSON_EXTRACT(JSON_KEYS(_n.v), CONCAT(" literal("$") ", " position ")))"
	step = "IF(" has_type("_n.v", "OBJECT") ", " step ", " position ")"
	children = "IF(" has_type("_n.v", "OBJECT") ", JSON_EXTRACT(_n.v, " literal("$.*") "), _n.v)"
	return "WITH RECURSIVE _nodes (p, v) AS (SELECT CAST(" literal("$") " AS CHAR(100000)), " document \
		" UNION ALL SELECT CONCAT(_n.p, " step "), c.v FROM _nodes _n, JSON_TABLE(" children ", " literal("$[*]") \
		" COLUMNS (i FOR ORDINALITY, v JSON PATH " literal("$") ")) c WHERE " has_type("_n.v", "OBJECT,ARRAY") ") "
}

# MySQL's JSON text loses the types of decimals and times, and its parser rounds some doubles. JSON_SET puts them back.
function json_literal(document, text,    scale, type, value, changes, is_plain) {
	value = "JSON_UNQUOTE(_n.v)"
	scale = "GREATEST(LOCATE(" literal(".") ", REVERSE(" value ")) - 1, 0)"
	type = "CASE WHEN " has_type("_n.v", "DECIMAL") " THEN " between("DECIMAL(65,", scale, ")") \
		" WHEN " has_type("_n.v", "DOUBLE,DATE") " THEN JSON_TYPE(_n.v) WHEN " has_type("_n.v", "TIME") \
		" THEN " literal("TIME(6)") " ELSE " literal("DATETIME(6)") " END"
	value = between(",CAST(", quoted(value) ", " literal(" AS ") ", " binary(type), ")")
	changes = "(" json_nodes(document) "SELECT GROUP_CONCAT(" quoted("_n.p") ", " value ") FROM _nodes _n WHERE " \
		has_type("_n.v", "DECIMAL,DATE,TIME,DATETIME,TIMESTAMP") \
		" OR (" has_type("_n.v", "DOUBLE") " AND _n.v <> " reparsed("_n.v") "))"
	is_plain = document " = " reparsed(document) " AND " document " NOT REGEXP " literal("[.][0-9]+([,}\\]]|$)") \
		" AND JSON_STORAGE_SIZE(" document ") = JSON_STORAGE_SIZE(" reparsed(document) ")"
	return "IF(" is_plain ", " text ", IFNULL(" between("JSON_SET(", text ", 0x2c, " changes, ")") ", " text "))"
}

function check_json(t, c,    document) {
	document = qualified[c]
	problem_if(table[t] " WHERE IF(LOCATE(" literal("base64:type") ", " document "), (" json_nodes(document) \
		"SELECT COUNT(*) FROM _nodes _n WHERE " has_type("_n.v", "BLOB,BIT,OPAQUE") "), 0)",
		"column " column_name[c] " has binary values inside JSON, which are restored as text")
}

# A value of over `limit` bytes is returned unchanged in further fields, because max_allowed_packet limits the result
# of every function. The row then names a variable.
function value_literal(c, limit,    value, text, variable, is_over) {
	value = qualified[c]
	text = binary(plain_literal(c))
	if (is_large(c)) {
		variable = "@value" (++variables)
		if (type_of[c] == "json") variable = "CONVERT(" variable " USING utf8mb4)"
		is_over = "IF(LENGTH(" value ") > " limit ", "
		text = is_over literal(variable) ", " text ")"
		large_fields = large_fields ", " is_over "LENGTH(" value "), 0), " is_over value ", NULL)"
		large_names = large_names ", " literal(column_name[c])
	}
	if (type_of[c] == "json") text = json_literal(value, text)
	return "IFNULL(" text ", " literal("NULL") ")"
}

function select_rows(t,    i, c, has_history, names, values, large) {
	has_history = is_versioned[t] && period_type[t] == "timestamp" && can_insert_history
	variables = 0
	large_fields = large_names = ""
	for (i = 1; i <= columns[t]; i++) large += is_large(t SUBSEP i)
	for (i = 1; i <= columns[t]; i++) {
		c = t SUBSEP i
		if (period[c] == "ROW START" && !has_history)
			problem_if(all_rows(t), "column " column_name[c] " cannot be set, so the history is left out")
		if (generated[c] || (period[c] != "" && !has_history)) continue
		if (type_of[c] == "json") check_json(t, c)
		names = join(names, column[c])
		values = values ", " value_literal(c, int(MAX_ROW_BYTES / (large + 1)))
	}
	select("rows", literal("INSERT INTO " table[t] " (" names ") VALUES") large_names)
	print "SELECT " between("(", "CONCAT_WS(0x2c, NULL" values ")", ")") large_fields \
		" FROM " (has_history ? all_rows(t) : table[t]) ";"
}

# SHOW CREATE TABLE prints "?" for characters outside utf8mb3, and rounds a FLOAT. A temporary table shows the true
# default and labels.
function probe_column(t, c,    i, lossy, value) {
	print "CREATE TEMPORARY TABLE _grid_probe SELECT " column[c] " AS v FROM " table[t] " LIMIT 0;"
	lossy = "_grid_probe WHERE HEX(v) <> HEX(CONVERT(CONVERT(v USING utf8mb3) USING " charset[c] "))"
	if (doubtful_labels[c]) {
		for (i = 1; i <= doubtful_labels[c]; i++)
			print "INSERT INTO _grid_probe VALUES (" (type_of[c] == "set" ? "1 << " i - 1 : i) ");"
		problem_if(lossy, "column " column_name[c] " has labels that the server prints as question marks")
	} else {
		print "INSERT INTO _grid_probe VALUES ();"
		value = hexadecimal("v")
		if (type_of[c] == "float") {
			# MySQL rounds the default of a copied column too.
			value = "(SELECT DEFAULT(" qualified[c] ") FROM (SELECT 1) _one LEFT JOIN " table[t] " ON TRUE LIMIT 1)"
			print "SET @exact = " value "; UPDATE _grid_probe SET v = IFNULL(@exact, v);"
			value = double(all_digits("v"))
			lossy = "_grid_probe WHERE v * 1e0 <> CONCAT(v)"
		}
		select("default", between("ALTER TABLE " table[t] " ALTER " column[c] " SET DEFAULT ", value, ";") \
			" FROM " lossy)
	}
	print "DROP TEMPORARY TABLE _grid_probe;"
}

function probe_columns(t,    i) {
	for (i = 1; i <= columns[t]; i++)
		if (doubtful_default[t, i] || doubtful_labels[t, i]) probe_column(t, t SUBSEP i)
}

# Opening every table holds off DDL. The fingerprint then shows that the catalog is still true.
function begin_snapshot(    t, locks, needs_locks) {
	for (t = 1; t <= tables; t++) {
		if (!stores_rows(t)) continue
		locks = join(locks, table[t] " READ")
		if (engine[t] != "InnoDB") needs_locks = 1
	}
	if (needs_locks) {
		warn("grid-note: " db " has tables without transactions, so writers wait during its dump")
		print "LOCK TABLES " locks ";"
	} else {
		print "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; START TRANSACTION WITH CONSISTENT SNAPSHOT;"
		for (t = 1; t <= tables; t++) if (stores_rows(t)) print "SELECT 1 FROM " table[t] " LIMIT 0;"
	}
	select("changed", "1 FROM DUAL WHERE (" ENVIRON["fingerprint"] ") <> " fingerprint)
}

function select_table(t,    i, names) {
	for (i = 1; i <= columns[t]; i++) names = names ", " literal(column_name[t, i])
	select("table", literal(table_name[t]) names)
	print "SHOW CREATE TABLE " table[t] ";"
	if (stores_rows(t) && !omits_rows) select_rows(t)
}

# SHOW CREATE prints a body in the character set of its client, but may print names and the comment in UTF-8.
function select_recodings(n,    text, part) {
	if (object_charset[n] ~ /^(utf8|$)/) return
	text = object_name[n] " " object_table[n] " " object_comment[n]
	while (match(text, NON_ASCII)) {
		part = literal(substr(text, RSTART, RLENGTH))
		text = substr(text, RSTART + RLENGTH)
		select("recoding", part ", CONVERT(" part " USING " object_charset[n] ")")
	}
}

function select_object(n,    is_package) {
	select_recodings(n)
	is_package = object_kind[n] ~ /^PACKAGE/
	select("object", literal(object_kind[n]) ", " literal(object_name[n]) ", " literal(object_table[n]))
	if (is_package) print "SET sql_mode = ORACLE;"
	print "SHOW CREATE " object_kind[n] " " identifier(object_name[n]) ";"
	if (is_package) print "SET sql_mode = " literal("") ";"
}

END {
	print "SET character_set_results = binary;"
	for (t = 1; t <= tables; t++) probe_columns(t)
	if (tables && !omits_rows) begin_snapshot()
	# A default may name a sequence.
	for (t = 1; t <= tables; t++) if (is_sequence[t]) select_table(t)
	for (t = 1; t <= tables; t++) if (!is_sequence[t] && stores_rows(t)) select_table(t)
	print "UNLOCK TABLES;"
	for (t = 1; t <= tables; t++) if (!stores_rows(t)) select_table(t)
	for (n = 1; n <= objects; n++) select_object(n)
	label("end")
}
