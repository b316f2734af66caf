-- Prints "fault MESSAGE" for settings in the server's files that prevent its start, and "warning MESSAGE" for those that
-- wait for a restart or belong to an extension. The mode "settings" prints the former as "invalid FILE<tab>MESSAGE",
-- or as "incomplete FILE<tab>MESSAGE" if FILE needs a locale or another file, which `apply` may yet provide.
-- A value may be a secret, so none is printed. This comes first, because `temp_buffers` counts as invalid once a
-- temporary table is used.
SET search_path = pg_catalog, pg_temp;
SELECT :'mode' <> 'load' AND has_table_privilege('pg_file_settings', 'SELECT')
  AND has_function_privilege('pg_show_all_file_settings()', 'EXECUTE')
  AND pg_has_role('pg_read_all_settings', 'USAGE') AS reads_settings \gset
\if :reads_settings
-- Both cases have the same error here. Reading the view sets `pending_restart`, which the next statement sees.
SELECT count(*) AS entries FROM pg_file_settings \gset

WITH entry AS (
  -- A setting that has left the files is named only in its error.
  SELECT lower(coalesce(name, substring(error FROM '^parameter "(.*)" cannot be changed'))) AS name,
    setting AS value, sourcefile AS file, sourceline AS line,
    substring(error FROM '^could not open (?:file|directory) "(.*)"$') AS unreadable
  FROM pg_file_settings WHERE error IS NOT NULL
), problems AS (
  SELECT entry.name, source, file, line, regexp_replace(unreadable, '[[:cntrl:];]', '?', 'g') AS unreadable,
    ' in ' || regexp_replace(right(file, 200), '[[:cntrl:];]', '?', 'g') || ', line ' || line AS place,
    -- The flag outlasts the valid value that set it, so the usual mistakes in a later value are tested here.
    coalesce(pending_restart, false) AND CASE
      WHEN value IS NULL THEN true
      WHEN vartype IN ('bool', 'enum') THEN
        lower(value) = ANY (enumvals || '{on,off,of,true,false,t,f,yes,no,y,n,1,0,archive,hot_standby}')
      WHEN vartype <> 'integer' THEN true
      WHEN value ~ '^-?(0|[1-9][0-9]{0,30})$' THEN value::numeric = -1 AND boot_val = '-1'
        OR value::numeric BETWEEN min_val::numeric AND max_val::numeric
      WHEN unit LIKE '%B' AND value ~ '^[0-9]{1,15} *[kMGT]?B$' THEN
        round(substring(value FROM '^[0-9]+')::float8 / coalesce(substring(unit FROM '^[0-9]+'), '1')::float8 * 1024 ^ (
          array_position('{B,kB,MB,GB,TB}', substring(value FROM '[kMGT]?B'))
          - array_position('{B,kB,MB,GB,TB}', substring(unit FROM '[kMGT]?B'))
        )) BETWEEN min_val::float8 AND max_val::float8
      ELSE value ~ ('^\s*[-+]?(0[xX][0-9a-fA-F]+|[0-9.]+([eE][-+]?[0-9]+)?)\s*'
        || CASE WHEN unit IS NULL THEN '' WHEN unit LIKE '%B' THEN '([kMGT]?B)?' ELSE '([um]?s|min|h|d)?' END || '\s*$')
    END AS is_pending
  FROM entry LEFT JOIN pg_settings ON lower(pg_settings.name) = entry.name
  -- These name objects of a database, which this one may lack. The server starts regardless.
  WHERE coalesce(entry.name, '') NOT IN
    ('default_tablespace', 'temp_tablespaces', 'default_text_search_config', 'default_table_access_method')
    -- These cannot change once a transaction has read, as this one has.
    AND NOT coalesce(entry.name IN ('transaction_isolation', 'transaction_read_only', 'transaction_deferrable')
      AND lower(value) = ANY (coalesce(enumvals, '{on,off,true,false,yes,no,1,0}')), false)
    -- The server replaces these values at its start, so they differ after any restart.
    AND NOT coalesce(source = 'override' AND rtrim(value, '/') IN (boot_val, setting), false)
)
SELECT CASE
  WHEN is_pending THEN format('warning the change of %s%s waits for a restart; %srestart PostgreSQL, or give the provider an `apply` that does',
    name, place, CASE WHEN bool_and(is_pending) OVER () THEN '' ELSE 'correct the invalid settings, and then ' END)
  WHEN name LIKE '%.%' THEN format('warning the setting %s%s is invalid, so its extension ignores it; correct or remove it', left(name, 63), place)
  ELSE format(
    CASE
      WHEN :'mode' = 'check' THEN 'fault %3$s, so PostgreSQL will fail at its next start; correct it before a restart or reboot (see `pg_file_settings`)'
      WHEN unreadable IS NOT NULL THEN E'invalid %2$s\t%3$s\nincomplete %1$s\t%3$s'
      WHEN left(name, 3) = 'lc_' THEN E'incomplete %1$s\t%3$s'
      ELSE E'invalid %1$s\t%3$s'
    END,
    file, unreadable,
    coalesce('the server cannot read ' || right(unreadable, 200), concat(coalesce('the setting ' || left(name, 63), 'the configuration'), place, ' is invalid')))
END
FROM problems
-- The command line overrides a valid setting in a file, as in a container. An invalid one still prevents the start.
WHERE NOT (is_pending AND source = 'command line')
ORDER BY is_pending, file, line LIMIT CASE :'mode' WHEN 'check' THEN 12 ELSE 1000 END;
\endif
