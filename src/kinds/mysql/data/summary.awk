# Turns a catalog into the queries of a summary, which depends on every stored value and not on the order of rows.
# Checksums name the column that differs. The sum of each row's SHA-256 also finds values that changed rows.

function exact_value(c) {
	# Only MySQL gives a whole number a fraction.
	if (type_of[c] ~ /float|double/) return "TRIM(TRAILING " literal(".0") " FROM " all_digits(column[c]) ")"
	if (type_of[c] == "vector") return "HEX(" column[c] ")"
	if (type_of[c] == "bit") return column[c] " + 0"
	if (period[c] == "ROW END" && type_of[c] == "timestamp") return "IF(" column[c] " > NOW(6), NULL, " column[c] ")"
	return column[c]
}

function summarize_table(t,    i, c, value, lines, row, hash) {
	row = 0
	for (i = 1; i <= columns[t]; i++) {
		c = t SUBSEP i
		if (is_virtual[c]) continue
		value = exact_value(c)
		lines = lines ", CONCAT(" literal("column " column_name[c] ": checksum ") \
			", IFNULL(SUM(CRC32(" value ") + 1), 0))"
		value = is_large(c) ? "SHA2(" value ", 256)" : "HEX(CONCAT(" value "))"
		row = row ", IFNULL(CAST(" value " AS BINARY), -1)"
	}
	hash = "CAST(CONV(LEFT(SHA2(CONCAT_WS(0x2c, " row "), 256), 16), 16, 10) AS UNSIGNED)"
	print "SELECT CONCAT(" literal("rows of " table_name[t] ": ") ", COUNT(*), " literal(", hash ") \
		", IFNULL(SUM(" hash "), 0))" lines " FROM " all_rows(t) ";"
}

END {
	print "SELECT " literal("tables: " tables + 0) ";"
	for (t = 1; t <= tables; t++) {
		print "SELECT " literal("table " table_name[t] ": engine " toupper(engine[t])) ";"
		if (stores_rows(t)) summarize_table(t)
	}
	for (n = 1; n <= objects; n++) print "SELECT " literal(tolower(object_kind[n]) " " object_name[n]) ";"
}
