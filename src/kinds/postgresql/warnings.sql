-- Prints "note MESSAGE" for server state that weakens the accounts and that a load cannot change, and
-- "warning MESSAGE" for the health test.

SELECT 'note', format('sessions of %s may still be open on a replica (%s) that is not in `replicas`',
  (SELECT left(string_agg(login, ', '), 200) FROM closing), string_agg(name, ', '))
FROM (
  SELECT coalesce(host(client_addr), application_name, slot_name) AS name
  FROM pg_stat_replication FULL JOIN pg_replication_slots ON active_pid = pid
  WHERE slot_type IS DISTINCT FROM 'logical' AND coalesce(application_name, '') !~ '^(pg_basebackup|pg_receivewal|barman_)'
) standbys
HAVING count(*) > cardinality(string_to_array(:'replicas', ' ')) AND EXISTS (SELECT FROM closing);

-- Only pg_hba.conf can require TLS.
SELECT :'require_tls' <> '' AS tls, :'require_tls' <> '' AND :'superuser' AS reads_rules \gset
\if :tls
SELECT 'note', format('%s connected without TLS; use `hostssl` in pg_hba.conf', left(string_agg(DISTINCT usename, ', '), 200))
FROM pg_stat_activity JOIN pg_stat_ssl USING (pid)
WHERE NOT ssl AND client_addr IS NOT NULL AND usename IN (SELECT login FROM listed) HAVING count(*) > 0;
\endif
\if :reads_rules
SELECT 'note', format('line %s of pg_hba.conf accepts connections without TLS; use `hostssl`', line_number)
FROM (
  SELECT * FROM pg_hba_file_rules
  WHERE type IN ('host', 'hostnossl') AND 'all' = ANY (user_name) AND database <> '{replication}'
    AND address NOT IN ('127.0.0.1', '::1', 'localhost') ORDER BY line_number LIMIT 1
) first_rule WHERE auth_method <> 'reject' AND EXISTS (SELECT FROM listed);
\endif

-- Rebuilding an index blocks writes, so the operator chooses the time.
SELECT :SERVER_VERSION_NUM >= 150000 AS has_versions \gset
\if :has_versions
SELECT 'warning', format('collation version mismatch in %s: the system''s sort order may have changed, so indexes on text may miss rows; '
  'in each database, run `REINDEX DATABASE NAME` and `ALTER DATABASE NAME REFRESH COLLATION VERSION`',
  left(string_agg(quote_ident(datname), ', ' ORDER BY datname), 200))
FROM pg_database
WHERE CASE WHEN datname IN (SELECT db FROM listed) OR datname IN ('template1', current_database())
  THEN datcollversion <> pg_database_collation_actual_version(oid) END
HAVING count(*) > 0;
\endif
