# shellcheck shell=sh disable=SC2154,SC2034
# Gives the new copy the properties in its description. Its sort order differs from the source's only with --force.

read_description() {
	read -r details
	use_details
}
# Sets $with_details, which defines psql's variables `details` and `same`.
use_details() {
	case $details in '' | *[!0-9a-f]*) fail "the description of $db is invalid" ;; esac
	with_details="SELECT convert_from(decode('$details', 'hex'), 'UTF8') AS details, '$is_same' <> '' AS same \\gset
	"
}
description="(SELECT :'details'::jsonb AS d) description"
settings="(SELECT s->>0 AS role, split_part(s->>1, '=', 1) AS name, substr(s->>1, strpos(s->>1, '=') + 1) AS value
	FROM jsonb_array_elements(:'details'::jsonb->'settings') s) settings"

create_database() {
	error=$(create_with_options "d->>'options'" 2>&1) && return
	printf '%s\n' "$error" | grep -qiE 'locale|icu' || fail "$error"
	accept_missing_locale "$error"
	encoding="substring(d->>'options' FROM '^ENCODING [^ ]+')"
	language="substring(d->>'options' FROM '.*(?:LC_COLLATE|ICU_LOCALE) .([a-z]{2,3}(?:[-_][A-Z]{2})?)')"
	# ICU has the rules of every language. The server's own locale suits only some encodings.
	create_with_options "format('%s LOCALE_PROVIDER icu ICU_LOCALE %L', $encoding, $language)" 2>/dev/null ||
		create_with_options "$encoding" 2>/dev/null ||
		create_with_options "$encoding || ' LOCALE ''C'''"
}

# $1 is an SQL expression. Without a provider, the database would inherit that of template0.
create_with_options() {
	sql "$with_details
		SELECT format('CREATE DATABASE %I OWNER %I TEMPLATE template0 %s %s %s', :'new',
			CASE WHEN :'same' THEN d->>'owner' ELSE :'writer' END, $1,
			CASE WHEN ($1) !~ ' LOCALE_PROVIDER ' AND :SERVER_VERSION_NUM >= 150000 THEN 'LOCALE_PROVIDER libc' END,
			(SELECT format('TABLESPACE %I', spcname) FROM pg_tablespace
				WHERE :'same' AND spcname = d->>'tablespace' AND has_tablespace_privilege(oid, 'CREATE')))
		FROM $description \\gexec
		REVOKE ALL ON DATABASE :\"new\" FROM PUBLIC"
}

# pg_catalog has collations only for the locales that were installed before the server, and a dump has none of them.
create_collations() {
	error=$(create_collations_as "format('(LOCALE = %L)', c->>1)" 2>&1) && return
	case $error in *locale*) accept_missing_locale "$error" ;; *) fail "$error" ;; esac
	create_collations_as "'FROM ' || coalesce(
		to_regcollation(quote_ident(translate(split_part(c->>1, '.', 1), '_', '-') || '-x-icu')), '\"C\"')"
}
create_collations_as() {
	sql_in_new "$with_details
		SELECT format('CREATE COLLATION pg_catalog.%I %s', c->>0, $1)
		FROM $description, jsonb_array_elements(d->'collations') c
		WHERE to_regcollation(quote_ident(c->>0)) IS NULL \\gexec"
}

# A list is stored with its quotes, and an empty one as "".
# lc_monetary gives stored amounts their currency and scale, so the source's applies even if it was a server's default.
set_properties() {
	sql_in_new "$with_details
		SELECT format(statement, :'new') FROM $description, jsonb_array_elements_text(d->'grants') statement
		WHERE :'same' \\gexec
		SELECT format('COMMENT ON DATABASE %I IS %L', :'new', d->>'comment'),
			format('ALTER DATABASE %I CONNECTION LIMIT %s', :'new', coalesce((d->>'connection_limit')::int, -1))
		FROM $description \\gexec
		SELECT format('ALTER DATABASE %I SET lc_monetary = %L', :'new', d->>'lc_monetary') FROM $description
		WHERE d->>'lc_monetary' <> current_setting('lc_monetary') \\gexec
		SELECT format('ALTER %s DATABASE %I SET %I = %s', 'ROLE ' || quote_ident(role) || ' IN', :'new', name, CASE
			WHEN name !~ '^(search_path|temp_tablespaces)\$|_libraries\$' THEN quote_literal(value)
			WHEN value IN ('', '\"\"') THEN quote_literal('')
			ELSE (SELECT string_agg(quote_literal(coalesce(replace(item[1], '\"\"', '\"'), lower(item[2]))), ', ')
				FROM regexp_matches(value, '\"((?:[^\"]|\"\")*)\"|([^\", ]+)', 'g') item) END)
		FROM (
			SELECT * FROM $settings WHERE CASE WHEN :'same' THEN role IS NULL OR role IN (SELECT rolname FROM pg_roles)
				ELSE role IS NULL AND name <> 'role' END
			UNION ALL SELECT rolname, 'role', :'writer' FROM $roles WHERE starts_with(comment, :'mark' || ' login')
				AND oid IN (SELECT member FROM pg_auth_members WHERE pg_get_userbyid(roleid) = :'writer')
		) wanted \\gexec"
}
