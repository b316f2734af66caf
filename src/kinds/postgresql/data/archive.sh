# shellcheck shell=sh disable=SC2154,SC2016
# Runs the sections of the dump on standard input. A section counts only if both pg_restore and psql reached its end.
#
# pg_restore prints SQL instead of connecting, since two of its session settings break a load: the empty search_path,
# and transaction_timeout, which servers before 17 refuse. Only the start of the dump is stored, in the file $contents.

max_contents_bytes=1073741824

# Stores input until $contents has the table of contents, which includes every definition.
read_contents() {
	find_pg_restore || return
	blocks=16 size=0
	while [ "$size" -lt $max_contents_bytes ]; do
		error=$(dd bs=65536 count=$blocks 2>&1 >>"$contents") || fail "failed to write $contents: $(one_line "$error")"
		error=$(pg_restore_with --list <"$contents" 2>&1 >/dev/null) && return
		case $error in *'unsupported version'*) use_newest_pg_restore && continue ;; esac
		previous=$size size=$(wc -c <"$contents")
		[ "$size" -gt "$previous" ] || fail "$error"
		blocks=$((size / 65536 + 1))
	done
	fail "the first GiB of the dump of $db has no complete table of contents: $(one_line "$error")"
}

use_newest_pg_restore() {
	newest=$(printf '%s\n' /usr/lib/postgresql/* /usr/pgsql-* | sed 's/.*[^0-9.]//' | sort -n | tail -n 1)
	tried=$client
	if ! use_version "$newest" || [ "$client" = "$tried" ]; then
		fail "a newer pg_dump wrote the dump of $db; install that version's client here: $(one_line "$error")"
	fi
	find_pg_restore
}

find_pg_restore() {
	restorer=$(eval "sibling psql=pg_restore $client") && restorer=$(eval "without_database $restorer")
}
# A declared client may name a database, into which pg_restore would load.
without_database() {
	until [ "${1##*/}" = pg_restore ]; do quote "$1" && shift; done
	while [ $# -gt 0 ]; do
		case $1 in
		-d | --dbname) shift ;;
		-d* | --dbname=*) ;;
		*) quote "$1" ;;
		esac
		shift
	done
}
pg_restore_with() { eval "$restorer" '"$@"'; }

# Prints the section $1 of its input. The last statement answers only if pg_restore succeeded.
print_section() {
	# shellcheck disable=SC2086
	pg_restore_with --file=- --section="$1" $restore_options && echo "SELECT 'end of section';"
}

# Changes only the lines before the first object. In the server's language, a warning would look like an error.
replace_settings() {
	printf '%s\n' "SET client_min_messages = error; $load_settings"
	while IFS= read -r line; do
		case $line in
		'SET transaction_timeout = 0;' | "SELECT pg_catalog.set_config('search_path', '', false);") ;;
		'SET client_min_messages = warning;') ;;
		*) printf '%s\n' "$line" ;;
		esac
		[ "$line" != 'SET row_security = off;' ] || break
	done
	cat
}

# Runs a printed section, with $1 as ON_ERROR_STOP. Prints a line for each error, which starts with its SQLSTATE.
# The session has no variables, since psql would replace them in an array slice such as a[1:db].
run_section() {
	{
		replace_settings | eval "$client" '-XqtAw -d "$(copy_name "$scratch")" -v ON_ERROR_STOP="$1"' \
			'-v VERBOSITY=verbose -v ECHO=errors' | tail -n 1
	} 2>&1 | LC_ALL=C awk "$shorten_errors"
}

# Details and the rest of a statement can have rows or passwords.
shorten_errors='
	function flush() { if (error != "") print error; error = "" }
	{ last = $0 }
	sub(/^[^ ]+ +00000: grid-note:/, "grid-note:") { print | "cat >&2"; next }
	/^[^ ]+ +0[01][0-9A-Z][0-9A-Z][0-9A-Z]: / { next }
	/^[^ ]+ +[0-9A-Z][0-9A-Z][0-9A-Z][0-9A-Z][0-9A-Z]: / { flush(); sub(/^[^ ]+ +/, ""); error = substr($0, 1, 500) }
	sub(/^STATEMENT: +/, "") && $1 != "DO" {
		sub(/ *(\(|;| CONNECTION | OPTIONS ).*/, "")
		error = error ", in " substr($0, 1, 200)
		flush()
	}
	/^psql: |^invalid command|connection to server/ { flush(); print }
	END { flush(); exit last != "end of section" }'
