# Splits a dump by grid or mysqldump. Tables and rows go to standard output, bound to the database `target`.
# Objects go to descriptor 3, so that no trigger or event exists while rows are loaded.
# Only a complete dump gets the label "end".

BEGIN {
	OBJECTS = "cat >&3"
	CHECK_BYTES = 1048576
	source = db
	check_room()
}

# On a full disk, the server would block all its writers, or stop.
function check_room(    command, kibibytes) {
	unchecked = 0
	command = ENVIRON["free_space"]
	if (command == "") return
	if ((command | getline kibibytes) > 0 && kibibytes + 0 < reserve * 1024)
		abort("the disk of the server is full: less than " reserve " MiB is left")
	close(command)
}

function bind_definition(    i) {
	tokenize($0, "")
	i = find_word("REFERENCES", 1) + 1
	if (i > tokens) rename_database(source, target)
	# The rows of a rehearsal must not keep another database from deleting its own.
	else if (is_rehearsal && token[i + 1] == ".") token[i] = identifier(target "-")
	$0 = token_text()
}

# Removes the version comments that mysqldump puts around the parts of a statement.
function unwrap(text,    parts) {
	if (text !~ /^\/\*!/) return text
	sub(/^\/\*![0-9]+ /, "", text)
	for (parts = text ~ /^[^*]*\*\/[ \n]\/\*![0-9]+ DEFINER/ ? 2 : 1; parts; parts--)
		sub(/\*\/[ \n]\/\*![0-9]+ /, " ", text)
	sub(/[ \n]*\*\/$/, "", text)
	return text
}

function read_mysqldump_object(    text, mode) {
	text = $0
	mode = text ~ /^\/\*!50001/ ? "" : setting["sql_mode"]
	while (next_line() !~ /^\/\*!5000[13] SET [a-z_]+ += @saved_/) text = text "\n" $0
	sub(/[ \n]*;;?(\nDELIMITER ;)?$/, "", text)
	add_object(object_settings(setting["character_set_client"], setting["collation_connection"], mode,
		setting["time_zone"]), database_collation, unwrap(text))
}

# Only between statements: the syntax error of a partial one would hide the cause.
(unchecked += length($0)) > CHECK_BYTES && /^(INSERT |SET @value)/ { check_room() }
/^(\(|INSERT |SET @value)/ { print; next }
NR < 9 && /^-- .*    Database: / {
	source = substr($0, index($0, "    Database: ") + 14)
	awaits_end = 1
}
/^-- Dump completed/ { awaits_end = 0 }
/^-- grid-object / { read_object(); next }
/^CREATE TABLE `/ {
	tokenize($0, "")
	label("table " name_at(3))
}
/^  .*`\.`/ { bind_definition() }

# Only mysqldump writes the following lines.
/^\/\*!5000[13] SET [a-z_]+ += [^@]/ {
	gsub(QUOTE, "")
	split($0, words, " ")
	setting[words[3]] = words[5] ~ /^\*\// ? "" : words[5]
}
/^ALTER DATABASE .* COLLATE / {
	count = split($0, words, " ")
	database_collation = words[count - 1]
	next
}
/^\/\*!50001 CREATE (VIEW|TABLE) / {
	# A stand-in for a view.
	while ($0 !~ /\*\/;$/) next_line()
	next
}
/^\/\*!50(001|003|106) CREATE/ || (has_delimiter && /^CREATE/) { read_mysqldump_object(); has_delimiter = 0; next }
# A lock would hide the sequences that the table uses.
/^(UN)?LOCK TABLES/ { next }
/^DELIMITER / { has_delimiter = $0 != "DELIMITER ;"; next }
/^\/\*!50(001|003|106|032) (SET|DROP) / || /^--( |$)/ { next }
{ print }

END {
	if (awaits_end) abort("the dump is incomplete")
	if (objects) print "-- Objects    Database: " source | OBJECTS
	for (n = 1; n <= objects; n++) print object_text(n) | OBJECTS
	if (objects) print "-- Dump completed" | OBJECTS
	close(OBJECTS)
	label("end")
}
