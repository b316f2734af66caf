# shellcheck shell=sh disable=SC2154,SC2016
# Copies PostgreSQL databases. A transfer renames the database to $old, which shuts out every role, and fills $new.
#
# The number of a copy is the fifth word in the comment of its write role.
tool() { command=$(eval "sibling psql=$1 $client") && shift && eval "$command" '-w "$@"'; }
# Runs its input in database $1. The owner of a database can set defaults for the settings.
session() {
	{ echo "SET search_path = pg_catalog, pg_temp; SET ROLE NONE; SET client_min_messages = warning; SET statement_timeout = 0;
SET default_transaction_read_only = off; SET lock_timeout = '60s';" && cat; } |
		eval "$client" '-XqtAw -F " " -d "$1" -v ON_ERROR_STOP=1 -v SHOW_CONTEXT=never -v mark="$mark" -v db="$db" -v writer="$writer"' \
			'-v old="$stem.old-$tag" -v new="$stem.new-$tag" -v loader="$stem.own-$tag"'
}
sql_in() { printf '%s\n' "$2" | session "$1"; }
sql() { sql_in "${PGDATABASE:-postgres}" "$1"; }
selected() { if [ "$copy" = live ]; then echo "$db"; else echo "$stem.$copy-$tag"; fi; }
has_database() { answer=$(sql "SELECT count(*) FROM pg_database WHERE datname = '$1'") && [ "$answer" ] || exit 1; [ "$answer" = 1 ]; }

own="n.nspname !~ '^(pg_|information_schema\$)' AND NOT EXISTS (SELECT FROM pg_depend WHERE objid = o.oid AND deptype = 'e')"
relations="pg_class o JOIN pg_namespace n ON n.oid = relnamespace WHERE $own"
routines="pg_proc o JOIN pg_namespace n ON n.oid = pronamespace WHERE $own"
has_content="SELECT (EXISTS (SELECT FROM $relations) OR EXISTS (SELECT FROM $routines) OR EXISTS (SELECT FROM pg_largeobject_metadata))::int"
drop_largest="SELECT format('DROP TABLE IF EXISTS %s CASCADE', o.oid::regclass)
FROM $relations AND relkind = 'r' ORDER BY pg_total_relation_size(o.oid) DESC LIMIT 10 \\gexec"
roles="(SELECT *, coalesce(shobj_description(oid, 'pg_authid'), '') AS comment FROM pg_roles) roles"
create_writer="SELECT format('CREATE ROLE %1\$I; COMMENT ON ROLE %1\$I IS %2\$L', :'writer', concat_ws(' ', :'mark', 'write', :'db'))
WHERE :'writer' NOT IN (SELECT rolname FROM pg_roles) \\gexec
SELECT format('GRANT %I TO CURRENT_USER', :'writer') WHERE NOT pg_has_role(:'writer', 'USAGE') \\gexec"

# A database that no mesh created counts as that of another mesh which writes to it.
on_inspect() {
	found=$(sql "SELECT coalesce((SELECT nullif(split_part(comment, ' ', 5), '') FROM $roles WHERE rolname = :'writer'), '-'),
coalesce((SELECT coalesce((SELECT split_part(comment, ' ', 1) FROM $roles WHERE comment ~ '^grid[.]' AND (oid = datdba OR (rolname <> :'writer'
  AND split_part(comment, ' ', 2) = 'write' AND split_part(comment, ' ', 3) = :'db'
  AND oid IN (SELECT roleid FROM pg_auth_members WHERE pg_get_userbyid(member) <> current_user))) ORDER BY oid <> datdba LIMIT 1), 'none')
  FROM pg_database WHERE datname = :'db'), '-')") || return
	content=0
	[ "${found#* }" = - ] || content=$(sql_in "$db" "$has_content") || { [ "${found#* }" != "$mark" ] && content=1; } || return
	echo "found $db $found $content"
}
on_mark() { sql "$create_writer
SELECT format('COMMENT ON ROLE %I IS %L', :'writer', concat_ws(' ', :'mark', 'write', :'db', '-', $number)) \\gexec"; }
# As a load would.
on_create() { sql "$create_writer
CREATE DATABASE :\"db\" OWNER :\"writer\"; REVOKE ALL ON DATABASE :\"db\" FROM PUBLIC;"; }

# Without superuser rights, only a member can end the sessions of a role. The rename fails while one remains.
on_shut() {
	has_database "$db" || return 0
	for _ in 1 2 3 4 5 6; do
		error=$(sql "ALTER DATABASE :\"db\" ALLOW_CONNECTIONS false;
SELECT DISTINCT format('GRANT %I TO CURRENT_USER', usename) FROM pg_stat_activity JOIN $roles ON rolname = usename
WHERE datname = :'db' AND NOT pg_has_role(usename, 'USAGE') AND split_part(comment, ' ', 1) = :'mark' \\gexec
SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = :'db' AND usename IS NOT NULL \\gset
BEGIN; ALTER DATABASE :\"db\" RENAME TO :\"old\"; ALTER DATABASE :\"old\" ALLOW_CONNECTIONS true; COMMIT;" 2>&1) && return
	done
	fail "$error"
}

# Prints what a dump lacks: the properties of the database, and the roles that it names.
on_describe() {
	sql_in "$(selected)" "SELECT encode(convert_to(json_build_object('owner', pg_get_userbyid(datdba),
'options', format('ENCODING %L LC_COLLATE %L LC_CTYPE %L', pg_encoding_to_char(encoding), datcollate, datctype) || CASE j->>'datlocprovider'
  WHEN 'i' THEN format(' LOCALE_PROVIDER icu ICU_LOCALE %L', coalesce(j->>'datlocale', j->>'daticulocale'))
  WHEN 'b' THEN format(' LOCALE_PROVIDER builtin BUILTIN_LOCALE %L', j->>'datlocale') ELSE '' END,
'grants', ARRAY(SELECT format('GRANT %s ON DATABASE %%I TO %s', privilege_type, replace(CASE grantee WHEN 0 THEN 'PUBLIC'
  ELSE grantee::regrole::text END, '%', '%%')) FROM aclexplode(coalesce(datacl, acldefault('d', datdba)))),
'settings', ARRAY(SELECT json_build_array(CASE WHEN setrole <> 0 THEN pg_get_userbyid(setrole) END, unnest(setconfig))
  FROM pg_db_role_setting WHERE setdatabase = d.oid),
'roles', ARRAY(SELECT DISTINCT jsonb_build_array(rolname, comment, deptype) FROM pg_shdepend JOIN $roles ON roles.oid = refobjid
  WHERE dbid = d.oid OR (classid = d.tableoid AND objid = d.oid)))::text, 'UTF8'), 'hex')
FROM pg_database d, to_jsonb(d) j WHERE datname = current_database()"
}
on_dump() { tool pg_dump --format=custom --compress=0 --lock-wait-timeout=300s -d "$(selected)"; }
on_summarize() {
	sql_in "$(selected)" "SET row_security = off;
SELECT format('SELECT %L, count(*) FROM ONLY %s', 'rows of ' || o.oid::regclass, o.oid::regclass) FROM $relations AND relkind = 'r' \\gexec
SELECT 'relations', count(*) FROM $relations; SELECT 'routines', count(*) FROM $routines;
SELECT 'triggers', count(*) FROM pg_trigger WHERE NOT tgisinternal;
SELECT 'sequence', sequencename, last_value FROM pg_sequences WHERE last_value IS NOT NULL"
}

# PostgreSQL stops, and cannot start again, when its write-ahead log finds the disk full. Only a superuser sees that disk.
on_load() {
	wal=$(sql "SELECT setting || '/pg_wal/' FROM pg_settings WHERE name = 'data_directory' AND inet_server_addr() IS NOT DISTINCT FROM inet_client_addr()") || return
	# A check for 0 MiB passes whenever the server can run the command.
	[ -d "$wal" ] || [ "$(check_disk_on_server 0)" = 00000 ] || { create_and_load; return; }
	too_full="less than $reserve_mib MiB is left on the disk of the write-ahead log, and PostgreSQL stops when that disk is full"
	has_reserve || fail "$too_full"
	stop_load_at_reserve >/dev/null 2>&1 &
	output=$(create_and_load 2>&1)
	status=$?
	{ kill $!; ! wait $!; } 2>/dev/null || fail "$(printf '%s\n' "$output" | grep '^grid-note:')" "the load was stopped: $too_full"
	printf '%s\n' "$output" >&2
	return $status
}
reserve_mib=256
fail_below_reserve='NR == 2 && $4 < reserve * 1024 { exit 1 }'
has_reserve() {
	if [ -d "$wal" ]; then
		df -Pk "$wal" 2>/dev/null | awk -v reserve=$reserve_mib "$fail_below_reserve"
	else
		[ "$(check_disk_on_server $reserve_mib)" != 38000 ]
	fi
}
# For a server in a container or on another machine. Prints the SQLSTATE: 00000 if $1 MiB are left, 38000 if the command failed.
check_disk_on_server() {
	sql "SHOW is_superuser \\gset
\\if :is_superuser
\\set ON_ERROR_STOP off
COPY (SELECT WHERE false) TO PROGRAM 'df -Pk pg_wal/ | awk -v reserve=$1 ''$fail_below_reserve''';
\\echo :SQLSTATE
\\endif" 2>/dev/null
}
# Runs beside the load until it is killed. Exit 0 means that it stopped the load.
stop_load_at_reserve() {
	while has_reserve || ! has_database "$stem.new-$tag"; do kill -0 $$ && sleep 0.1 || return; done
	trap '' TERM
	sql "ALTER DATABASE :\"new\" ALLOW_CONNECTIONS false;
SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = :'new' AND usename IS NOT NULL;" || :
}

# With $is_same, objects keep their owners and privileges. Otherwise they name another mesh's roles, so the writer gets them.
create_and_load() {
	read -r details
	with_details="SELECT convert_from(decode('$details', 'hex'), 'UTF8') AS details, '$is_same' <> '' AS same \\gset
CREATE TEMP VIEW named AS SELECT role->>0 AS name, role->>1 AS comment, role->>2 AS use FROM jsonb_array_elements(:'details'::jsonb->'roles') role
WHERE :'same' OR role->>2 = 'r';"
	created=$(sql "$with_details $create_writer
SELECT DISTINCT name FROM named WHERE name NOT IN (SELECT rolname FROM pg_roles) AND split_part(comment, ' ', 1) <> :'mark';
SELECT DISTINCT format('CREATE ROLE %1\$I; COMMENT ON ROLE %1\$I IS %2\$L', name, CASE WHEN :'same' THEN comment END)
FROM named WHERE name NOT IN (SELECT rolname FROM pg_roles) \\gexec
SELECT DISTINCT format('GRANT %I TO CURRENT_USER', name) FROM named WHERE use = 'o' AND NOT pg_has_role(name, 'USAGE') \\gexec
SELECT format('CREATE DATABASE %I OWNER %I TEMPLATE template0 %s', :'new', CASE WHEN :'same' THEN d->>'owner' ELSE :'writer' END, d->>'options')
FROM (SELECT :'details'::jsonb AS d) details \\gexec
REVOKE ALL ON DATABASE :\"new\" FROM PUBLIC;
SELECT format('CREATE ROLE %I SUPERUSER', :'loader') WHERE NOT :'same' AND current_setting('is_superuser')::bool \\gexec") || return
	[ -z "$created" ] || note "$db names roles that this server lacked, and that now exist without a login: $(echo "$created" | tr '\n' ' ')"
	role=$(sql "SELECT coalesce((SELECT rolname FROM pg_roles WHERE rolname = :'loader'), :'writer')") || return
	# A server with a full disk can refuse every login, so the session that frees the space of a failed load starts before the load.
	outcome=$({
		{
			printf '%s\n' "SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'idle_session_timeout';"
			if restore_dump >&2; then echo loaded >&3; else printf '%s\n' "$drop_largest"; fi
		} | session "$stem.new-$tag" >/dev/null 2>&1
	} 3>&1)
	[ "$outcome" = loaded ]
}
restore_dump() {
	set -- --exit-on-error -d "$stem.new-$tag"
	[ "$is_same" ] || set -- "$@" --no-owner --no-acl --no-subscriptions --no-tablespaces --role="$role"
	tool pg_restore "$@" && sql_in "$stem.new-$tag" "$with_details
SELECT format('ALTER ROUTINE %s OWNER TO CURRENT_USER', oid::regprocedure) FROM pg_proc
WHERE pg_get_userbyid(proowner) = :'loader' AND oid IN (SELECT objid FROM pg_depend WHERE deptype = 'e')
UNION ALL SELECT format('ALTER EVENT TRIGGER %I OWNER TO CURRENT_USER', evtname) FROM pg_event_trigger WHERE NOT :'same' \\gexec
SELECT format('REASSIGN OWNED BY %1\$I TO %2\$I; DROP ROLE %1\$I', rolname, :'writer') FROM pg_roles WHERE rolname = :'loader' \\gexec
SELECT format(statement, :'new') FROM jsonb_array_elements_text(:'details'::jsonb->'grants') statement WHERE :'same' \\gexec
SELECT format('ALTER %s DATABASE %I SET %I = %s', 'ROLE ' || quote_ident(role) || ' IN', :'new', name,
  CASE WHEN name ~ '^(search_path|temp_tablespaces)\$|_libraries\$' THEN value ELSE quote_literal(value) END)
FROM (SELECT s->>0 AS role, split_part(s->>1, '=', 1) AS name, substr(s->>1, strpos(s->>1, '=') + 1) AS value
  FROM jsonb_array_elements(:'details'::jsonb->'settings') s WHERE s->>0 IS NULL OR (:'same' AND s->>0 IN (SELECT rolname FROM pg_roles))
  UNION SELECT rolname, 'role', :'writer' FROM $roles WHERE starts_with(comment, :'mark' || ' login')
  AND oid IN (SELECT member FROM pg_auth_members WHERE pg_get_userbyid(roleid) = :'writer')) settings WHERE value <> '\"\"' \\gexec
SET client_min_messages = error; ANALYZE;"
}

on_undo() {
	# DROP DATABASE makes a checkpoint before it frees any space, and on a full disk that stops the server.
	! has_database "$stem.new-$tag" || sql_in "$stem.new-$tag" "$drop_largest" >/dev/null 2>&1
	sql "DROP DATABASE IF EXISTS :\"new\" WITH (FORCE); DROP ROLE IF EXISTS :\"loader\";
SELECT format('ALTER DATABASE %I ALLOW_CONNECTIONS true', datname) FROM pg_database WHERE datname = :'db' AND NOT datallowconn \\gexec" || return
	has_database "$stem.old-$tag" || return 0
	! has_database "$db" || { note "the earlier copy of $db stays in the database $stem.old-$tag" && return; }
	sql "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = :'old' AND usename IS NOT NULL \\gset
ALTER DATABASE :\"old\" RENAME TO :\"db\";"
}
on_finish() {
	! has_database "$stem.new-$tag" || sql "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = :'new' AND usename IS NOT NULL \\gset
ALTER DATABASE :\"new\" RENAME TO :\"db\";" || return
	has_database "$db" || fail "the copy of $db has disappeared"
	on_mark || return
	has_database "$stem.old-$tag" || return 0
	content=$(sql_in "$stem.old-$tag" "$has_content") || return
	[ "$content" = 0 ] && sql 'DROP DATABASE :"old" WITH (FORCE)' || note "the replaced copy of $db is kept as the database $stem.old-$tag"
}
on_retire() { note "the old copy of $db is kept as the database $stem.old-$tag"; }
run_action
