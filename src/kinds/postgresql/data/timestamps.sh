# shellcheck shell=sh disable=SC2154,SC2034,SC2016
# Loads the one timestamp that a server can print but not read. Columns without timestamps are never changed.
#
# A column with reduced precision rounds the last valid timestamp up to 294277-01-01. So loading the last valid one in
# its place gives the original value. The filter reads every row, and runs only in a forced restore.

timestamp_error='^22008: .*29427[67]-'

# Prints "TABLE COLUMN", as a dump spells them, for each column whose type contains a timestamp.
list_timestamp_columns="WITH RECURSIVE types (oid) AS (
	SELECT unnest('{timestamp,timestamptz}'::regtype[])::oid
	UNION SELECT whole FROM types JOIN (
		SELECT oid, unnest(ARRAY[typelem, typbasetype]) FROM pg_type
		UNION ALL SELECT reltype, atttypid FROM pg_attribute JOIN pg_class c ON c.oid = attrelid WHERE reltype <> 0
		UNION ALL SELECT unnest(ARRAY[rngtypid, (to_jsonb(r)->>'rngmultitypid')::oid]), rngsubtype FROM pg_range r
	) containers (whole, part) ON part = types.oid
) SELECT o.oid::regclass, quote_ident(attname)
FROM pg_attribute, $relations AND o.oid = attrelid AND relkind IN ('r', 'p') AND atttypid IN (TABLE types)"

# Filters the section data. The columns come first in the input, since their list can exceed the size of an argument.
# mawk takes quadratic time to read a line, so each one arrives in pieces that an empty line ends.
clamp_timestamps() {
	columns=$(sql_in_new "$list_timestamp_columns") || return
	{ printf '%s\n' "$columns" "end of columns" && cat; } | LC_ALL=C sed G | LC_ALL=C fold -b -w 10000 |
		LC_ALL=C awk -v max_searched_bytes=1000000 -F '\t' -v OFS='\t' "$clamp_in_rows"
}

clamp_in_rows='
	function take_name(    name) {
		if (!match(header, /("[^"]*"|[a-z0-9_.])+/)) return ""
		name = substr(header, RSTART, RLENGTH)
		header = substr(header, RSTART + RLENGTH)
		return name
	}
	function read_header(    table, column, position) {
		header = $0
		table = take_name()
		split("", is_timestamp)
		while ((column = take_name()) != "") is_timestamp[++position] = ((table " " column) in listed)
	}
	function minutes(time) { return substr(time, 1, 2) * 60 + substr(time, 4, 2) }
	function is_past_end(stamp,    offset) {
		offset = minutes(substr(stamp, 23)) * (substr(stamp, 22, 1) == "-" ? -1 : 1)
		return minutes(substr(stamp, 14)) - offset == (stamp ~ /^294276/ ? 1440 : 0)
	}
	function clamp(value,    result, stamp) {
		while (match(value, /(294276-12-31|294277-01-01) ..:..:00([-+][0-9:]+)?/)) {
			stamp = substr(value, RSTART, RLENGTH)
			result = result substr(value, 1, RSTART - 1)
			value = substr(value, RSTART + RLENGTH)
			result = result (value !~ /^[.]/ && is_past_end(stamp) ? "294276-12-31 23:59:59.999999+00" : stamp)
		}
		return result value
	}
	function join_pieces(line) {
		while (length(line) < max_searched_bytes && (getline piece) > 0 && piece != "") line = line piece
		return line
	}
	function print_line() {
		printf "%s", $0
		while (piece != "" && (getline piece) > 0) printf "%s", piece
		print ""
	}
	{ $0 = join_pieces($0) }
	!has_list { listed[$0]; has_list = ($0 == "end of columns"); next }
	in_rows && index($0, "29427") { for (i = 1; i <= NF; i++) if (is_timestamp[i]) $i = clamp($i) }
	!in_rows && /^COPY / { read_header(); in_rows = 1 }
	$0 == "\\." { in_rows = 0 }
	{ print_line() }'
