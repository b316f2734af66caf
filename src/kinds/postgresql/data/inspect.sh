# shellcheck shell=sh disable=SC2154
# Reports on a server's databases. Nothing here changes them, and a damaged database is an answer, not an error.

# The number of a copy is the fifth word in the comment of its write role.
# A database that no mesh created counts as that of another mesh which writes to it.
origin_sql="SELECT
	coalesce((SELECT nullif(split_part(comment, ' ', 5), '') FROM $roles WHERE rolname = :'writer'), '-') AS number,
	coalesce((SELECT coalesce((
		SELECT split_part(comment, ' ', 1) FROM $roles WHERE comment ~ '^grid[.]' AND (oid = datdba OR (
			rolname <> :'writer' AND split_part(comment, ' ', 2) = 'write' AND split_part(comment, ' ', 3) = :'db'
			AND oid IN (SELECT roleid FROM pg_auth_members WHERE pg_get_userbyid(member) <> current_user)))
		ORDER BY oid <> datdba LIMIT 1), 'none') FROM pg_database WHERE datname = :'db'), '-') AS creator"

# An unreadable database ends the batch, and each one then gets sessions of its own.
batch_inspect() {
	if found=$(print_inspections | batch_session 2>/dev/null) && [ "$found" ]; then
		printf '%s\n' "$found"
	else
		each_database on_inspect
	fi
}
# The catalogs of roles and databases are the same in every database, and a query costs less in a session that has
# run it before.
print_inspections() {
	position=0 && each_database print_origin
	position=0 && each_database print_content
}
print_origin() {
	position=$((position + 1))
	print_selection
	printf '%s\n' "SELECT number || ' ' || creator AS origin_$position, creator <> '-' AS exists_$position
		FROM ($origin_sql) origin \\gset"
}
print_content() {
	position=$((position + 1))
	print_selection
	printf '%s\n' "\\if :exists_$position" '\connect :"db"' "$session_settings" \
		"SELECT 'found', :'db', :'origin_$position', ($has_content);"
	[ -z "${describes-}" ] || print_description
	printf '%s\n' '\else' "SELECT 'found', :'db', :'origin_$position', 0;" '\endif'
}
on_inspect() {
	found=$(sql "$origin_sql") || return
	case ${found#* } in
	-) content=0 ;;
	"$mark") content=$(sql_in "$db" "$has_content" 2>/dev/null || content_after_failure) || return ;;
	*) content=$(sql_in "$db" "$has_content" 2>/dev/null) || content=1 ;;
	esac
	echo "found $db $found $content"
}

# A database that stays unreadable on a working server may have data, unless a push stopped while creating it.
content_after_failure() {
	is_unused=$(sql "SELECT NOT datallowconn AND datacl IS NULL FROM pg_database WHERE datname = :'db'") || return
	if [ "$is_unused" = t ]; then
		echo 0
	elif ! { error=$(sql_in "$db" "$has_content" 2>&1 >&3); } 3>&1; then
		case $error in *'too many clients'* | *'connection slots'*) fail "$error" ;; esac
		has_database "$db" || fail "$error"
		note "warning: the database $db cannot be read: $(one_line "$error")"
		echo 1
	fi
}

# A database counts as marked if a role of a mesh owns it, or has it in its comment.
# A name becomes a connection string, because psql would take one with an equals sign for such a string.
# shellcheck disable=SC2030
batch_unmarked() (
	db="" stem="" writer=""
	candidates=$(sql "SELECT CASE WHEN strpos(datname, chr(10)) > 0 THEN 'unmarked ' || translate(datname, chr(10), '?')
		ELSE 'dbname=''' || replace(replace(datname, chr(92), repeat(chr(92), 2)), '''', chr(92) || '''') || '''' END
		FROM pg_database WHERE datallowconn AND NOT datistemplate AND has_database_privilege(oid, 'CONNECT')
		AND datname !~ '[.]((new|old|try)-|copy-[0-9]{8}-[0-9]{6}-)[0-9-]+\$' AND NOT EXISTS (SELECT FROM $roles
			WHERE comment ~ '^grid[.]' AND (roles.oid = datdba OR split_part(comment, ' ', 3) = datname))
		ORDER BY datname") || exit
	printf '%s\n' "$candidates" | while IFS= read -r candidate; do
		case $candidate in
		unmarked*) printf '%s\n' "$candidate" ;;
		# A managed server refuses logins to its own databases.
		dbname=*) sql_in "$candidate" "SELECT 'unmarked', current_database()
			WHERE EXISTS (SELECT FROM $relations AND relkind IN ('r', 'p'))" 2>/dev/null || : ;;
		esac
	done
)

batch_replaced() { each_database print_replaced | batch_session; }
# shellcheck disable=SC2031 # each_database sets it
print_replaced() {
	printf '%s\n' "\\set stem '$stem'" "SELECT CASE part[2] WHEN 'old' THEN 'replaced' ELSE 'beside' END,
		coalesce(CASE WHEN has_database_privilege(oid, 'CONNECT') THEN pg_database_size(oid) END, 0), datname
		FROM pg_database, regexp_match(datname, '^(.*)[.](old|copy)-[0-9-]+\$') part WHERE part[1] = :'stem' ORDER BY datname;"
}

# A dump under another application name shows by the statement with which pg_dump reads a table.
on_dumps() {
	sql "SELECT 'dumps', :'db', count(*) FROM pg_stat_activity WHERE datname = :'db'
		AND (application_name = 'pg_dump' OR (xact_start IS NOT NULL AND query ~ '^COPY .* TO stdout;\$'))"
}
