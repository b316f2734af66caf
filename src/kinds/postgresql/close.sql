-- Removes the access that the table "listed" does not grant. Runs first, so that no other error can block a revocation.

-- Catalog statistics are stale after a large load, and would lead to quadratic joins.
SET enable_nestloop = off;

CREATE TEMP VIEW memberships AS
SELECT pg_get_userbyid(member) AS login, pg_get_userbyid(roleid) AS parent FROM pg_auth_members;

CREATE TEMP VIEW closed AS
SELECT * FROM marked WHERE purpose = 'login' AND NOT EXISTS (SELECT FROM listed WHERE login = rolname);

CREATE TEMP TABLE closing AS SELECT rolname AS login FROM closed WHERE rolcanlogin;

-- The generations of a consumer share a family: the hash with which a long name ends.
CREATE TEMP TABLE generations AS
SELECT login, marked.oid, rolcanlogin AS was_open, listed.login IS NOT NULL AS is_listed,
  substring(login FROM '[0-9]+$')::numeric AS number,
  coalesce(CASE WHEN length(login) = 63 THEN substring(login FROM '_([0-9a-f]{10})[.][0-9]+$') END,
    left(encode(sha256(convert_to(regexp_replace(login, '[.][0-9]+$', ''), 'UTF8')), 'hex'), 10)) AS family
FROM (SELECT DISTINCT login FROM listed) listed
FULL JOIN (SELECT rolname AS login, * FROM marked WHERE purpose = 'login') marked USING (login);

-- The families that have something for inherit.sql to copy.
CREATE TEMP TABLE customized AS
SELECT DISTINCT family FROM generations WHERE oid IN (
  SELECT setrole FROM pg_db_role_setting, unnest(setconfig) setting WHERE setdatabase = 0 OR setting NOT LIKE 'role=%'
  UNION ALL SELECT oid FROM pg_roles WHERE rolconnlimit > 0
  UNION ALL SELECT objoid FROM pg_shseclabel
  UNION ALL SELECT refobjid FROM pg_shdepend WHERE deptype IN ('a', 'r'));

INSERT INTO changes (login, summary, statement)
SELECT rolname, 'complete the inheritance of ' || rolname,
  format('COMMENT ON ROLE %I IS %L', rolname, concat_ws(' ', :'mark', 'login', split_part(detail, '<', 1), nullif(evicting, '')))
FROM marked WHERE rolname = ANY (string_to_array(:'inherited', ' '));
CALL pg_temp.apply();

-- These keep their settings and grants until a later generation has them.
CREATE TEMP VIEW retained AS
SELECT login FROM generations WHERE family IN (
  TABLE customized EXCEPT SELECT family FROM generations WHERE is_listed AND was_open)
UNION SELECT unnest(formers)::name FROM marked JOIN listed ON login = rolname;

CREATE TEMP TABLE stale AS
SELECT memberships.* FROM memberships JOIN listed USING (login) JOIN marked ON rolname = login
EXCEPT SELECT login, CASE access WHEN 'write' THEN writer ELSE reader END FROM listed;

-- An open session keeps its role and database after a REVOKE. A null database stands for all.
CREATE TEMP TABLE evicted AS
SELECT rolname AS login, NULL::name AS db FROM closed
UNION ALL (SELECT login, detail::name FROM stale LEFT JOIN marked ON rolname = parent
  EXCEPT SELECT login, db FROM listed WHERE access = 'write');

-- A reduction leaves no other trace from which a later load could retry on the replicas.
CREATE TEMP TABLE reduced AS
SELECT login, string_agg(db, ',' ORDER BY db) AS dbs FROM (
  SELECT login, coalesce(db::text, '*') AS db FROM evicted
  UNION SELECT rolname, unnest(string_to_array(evicting, ',')) FROM marked WHERE purpose = 'login'
) pending WHERE login IN (SELECT login FROM listed) GROUP BY login;

INSERT INTO changes (login, summary, statement)
SELECT login, 'record the eviction of ' || login,
  format('COMMENT ON ROLE %I IS %L', login, concat_ws(' ', :'mark', 'login', detail, dbs))
FROM reduced JOIN marked ON rolname = login WHERE NOT :'dropping' AND dbs <> evicting;

CREATE TEMP VIEW evicted_sessions AS
SELECT pid, login FROM pg_stat_activity JOIN evicted ON usename = login AND (db IS NULL OR db = datname)
WHERE login NOT IN (SELECT login FROM failures WHERE message LIKE 'failed to end %');

-- Without superuser rights, only a member can end the sessions of a role or reassign its objects.
INSERT INTO changes (login, summary, statement)
SELECT login, 'close account ' || login, format('ALTER ROLE %I NOLOGIN PASSWORD NULL', login) FROM closing
UNION ALL
SELECT login, format('revoke %s from %s', parent, login), format('REVOKE %I FROM %I', parent, login) FROM stale
UNION ALL
SELECT DISTINCT login, 'restrict account ' || login, format('GRANT %I TO CURRENT_USER', login)
FROM evicted WHERE NOT pg_has_role(login, 'USAGE');

-- One statement, which the server completes even if the client is killed.
DO $$
BEGIN
  CALL pg_temp.apply();
  COMMIT;
  FOR attempt IN 1..500 LOOP
    PERFORM pg_stat_clear_snapshot();
    INSERT INTO changes (login, summary, statement)
    SELECT login, format('end session %s of %s', pid, login), format('SELECT pg_terminate_backend(%s)', pid) FROM evicted_sessions;
    IF NOT FOUND THEN RETURN; END IF;
    CALL pg_temp.apply();
    PERFORM pg_sleep(0.02);
  END LOOP;
  INSERT INTO failures (login, message)
  SELECT login, format('session %s of %s did not end within 10 s', pid, login) FROM evicted_sessions;
END $$;

-- The input of replica.sql, and its subject for messages.
CREATE TEMP VIEW replica_evictions AS
SELECT rolname AS login, NULL::text AS db, NULL::text AS dbs FROM closed
UNION ALL SELECT login, nullif(db, '*'), dbs FROM reduced, unnest(string_to_array(dbs, ',')) db;
SELECT 'evicted', quote_literal(json_agg(json_build_array(login, db, dbs))::jsonb) FROM replica_evictions HAVING count(*) > 0;
SELECT 'evicting', left(string_agg(DISTINCT login, ', '), 200) FROM replica_evictions HAVING count(*) > 0;

INSERT INTO changes (login, summary, statement)
SELECT login, 'complete the eviction of ' || login, format('COMMENT ON ROLE %I IS %L', login, concat_ws(' ', :'mark', 'login', detail))
FROM reduced JOIN marked ON rolname = login WHERE :'dropping' AND evicting <> '';

INSERT INTO changes (login, summary, statement)
SELECT rolname, 'drop account ' || rolname, format('DROP ROLE %I', rolname) FROM closed
WHERE :'dropping' AND NOT EXISTS (SELECT FROM failures WHERE login = rolname) AND rolname NOT IN (TABLE retained)
  AND oid NOT IN (SELECT refobjid FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass);

-- An account without its mark is not changed, but the operator must learn that it was not closed.
INSERT INTO failures (login, message)
SELECT DISTINCT login, format('account %s may still be open: it has lost its mark; drop the role, or restore its comment %L',
  login, :'mark' || ' login')
FROM memberships JOIN marked ON marked.rolname = parent JOIN pg_roles r ON r.rolname = login
WHERE r.rolcanlogin AND login ~ '\.\d+$' AND starts_with(login, left(split_part(:'mark', '.', 2) || '.', 40))
  AND login NOT IN (SELECT login FROM listed) AND coalesce(shobj_description(r.oid, 'pg_authid'), '') NOT LIKE 'grid.%';
