# A later -d selects another database.
set -- "$@" -XqtAw -F ' ' -d "${PGDATABASE:-postgres}" -v ON_ERROR_STOP=1 -v SHOW_CONTEXT=never -v mark="$mark" -v mode="$mode"

# A pooler in transaction mode would hand the lock and the temporary tables to other clients. It shows as a session
# that changes its backend, or as a setting that outlives its session.
probe() {
	backend='SELECT pg_backend_pid();'
	questions=$(printf '%s\n' "$backend $backend $backend" "SELECT 'port', current_setting('port');" \
		"SELECT 'busy' FROM pg_stat_activity WHERE datname = 'template1' AND usename IS NOT NULL AND pid <> pg_backend_pid();" \
		"$template_state_sql" "SET grid.probe = 'set';")
	answer=$(printf '%s\n' "$questions" | "$@") ||
		{ use_default_socket && answer=$(printf '%s\n' "$questions" | "$@" 2>/dev/null); } || exit
	[ "$answer" ] || fail "psql ran no statements; \`client\` must forward standard input"
	[ -z "$on_socket" ] || [ "$(tagged port "$answer")" != "$port" ] || return 0
	inherited=$(echo "SELECT current_setting('grid.probe', true); RESET grid.probe;" | "$@") || exit
	[ "$inherited" ] || printf '%s\n' "$answer" | awk 'NR == 1 { first = $0 } NR <= 3 && $0 != first { moved = 1 } END { exit !moved }' ||
		return 0
	fail "the connection passes through a pooler in transaction mode, but loading accounts needs a session;" \
		"connect to the server itself with \`host\` and \`port\` in \`admin\`, or with \`client\`"
}

# A session on template1 blocks CREATE DATABASE too.
choose_template() {
	template=template1
	case $mode$answer in load*busy* | load*outdated*) ;; *) return 0 ;; esac
	[ "$(printf '%s\n' "$template_objects_sql" | "$@" -d template1 2>/dev/null)" != 0 ] || template=template0
}

# The list is sent as COPY data, which the server does not log.
list_sql() {
	printf '%s\n' \
		'CREATE TEMP TABLE listed (login name, db name, access text, origin text, writer name, reader name, verifier text, extensions text);' \
		"COPY listed FROM STDIN (DELIMITER ' ');" ${rows:+"$rows"} '\.'
}
examine_first_load() {
	others_sql="SELECT 'other', rolname FROM marked
  WHERE purpose = 'login' AND rolcanlogin AND (rolname, split_part(detail, '<', 1)) NOT IN (
    SELECT login, left(encode(sha256(convert_to(verifier, 'UTF8')), 'hex'), 16) FROM listed)
  ORDER BY rolname;"
	others=$(printf '%s\n' "$session_sql" "$(list_sql)" "$others_sql" | "$@") || exit
	refuse_other_store "$(tagged other "$others")"
}

# Sets $tasks to the output of accounts.sql.
reconcile_accounts() {
	tasks=$(printf '%s\n' "$settings_sql" "$session_sql" "$(list_sql)" \
		"$close_sql" "$accounts_sql" "$warnings_sql" '\echo end' |
		"$@" -v template="$template" -v pooler="$pooler" -v require_tls="$require_tls" -v replicas="$replicas" -v dropping="$dropping" \
			-v inherited="$inherited") || exit
	case $tasks in *end) ;; *) fail "psql stopped before the last statement" ;; esac
	case $tasks in *"creating "*) created=$created$(tagged creating "$tasks" | tr '\n' ' ') ;; esac
}

# Runs the task $1 of inherit.sql for the heirs $2 in the database $3.
copy_to_heirs() {
	task=$1 names=$2 database=$3
	shift 3
	output=$(printf '%s\n' 'SET default_transaction_read_only = off;' "$session_sql" "$inherit_sql" |
		"$@" -d "$database" -v task="$task" 2>&1) && tagged uncopied "$output" && return
	for name in $(echo "$names" | tr , ' '); do
		printf '%s\n' "$name account $name has not inherited from its former generation: $(first_line "$output")"
	done
}
# Sets $inherited to the heirs that lack nothing. The others stay usable, and a later load retries.
inherit() {
	heirs=$(tagged heir "$tasks" | tr '\n' ' ')
	[ "$mode" = load ] || fail "the server differs from the grant list; pending change: complete the inheritance of ${heirs%% *}"
	uncopied=$(
		copy_to_heirs shared "$heirs" "${PGDATABASE:-postgres}" "$@"
		tagged inherit "$tasks" | while read -r names database; do copy_to_heirs database "$names" "$database" "$@"; done
	)
	add_failures "$(printf '%s\n' "$uncopied" | sed 's/^[^ ][^ ]*/-/')"
	inherited=$(printf '%s\n' "$uncopied" | heirs=$heirs awk '{ lacks[$1] }
		END { for (i = split(ENVIRON["heirs"], names, " "); i; i--) if (!(names[i] in lacks)) printf "%s ", names[i] }')
}

# Sets $dropping if every replica has ended the sessions. Until then the closed roles stay and the reduced ones are
# flagged, so that a later load retries.
evict_from_replicas() {
	dropping=true
	for replica in $replicas; do
		error=$(printf '%s\n' "SET grid.evicted = $evicted;" "$replica_sql" | "$@" -h "${replica%/*}" -p "${replica#*/}" 2>&1) && continue
		dropping=false
		add_failures "- sessions of $(tagged evicting "$tasks") may still be open on the replica ${replica%/*}: $(first_line "$error")"
	done
}

# A session in a database with an outdated collation starts with a warning.
first_line() { printf '%s\n' "$1" | awk 'NF && !/^(WARNING|DETAIL|HINT):/ { print; exit }'; }

# Runs objects.sql for each task, and prints a failure for each account of a database in which it fails. A failed
# extension concerns only the accounts that list it.
reconcile_objects() {
	printf '%s\n' "$tasks" | while read -r task database writer reader extensions; do
		case $task in grant | reassign) ;; *) continue ;; esac
		# The owner may have made the database read-only by default.
		output=$(printf '%s\n' 'SET default_transaction_read_only = off;' "$session_sql" "$objects_sql" |
			"$@" -d "$database" -v task="$task" -v writer="$writer" -v reader="$reader" -v extensions="$extensions" 2>&1) || {
			[ "$mode" = load ] || fail "database $database: $output"
			output="error $(first_line "$output")"
		}
		[ "$output" ] || continue
		printf '%s\n' "$output"
		errors=$(tagged error "$output")
		[ "$errors" ] || continue
		if [ "$task" = reassign ]; then
			printf '%s\n' "failed - database $database: $(first_line "$errors")"
			continue
		fi
		printf '%s\n' "$rows" | errors=$errors awk -v database="$database" '
			BEGIN { count = split(ENVIRON["errors"], errors, "\n") }
			$2 "" == database "" {
				for (i = 1; i <= count; i++) {
					name = errors[i]
					if (sub(/^failed to create extension /, "", name) && sub(/: .*/, "", name) && !index("," $8 ",", "," name ",")) continue
					print "failed " $1 " account " $1 ": database " database ": " errors[i]
					break
				}
			}'
	done
}

# A row ends with its extensions only if it has any.
rows=$(printf '%s\n' "$rows" | awk 'NF { print $0 (NF == 7 ? " -" : "") }')
probe "$@"
[ -z "$is_first_load" ] || examine_first_load "$@"
choose_template "$@"
dropping=true created="" inherited=""
[ "$mode" = check ] || [ -z "$replicas" ] || dropping=false
reconcile_accounts "$@"
collect "$tasks"
case $tasks in *"heir "*) [ -z "$(tagged heir "$tasks")" ] || inherit "$@" ;; esac
if [ "$inherited" ]; then
	reconcile_accounts "$@"
	add_failures "$(tagged failed "$tasks")"
	inherited=""
fi
evicted='' again=''
if [ "$dropping" = false ] && evicted=$(tagged evicted "$tasks") && [ "$evicted" ]; then
	evict_from_replicas "$@"
	again=$dropping
fi
results=$(reconcile_objects "$@") || exit
collect "$results"
# Closed roles can be dropped once they own nothing.
case $tasks in *"reassign "*) again=true ;; esac
if [ "$again" = true ]; then
	reconcile_accounts "$@"
	add_failures "$(tagged failed "$tasks")"
fi
case $mode$tasks in check*warning* | check*fault*) printf '%s\n' "$tasks" | sed -nE 's/^(warning|fault) /grid-\1: /p' ;; esac
# A push inspects only these again, or else all.
[ "$mode${GRID_VERDICTS-}$failures" != load1 ] || echo "created databases: [${created% }]"
finish
