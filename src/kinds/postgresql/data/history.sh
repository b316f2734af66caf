# shellcheck shell=sh disable=SC2154,SC2034,SC2016
# Lets a dump load although its definitions were accepted in another order, on other rows or with another search_path.
# Every row is kept, and every constraint still applies to new rows.

# The schemas in which the application finds an unqualified name.
configured_path="(SELECT string_agg(value, ', ' ORDER BY role NULLS FIRST) FROM $settings
	WHERE name = 'search_path' AND value NOT IN ('', '\"\"'))"
default_path="concat_ws(', ', 'public', :'details'::jsonb->>'extension_schemas')"

# Prints the settings of the sessions that run the dump. The text of a money value depends on lc_monetary.
# As a replica, a session refreshes materialized views without firing the event triggers that it has just created.
print_load_settings="SELECT format('SELECT FROM pg_catalog.set_config(%L, %L, false);', name, value) FROM (VALUES
	('search_path', concat_ws(', ', 'pg_catalog', $configured_path, $default_path)),
	('lc_monetary', :'details'::jsonb->>'lc_monetary'),
	('session_replication_role', CASE WHEN current_setting('is_superuser')::bool THEN 'replica' END),
	('transaction_timeout', '0'), ('idle_session_timeout', '0')
) wanted (name, value) WHERE value <> current_setting(name, true);"

# From version 17, indexes and materialized views ignore the session's search_path, but not a function's own.
# Prints the statements that remove it again. A setting prevents inlining, without which an index accepts no SQL
# function that lacks IMMUTABLE.
pin_functions="CREATE TEMP TABLE pinned AS
	SELECT o.oid::regprocedure::text AS name,
		concat_ws(', ', 'pg_catalog', $configured_path, quote_ident(nspname), $default_path) AS path
	FROM pg_language l, $routines AND l.oid = prolang AND prokind = 'f' AND lanname NOT IN ('c', 'internal')
		AND NOT EXISTS (SELECT FROM unnest(proconfig) setting WHERE starts_with(setting, 'search_path='))
		AND (lanname <> 'sql' OR provolatile = 'i' OR (:SERVER_VERSION_NUM >= 170000
			AND o.oid IN (SELECT refobjid FROM pg_depend WHERE classid = 'pg_rewrite'::regclass)));
	SELECT format('ALTER FUNCTION %s RESET search_path;', name) FROM pinned;
	SELECT format('DO %L', format('BEGIN PERFORM pg_catalog.set_config(''search_path'', %L, true);
		ALTER FUNCTION %s SET search_path FROM CURRENT; END', path, name)) FROM pinned \\gexec"

# A check that calls a function may read a table that is still empty, or the clock, or have changed since a row passed.
# Drops such checks, and prints the statements that add them after the rows. A domain inside an array or a row type
# accepts no new check, so it keeps its own.
defer_checks="CREATE TEMP TABLE deferred AS
	SELECT format('ALTER %s %s DROP CONSTRAINT %I', kind, subject, conname) AS removal,
		format('ALTER %s %s ADD CONSTRAINT %I %s', kind, subject, conname, pg_get_constraintdef(c.oid)) AS addition,
		format('COMMENT ON CONSTRAINT %I ON %s %s IS %L', conname, nullif(kind, 'TABLE'), subject,
			obj_description(c.oid, 'pg_constraint')) AS comment,
		format('grid-note: rows of %s violate the constraint %I on %s, so it is restored as NOT VALID',
			:'db', conname, subject) AS warning
	FROM pg_constraint c JOIN (
		SELECT o.oid, 0, 'TABLE', o.oid::regclass::text FROM $relations AND relkind IN ('r', 'p')
		UNION ALL SELECT 0, o.oid, 'DOMAIN', o.oid::regtype::text
		FROM pg_type o JOIN pg_namespace n ON n.oid = typnamespace WHERE $own AND typtype = 'd'
	) subjects (conrelid, contypid, kind, subject) USING (conrelid, contypid)
	WHERE contype = 'c' AND convalidated AND coninhcount = 0 AND (conbin::text ~ 'SQLVALUEFUNCTION' OR EXISTS (
		SELECT FROM regexp_matches(conbin::text, 'funcid ([0-9]+)', 'g') id JOIN pg_proc p ON p.oid = id[1]::oid
		WHERE p.oid >= 16384 OR provolatile <> 'i'));"
drop_deferred_checks="DO \$\$ DECLARE pending CURSOR FOR SELECT * FROM deferred FOR UPDATE; BEGIN
		FOR item IN pending LOOP
			BEGIN
				EXECUTE item.removal; EXECUTE item.addition; EXECUTE item.removal;
			EXCEPTION WHEN feature_not_supported THEN
				DELETE FROM deferred WHERE CURRENT OF pending;
			END;
		END LOOP;
	END \$\$;
	SET search_path = pg_catalog, pg_temp;
	SELECT format('DO %L; %s;', format('BEGIN EXECUTE %L;
		EXCEPTION WHEN integrity_constraint_violation OR data_exception OR raise_exception
			OR syntax_error_or_access_rule_violation THEN
		EXECUTE %L; RAISE INFO USING MESSAGE = %L; END', addition, addition || ' NOT VALID', warning), comment)
	FROM deferred"

# Rows that were written with triggers disabled can violate a foreign key. Filters the section post-data, in which a key
# is a comment, an empty line and a statement of two lines.
tolerate_orphans() {
	LC_ALL=C awk -v quote="\$grid_$(echo "$tag" | tr - _)\$" '
		/^-- Name: .*; Type: FK CONSTRAINT; / { comment = NR }
		comment && NR == comment + 3 && /^ALTER TABLE ONLY / {
			table = $0
			getline
			if (/^ +ADD CONSTRAINT .* FOREIGN KEY .* REFERENCES .*;$/ && !/NOT (VALID|ENFORCED);$/) {
				key = table substr($0, 1, length($0) - 1)
				print "DO " quote " BEGIN " key "; EXCEPTION WHEN foreign_key_violation THEN " key " NOT VALID;"
				print "RAISE INFO $$grid-note: a foreign key is restored as NOT VALID: %$$, SQLERRM; END " quote ";"
				next
			}
			print table
		}
		{ print }'
}
