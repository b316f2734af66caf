# shellcheck shell=sh disable=SC2154,SC2016
# Describes and dumps a database. Each object that is known not to come back is reported as a problem.

# Prints the facts that a dump lacks, as JSON in hexadecimal. Older archives have only the first five keys.
on_describe() {
	answer=$(sql_in "$(copy_name "$copy")" "$describe_database; $find_problems;
		\\set ON_ERROR_STOP off
		$list_name_tests \\gexec
		$list_generation_tests \\gexec") || return
	printf '%s\n' "$answer" | sed -n '2,21s/^/grid-problem: /p' >&2
	printf '%s\n' "$answer" | sed -n 1p
}

# The statements that describe a database within its inspection, which spares it a session. They print nothing, and so
# leave it to `on_describe`, if it has a problem, needs a test of its rows, or is slow.
print_description() {
	printf '%s\n' '\set ON_ERROR_STOP off' "SET statement_timeout = '1s';" \
		"SELECT 'described', :'db', * FROM ($describe_database) description WHERE NOT EXISTS ($find_problems)
		AND NOT EXISTS ($list_name_tests) AND NOT EXISTS ($list_generation_tests);" '\set ON_ERROR_STOP on'
}

# The server's own pg_dump writes an archive that the programs of any such server can read.
use_server_programs() {
	[ "${program-}" != "/usr/lib/postgresql/${cluster_version-}/bin/psql" ] || return 0
	versions=$(sql 'SELECT :VERSION_NUM / 10000, :SERVER_VERSION_NUM / 10000') || return
	client_version=${versions% *} server_version=${versions#* }
	if [ "$client_version" != "$server_version" ] && ! use_version "$server_version"; then
		[ "$client_version" -lt "$server_version" ] ||
			note "the server has version $server_version, but restoring $db will need pg_restore $client_version"
	fi
}
dump_with() {
	use_server_programs || return
	command=$(eval "sibling psql=pg_dump $client") || return
	eval "PGAPPNAME=pg_dump $command" '-w --format=custom --compress=0 --lock-wait-timeout=300s' \
		'-d "$(copy_name "$copy")" "$@"'
}
on_dump() { dump_with; }
on_dump_schema() {
	running=$(sql_in "$db" "$running_subscriptions LIMIT 1") || return
	[ -z "$running" ] || problem "$running"
	dump_with --schema-only
}
running_subscriptions="SELECT format('the subscription %I still writes to %s; disable it for the move', subname, :'db')
	FROM $subscriptions AND subenabled"

# A role's use is its kind of dependency, or `m` for a user mapping.
describe_database="WITH named AS (
	SELECT refobjid AS oid, deptype::text AS use FROM pg_shdepend, pg_database d
	WHERE datname = current_database() AND refclassid = 'pg_authid'::regclass
		AND (dbid = d.oid OR (classid = d.tableoid AND objid = d.oid))
	UNION SELECT umuser, 'm' FROM pg_user_mappings
)
SELECT encode(convert_to(json_build_object(
	'owner', pg_get_userbyid(datdba),
	'options', $locale_options,
	'grants', ARRAY(
		SELECT format('GRANT %s ON DATABASE %%I TO %s%s', privilege_type,
			replace(CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, '%', '%%'),
			CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END)
		FROM aclexplode(coalesce(datacl, acldefault('d', datdba)))),
	'settings', ARRAY(
		SELECT json_build_array(CASE WHEN setrole <> 0 THEN pg_get_userbyid(setrole) END, unnest(setconfig))
		FROM pg_db_role_setting WHERE setdatabase = d.oid),
	'roles', ARRAY(SELECT json_build_array(rolname, comment, use) FROM named JOIN $roles USING (oid)),
	'memberships', ARRAY(
		SELECT DISTINCT jsonb_build_array(pg_get_userbyid(named.oid), access)
		FROM named, $roles, unnest('{write,read}'::text[]) access
		WHERE starts_with(comment || ' ', concat_ws(' ', :'mark', access, :'db', ''))
			AND named.oid <> 0 AND pg_has_role(roles.oid, named.oid, 'USAGE')),
	'comment', shobj_description(d.oid, 'pg_database'),
	'connection_limit', datconnlimit,
	'tablespace', (SELECT spcname FROM pg_tablespace WHERE oid = dattablespace),
	'lc_monetary', (
		SELECT current_setting('lc_monetary')
		FROM (SELECT atttypid FROM pg_attribute UNION ALL SELECT typbasetype FROM pg_type) used
		WHERE atttypid IN ('money'::regtype, 'money[]'::regtype) LIMIT 1),
	'collations', ARRAY(
		SELECT json_build_array(collname, collcollate) FROM pg_collation o
		WHERE collnamespace = 'pg_catalog'::regnamespace AND collprovider = 'c'
			AND oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)),
	'locales', ARRAY(
		SELECT DISTINCT unnest(ARRAY[collcollate, collctype]) FROM pg_collation
		WHERE collnamespace <> 'pg_catalog'::regnamespace AND collprovider = 'c'),
	'extension_schemas', (SELECT string_agg(DISTINCT extnamespace::regnamespace::text, ', ') FROM pg_extension)
)::text, 'UTF8'), 'hex')
FROM pg_database d, to_jsonb(d) j WHERE datname = current_database()"

# These queries call none of the database's functions, and read rows only for the rare types that name an object.
find_problems="
SELECT format('the extension pg_cron in %s installs only in the database that cron.database_name names, '
	'and grid loads a copy under another name', :'db') FROM pg_extension WHERE extname = 'pg_cron'
UNION ALL
SELECT format('the subscription %I in %s is left out, since only a superuser can dump it', subname, :'db')
FROM $subscriptions AND NOT current_setting('is_superuser')::bool
UNION ALL
$running_subscriptions AND current_database() = :'old'
UNION ALL
SELECT format('%s in %s is left out, since pg_dump skips the schema pg_catalog',
	pg_describe_object(o.tableoid, o.oid, 0), :'db')
FROM (SELECT tableoid, oid, pronamespace FROM pg_proc UNION ALL SELECT tableoid, oid, oprnamespace FROM pg_operator
	UNION ALL SELECT tableoid, oid, cfgnamespace FROM pg_ts_config
	UNION ALL SELECT tableoid, oid, dictnamespace FROM pg_ts_dict) o
WHERE o.oid >= 16384 AND pronamespace = 'pg_catalog'::regnamespace AND $outside_extensions
	AND EXISTS (SELECT FROM pg_depend WHERE (refclassid, refobjid) = (o.tableoid, o.oid))
UNION ALL
SELECT format('the language %I in %s is dumped without its handler, which is in pg_catalog', lanname, :'db')
FROM pg_language o JOIN pg_proc p ON p.oid = lanplcallfoid
WHERE pronamespace = 'pg_catalog'::regnamespace AND $outside_extensions
UNION ALL
SELECT DISTINCT format('%s in %s cannot be created again, since the function %s is no longer IMMUTABLE',
	pg_describe_object(classid, objid, objsubid), :'db', p.oid::regprocedure)
FROM pg_depend JOIN pg_proc p ON (refclassid, refobjid) = (p.tableoid, p.oid) JOIN pg_language l ON l.oid = prolang
WHERE provolatile <> 'i' AND lanname <> 'sql' AND (classid, objid) IN (
	SELECT 'pg_class'::regclass::oid, indexrelid FROM pg_index WHERE indisvalid
	UNION ALL SELECT d.tableoid, d.oid FROM pg_attrdef d JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
	WHERE attgenerated <> '')
UNION ALL
SELECT format('the column %s.%I in %s allows NULL, but a copy would inherit NOT NULL from %s',
	inhrelid::regclass, child.attname, :'db', inhparent::regclass)
FROM pg_inherits JOIN pg_attribute parent ON parent.attrelid = inhparent
JOIN pg_attribute child ON (child.attrelid, child.attname) = (inhrelid, parent.attname)
WHERE parent.attnotnull AND NOT child.attnotnull AND child.attnum > 0 AND :SERVER_VERSION_NUM < 180000"

# A table on which such a test cannot be planned must not prevent the dump.
list_name_tests="
SELECT format('SELECT %L FROM ONLY %s t WHERE t.%I::oid IN (%s) LIMIT 1',
	format('the column %s.%I in %s names %s, which a restore cannot look up', o.oid::regclass, attname, :'db', kind),
	o.oid::regclass, attname, unresolved)
FROM pg_attribute JOIN (VALUES
	('regclass'::regtype, 'an index', 'SELECT indexrelid FROM pg_index WHERE indexrelid >= 16384'),
	('regproc', 'an overloaded function', 'SELECT oid FROM pg_proc WHERE to_regproc(oid::regproc::text) IS NULL'),
	('regoper', 'an overloaded operator', 'SELECT oid FROM pg_operator WHERE to_regoper(oid::regoper::text) IS NULL')
) types (type, kind, unresolved) ON type = atttypid, $relations AND o.oid = attrelid AND relkind = 'r'"

# A restore computes a generated column again, and no row loads if its function now fails. The function runs as the
# table's owner, who cannot become the administrator again inside SECURITY DEFINER, and its transaction is rolled back.
list_generation_tests="
SELECT 'BEGIN',
	format('CREATE FUNCTION pg_temp.compute() RETURNS SETOF text SECURITY DEFINER SET search_path = %s
		LANGUAGE plpgsql AS %L', path, format('BEGIN EXECUTE %L; EXCEPTION WHEN insufficient_privilege THEN NULL;
		WHEN data_exception OR plpgsql_error OR syntax_error_or_access_rule_violation THEN RETURN NEXT %L; END',
		format('SELECT pg_catalog.count(%s) FROM ONLY %s', pg_get_expr(adbin, adrelid), o.oid::regclass),
		format('the generated column %s.%I in %s cannot be computed again, since its function fails on the rows',
			o.oid::regclass, attname, :'db'))),
	format('ALTER FUNCTION pg_temp.compute() OWNER TO %s', relowner::regrole),
	'SET TRANSACTION READ ONLY', 'SELECT pg_temp.compute()', 'ROLLBACK'
FROM pg_attrdef JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum),
	(SELECT string_agg(quote_ident(nspname), ', ' ORDER BY n.oid) AS path FROM pg_namespace n WHERE $user_schema) schemas,
	$relations AND o.oid = attrelid AND relkind = 'r' AND attgenerated = 's' AND EXISTS (
		SELECT FROM regexp_matches(adbin::text, 'funcid ([0-9]+)', 'g') id WHERE id[1]::oid >= 16384)"
