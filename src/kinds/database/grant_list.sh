# Missing or truncated input must not count as a shorter list, which would close accounts.
read -r header
[ "$header" = "$mark" ] || fail "the grant list is missing from standard input, which \`via\` must forward"
rows=$(awk '$0 == "end" { complete = 1; next } { print } END { exit !complete }') ||
	fail "failed to read the grant list to its end"

is_first_load=
case $rows in *"#first-load") is_first_load=1 rows=$(printf %s "${rows%"#first-load"}") ;; esac
# Precedes every change of a first load. $1 has the open accounts with the mark that are not as listed.
refuse_other_store() {
	if [ "$1" ]; then
		names=$(printf %.400s "$1" | tr '\n' ' ')
		fail "this store has never loaded $mark, but its server has open accounts: $names"
	fi
	echo grid-unclaimed
}

# A load continues after an error that concerns only some accounts, and reports these errors last.
# Each line is "USER MESSAGE". The user is "*" for every account, or "-" for none.
failures=
add_failures() { failures="$failures$1
"; }

note() { printf 'grid-note: %s\n' "$1"; }

# Prints the text after the word $1 in the lines of $2 that start with it.
tagged() { printf '%s\n' "$2" | awk -v tag="$1" '$1 == tag { print substr($0, length(tag) + 2) }'; }

# Takes the lines of $1 that start with "note" or "failed".
collect() {
	case $1 in *note*) tagged note "$1" | while IFS= read -r line; do note "$line"; done ;; esac
	case $1 in *failed*) add_failures "$(tagged failed "$1")" ;; esac
}

# Exits. Only the last 20 lines of output are certain to be delivered.
finish() {
	printf '%s' "$failures" | awk '
		NF && !seen[$1 ~ /^[*-]$/ ? $0 : $1]++ && ++count <= 15 { print "grid-failed: " $0 }
		END {
			if (count > 15) print "grid-failed: * " count - 15 " more accounts failed"
			exit count > 0
		}'
	exit
}
