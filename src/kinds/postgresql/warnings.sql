-- Prints "note MESSAGE" for server state that weakens the accounts and that a load cannot change.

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
