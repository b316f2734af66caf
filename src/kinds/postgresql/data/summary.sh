# shellcheck shell=sh disable=SC2154
# Summarizes a copy for the comparison of a move. Equal contents give equal lines on any server version, in any row or
# column order, and each line names its column or object.

on_summarize() {
	sql_in "$(copy_name "$copy")" "SET row_security = off; SET extra_float_digits = 3; SET bytea_output = hex;
		SET DateStyle = ISO; SET IntervalStyle = postgres; SET TimeZone = UTC; SET lc_monetary = 'C';
		$list_objects; $sum_large_objects; $sum_tables"
}

# The text of a definition varies with the version, so only names are compared. pg_dump skips invalid indexes.
# Constraints that the server derives for partitions or for NOT NULL get new names.
list_objects="SELECT 'database', :'db', $locale_options FROM pg_database d, to_jsonb(d) j
WHERE datname = current_database();
WITH tables AS (SELECT o.oid FROM $relations)
SELECT type, identity, state FROM (
	SELECT o.tableoid, o.oid, concat_ws(' ', relpersistence = 'u' AND relkind = 'r', relrowsecurity, relispopulated)
	FROM $relations AND o.oid NOT IN (SELECT indexrelid FROM pg_index WHERE NOT indisvalid)
		AND NOT EXISTS (SELECT FROM pg_index WHERE indexrelid = o.oid AND indrelid NOT IN (TABLE tables))
	UNION ALL SELECT o.tableoid, o.oid, hashtextextended(prosrc, 0)::text FROM $routines
		AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (o.tableoid, o.oid, 'i'))
	UNION ALL SELECT o.tableoid, o.oid,
		ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = o.oid ORDER BY enumsortorder)::text
	FROM pg_type o JOIN pg_namespace n ON n.oid = typnamespace WHERE $own AND typtype IN ('d', 'e', 'r')
	UNION ALL SELECT tableoid, oid, '' FROM pg_constraint
	WHERE conrelid IN (TABLE tables) AND contype NOT IN ('n', 't') AND conparentid = 0
	UNION ALL SELECT tableoid, oid, tgenabled::text FROM pg_trigger
	WHERE tgrelid IN (TABLE tables) AND NOT tgisinternal AND tgparentid = 0
	UNION ALL SELECT tableoid, oid, '' FROM pg_policy WHERE polrelid IN (TABLE tables)
	UNION ALL SELECT tableoid, oid, '' FROM pg_rewrite WHERE ev_class IN (TABLE tables)
	UNION ALL SELECT tableoid, oid, evtenabled::text FROM pg_event_trigger
	UNION ALL SELECT tableoid, oid, '' FROM pg_publication
	UNION ALL SELECT tableoid, oid, '' FROM pg_extension WHERE extname <> 'plpgsql'
) objects (catalog, id, state), pg_identify_object(catalog, id, 0);
SELECT format('SELECT %L, last_value, is_called FROM %s', 'value of ' || o.oid::regclass, o.oid::regclass)
FROM $relations AND relkind = 'S' \\gexec
"

# A large object can exceed the size of a value, so it is read in chunks.
chunk_bytes=1048576
sum_large_objects="WITH RECURSIVE chunks (id, next, size, hash) AS (
	SELECT oid, 0::bigint, $chunk_bytes, 0::bigint FROM pg_largeobject_metadata
	UNION ALL SELECT id, next + size, length(chunk), hashtextextended(concat_ws(' ', id, next, sha256(chunk)), 0)
	FROM (SELECT * FROM chunks WHERE size = $chunk_bytes) unfinished, lo_get(id, next, size) chunk
) SELECT 'large objects', count(DISTINCT id), sum(hash) FROM chunks"

# One scan adds up the hashes of each column, and those of whole rows, which show values that changed places.
# %L marks NULL and uses no cast of the database. The planner parses the SQL functions in a table's indexes, so the scan
# has every schema in its path, and names the schema of each function that it calls.
sum_tables="SELECT format('SET search_path = pg_catalog, %s pg_temp', (
		SELECT string_agg(quote_ident(nspname) || ',', ' ' ORDER BY nspname <> 'public', nspname)
		FROM pg_namespace n WHERE $user_schema)),
	format('SELECT pg_catalog.unnest(%L::text[]), pg_catalog.unnest(sums) FROM (
		SELECT ARRAY[%s pg_catalog.count(*), pg_catalog.sum(pg_catalog.hash_array_extended(h, 0))] AS sums
		FROM (SELECT ARRAY[%s]::bigint[] AS h FROM ONLY %s %s OFFSET 0) hashes) totals',
		labels || ARRAY['row count of ' || id, 'rows of ' || id], sums, hashes, id, condition)
FROM (
	SELECT o.oid::regclass, '' FROM $relations AND relkind = 'r'
	UNION SELECT id, condition FROM pg_extension, unnest(extconfig, extcondition) dumped (id, condition)
	WHERE id IN (SELECT oid FROM pg_class WHERE relkind = 'r')
) tables (id, condition), LATERAL (
	SELECT array_agg(format('column %s.%I %s', id, attname, format_type(atttypid, atttypmod)) ORDER BY place) AS labels,
		string_agg(format('pg_catalog.sum(h[%s]),', place), ' ' ORDER BY place) AS sums,
		string_agg(format('pg_catalog.hashtextextended(pg_catalog.format(''%%L'', %I) COLLATE \"C\", 0)', attname),
			', ' ORDER BY place) AS hashes
	FROM (SELECT attname, atttypid, atttypmod, row_number() OVER (ORDER BY attname) AS place FROM pg_attribute
		WHERE attrelid = id AND attnum > 0 AND NOT attisdropped AND attgenerated <> 'v') stored
) columns \\gexec"
