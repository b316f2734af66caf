# shellcheck shell=sh disable=SC2154,SC2034,SC2016
# Sessions and SQL fragments for the other data scripts. No default that a database's owner can set affects a session.

# The copy that a load fills: `new` in a transfer, and `try` in a rehearsal.
scratch=new
copy_name() { if [ "$1" = live ]; then echo "$db"; else echo "$stem.$1-$tag"; fi; }

session_settings="SET statement_timeout = 0; SET search_path = pg_catalog, pg_temp; SET ROLE NONE;
	SET client_min_messages = warning; SET default_transaction_read_only = off; SET lock_timeout = '60s';
	SET standard_conforming_strings = on; SET quote_all_identifiers = off; SET jit = off;
	SELECT count(set_config(name, '0', false)) FROM unnest('{idle_session_timeout,transaction_timeout}'::text[])
	name WHERE current_setting(name, true) <> '0' \\gset"
# Runs its input, which must start with $session_settings, in database $1.
run_psql() {
	eval "$client" '-XqtAw -F " " -d "$1" -v ON_ERROR_STOP=1 -v SHOW_CONTEXT=never' \
		'-v mark="$mark" -v db="$db" -v stem="$stem" -v writer="$writer"' \
		'-v old="$stem.old-$tag" -v new="$stem.$scratch-$tag" -v loader="$stem.own-$tag"'
}
session() { { printf '%s\n' "$session_settings" && cat; } | run_psql "$1"; }
sql_in() { printf '%s\n' "$session_settings" "$2" | run_psql "$1"; }
sql() { sql_in "${PGDATABASE:-postgres}" "$1"; }
sql_in_new() { sql_in "$stem.$scratch-$tag" "$1"; }
# Runs its input, which names each database with `print_selection`. Starting psql costs more than most statements.
batch_session() { db="" stem="" writer="" session "${PGDATABASE:-postgres}"; }
print_selection() { printf '%s\n' "\\set db '$db'" "\\set writer '$writer'"; }

has_database() {
	answer=$(sql "SELECT count(*) FROM pg_database WHERE datname = '$1'") || exit
	[ "$answer" ] || fail "psql ran no statements; \`client\` must forward standard input"
	[ "$answer" = 1 ]
}
one_line() { printf '%s' "$1" | tr -s '\n ' ' '; }
note_each() { printf '%s\n' "$1" | sed -n 's/^./grid-note: &/p' >&2; }

# Changes to the programs of major version $1, if a distribution's package has them and they reach the same server.
use_version() {
	[ "${program-}" ] || return
	identify='SELECT pg_postmaster_start_time()'
	for directory in "/usr/lib/postgresql/$1/bin" "/usr/pgsql-$1/bin"; do
		[ -x "$directory/pg_dump" ] || continue
		other=$(eval "with_program $directory/psql $client")
		[ "$(client=$other && sql "$identify" 2>/dev/null)" = "$(sql "$identify")" ] || continue
		client=$other program=$directory/psql
		return 0
	done
	return 1
}
with_program() {
	replacement=$1
	shift
	for argument; do
		if [ "$argument" = "$program" ]; then quote "$replacement"; else quote "$argument"; fi
	done
}

# The object `o` in the schema `n` belongs neither to the system nor to an extension.
user_schema="n.nspname !~ '^(pg_|information_schema\$)'"
outside_extensions="NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (o.tableoid, o.oid, 'e'))"
own="$user_schema AND $outside_extensions"
relations="pg_class o JOIN pg_namespace n ON n.oid = relnamespace WHERE $own"
routines="pg_proc o JOIN pg_namespace n ON n.oid = pronamespace WHERE $own"
roles="(SELECT *, coalesce(shobj_description(oid, 'pg_authid'), '') AS comment FROM pg_roles) roles"
subscriptions="pg_subscription WHERE subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())"
has_content="SELECT (EXISTS (SELECT FROM $relations) OR EXISTS (SELECT FROM $routines)
	OR EXISTS (SELECT FROM pg_largeobject_metadata))::int"
create_writer="
	SELECT format('CREATE ROLE %1\$I; COMMENT ON ROLE %1\$I IS %2\$L', :'writer', :'mark' || ' write ' || :'db')
	WHERE :'writer' NOT IN (SELECT rolname FROM pg_roles) \\gexec
	SELECT format('GRANT %I TO CURRENT_USER', :'writer') WHERE NOT pg_has_role(:'writer', 'USAGE') \\gexec"
# Continues with the name of a database.
end_sessions_in="SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename IS NOT NULL AND datname ="
# The options of CREATE DATABASE for the row `d` of pg_database. `j` is that row as JSON, since the columns vary.
locale_options="format('ENCODING %L LC_COLLATE %L LC_CTYPE %L', pg_encoding_to_char(encoding), datcollate, datctype)
	|| CASE j->>'datlocprovider'
		WHEN 'i' THEN format(' LOCALE_PROVIDER icu ICU_LOCALE %L', coalesce(j->>'datlocale', j->>'daticulocale'))
		WHEN 'b' THEN format(' LOCALE_PROVIDER builtin BUILTIN_LOCALE %L', j->>'datlocale')
		ELSE '' END
	|| coalesce(' ICU_RULES ' || quote_literal(j->>'daticurules'), '')"
