# The start of every awk program here. Names and values stay text: they enter SQL only through these functions.
# The programs run in the C locale, so that a character is a byte.

BEGIN { FS = "\t"; QUOTE = "\047"; NON_ASCII = "[^\001-\177]+" }

function literal(text) {
	gsub(/\\/, "&&", text)
	gsub(QUOTE, "&&", text)
	return QUOTE text QUOTE
}

function identifier(name) {
	gsub(/`/, "``", name)
	return "`" name "`"
}

function join(list, item) { return list (list == "" ? "" : ", ") item }

# Decodes a field of the client's batch output. A zero byte stays escaped, because the shell cannot hold one.
function unescape(field,    parts, count, i, text) {
	count = split(field, parts, /\\\\/)
	for (i = 1; i <= count; i++) {
		gsub(/\\n/, "\n", parts[i])
		gsub(/\\t/, "\t", parts[i])
		text = text (i > 1 ? "\\" : "") parts[i]
	}
	return text ""
}

# Names the subject of the statements that follow, for the program that reads the client's output.
function label(text) { print "SELECT " literal("#" text) ";" }

function warn(text) {
	gsub(/\n/, " ", text)
	print text | "cat >&2"
	close("cat >&2")
}

function abort(text) {
	warn(text)
	has_failed = 1
	exit 1
}

END { if (has_failed) exit 1 }
