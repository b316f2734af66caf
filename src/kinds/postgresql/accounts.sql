-- Makes roles and databases match the table "list". Prints "TASK DATABASE WRITER READER" for each run of objects.sql.

-- Catalog statistics are stale after a large load, and would lead to quadratic joins.
SET enable_nestloop = off;

CREATE TEMP VIEW databases AS
SELECT db, writer, reader, bool_or(origin = 'existing') AS existing,
  bool_or(access = 'read') AS has_readers, bool_or(access = 'write') AS has_writers
FROM list GROUP BY db, writer, reader;

CREATE TEMP VIEW logins AS
SELECT DISTINCT login, verifier, left(encode(sha256(convert_to(verifier, 'UTF8')), 'hex'), 16) AS fingerprint FROM list;

CREATE TEMP VIEW groups AS
SELECT writer AS name, 'write' AS access, db FROM list UNION SELECT reader, 'read', db FROM list;

CREATE TEMP VIEW wanted_memberships AS
SELECT DISTINCT login, CASE access WHEN 'write' THEN writer ELSE reader END AS parent FROM list;

CREATE TEMP VIEW memberships AS
SELECT pg_get_userbyid(member) AS login, pg_get_userbyid(roleid) AS parent FROM pg_auth_members;

CREATE TEMP VIEW closed AS
SELECT * FROM marked WHERE purpose = 'login' AND NOT EXISTS (SELECT FROM list WHERE login = rolname);

-- Conflicts are found before any change.
SELECT pg_temp.refuse(format('account %s exists and was not created by %s', name, :'mark'))
FROM ((SELECT login AS name FROM list UNION SELECT name FROM groups)
  INTERSECT SELECT rolname FROM pg_roles EXCEPT SELECT rolname FROM marked) conflicts;

SELECT pg_temp.refuse(problem) FROM (
  SELECT CASE
    WHEN existing AND datname IS NULL THEN format('database %s has `existing = true` but does not exist', db)
    WHEN pg_get_userbyid(datdba) = writer OR datname IS NULL THEN NULL
    WHEN NOT existing THEN
      format('database %s exists and was not created by %s; set `existing = true` to use it', db, :'mark')
    WHEN NOT pg_has_role(datdba, 'USAGE') THEN
      format('%s cannot grant access to database %s without membership in its owner %s', current_user, db, datdba::regrole)
    END AS problem
  FROM databases LEFT JOIN pg_database ON datname = db
) problems WHERE problem IS NOT NULL;

-- Access is removed first, so that a later error cannot block a revocation.
CREATE TEMP TABLE stale AS
SELECT memberships.* FROM memberships JOIN logins USING (login) EXCEPT SELECT * FROM wanted_memberships;

-- An open session keeps its role and database after a REVOKE. A null database stands for all.
CREATE TEMP TABLE evicted AS
SELECT rolname AS login, NULL::name AS db FROM closed
UNION ALL (SELECT login, detail::name FROM stale JOIN marked ON rolname = parent
  EXCEPT SELECT login, db FROM list WHERE access = 'write');

CREATE TEMP VIEW evicted_sessions AS
SELECT pid, login FROM pg_stat_activity JOIN evicted ON usename = login AND (db IS NULL OR db = datname);

-- Without superuser rights, only a member can end the sessions of a role or reassign its objects.
INSERT INTO changes (summary, statement)
SELECT DISTINCT 'restrict account ' || login, format('GRANT %I TO CURRENT_USER', login)
FROM evicted WHERE NOT pg_has_role(login, 'USAGE')
UNION ALL
SELECT 'close account ' || rolname, format('ALTER ROLE %I NOLOGIN PASSWORD NULL', rolname) FROM closed WHERE rolcanlogin
UNION ALL
SELECT format('revoke %s from %s', parent, login), format('REVOKE %I FROM %I', parent, login) FROM stale;

-- One statement, which the server completes even if the client is killed.
DO $$
BEGIN
  CALL pg_temp.apply();
  COMMIT;
  FOR attempt IN 1..500 LOOP
    PERFORM pg_stat_clear_snapshot();
    INSERT INTO changes (summary, statement)
    SELECT 'end a session of ' || login, format('SELECT pg_terminate_backend(%s)', pid) FROM evicted_sessions;
    IF NOT FOUND THEN RETURN; END IF;
    CALL pg_temp.apply();
    PERFORM pg_sleep(0.02);
  END LOOP;
  RAISE 'sessions of % did not end within 10 s', (SELECT min(login::text) FROM evicted_sessions);
END $$;

INSERT INTO changes (summary, statement)
SELECT 'drop account ' || rolname, format('DROP ROLE %I', rolname)
FROM closed WHERE oid NOT IN (SELECT refobjid FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass)
UNION ALL
SELECT 'create role ' || name,
  format('CREATE ROLE %1$I; COMMENT ON ROLE %1$I IS %2$L', name, concat_ws(' ', :'mark', access, db))
FROM groups WHERE name NOT IN (SELECT rolname FROM pg_roles);
CALL pg_temp.apply();

INSERT INTO changes (summary, statement)
SELECT 'join role ' || writer, format('GRANT %I TO CURRENT_USER', writer)
FROM databases WHERE NOT pg_has_role(writer, 'USAGE');
CALL pg_temp.apply();

-- CREATE DATABASE cannot run in a procedure. Connections are allowed once PUBLIC has lost its access.
SELECT CASE WHEN :'loading' THEN format('CREATE DATABASE %I OWNER %I ALLOW_CONNECTIONS false', db, writer)
  ELSE format('SELECT pg_temp.refuse(%L)', format('database %s does not exist', db)) END
FROM databases WHERE db NOT IN (SELECT datname FROM pg_database) \gexec

-- Only a superuser can read verifiers. Other admins rely on the fingerprint.
\if :superuser
CREATE TEMP VIEW verifiers AS SELECT rolname AS login, rolpassword AS stored FROM pg_authid;
\else
CREATE TEMP VIEW verifiers AS SELECT login, verifier AS stored FROM logins;
\endif

INSERT INTO changes (summary, statement)
SELECT 'restrict database ' || db,
  format('REVOKE ALL ON DATABASE %1$I FROM PUBLIC; ALTER DATABASE %1$I ALLOW_CONNECTIONS true', db)
FROM databases JOIN pg_database d ON datname = db
WHERE pg_get_userbyid(datdba) = writer AND has_database_privilege('public', d.oid, 'CONNECT')
UNION ALL
SELECT format('%s account %s', verb, login),
  format('%1$s ROLE %2$I LOGIN INHERIT PASSWORD %3$L %4$s; COMMENT ON ROLE %2$I IS %5$L',
    verb, login, verifier, corrections, concat_ws(' ', :'mark', 'login', fingerprint))
FROM logins LEFT JOIN marked ON rolname = login LEFT JOIN verifiers USING (login),
  LATERAL (SELECT CASE WHEN rolname IS NULL THEN 'create' ELSE 'alter' END AS verb, concat_ws(' ',
    CASE WHEN rolsuper THEN 'NOSUPERUSER' END,
    CASE WHEN rolcreaterole THEN 'NOCREATEROLE' END,
    CASE WHEN rolcreatedb THEN 'NOCREATEDB' END,
    CASE WHEN rolreplication THEN 'NOREPLICATION' END,
    CASE WHEN rolbypassrls THEN 'NOBYPASSRLS' END,
    CASE WHEN rolvaliduntil < 'infinity' THEN $$VALID UNTIL 'infinity'$$ END) AS corrections) derived
WHERE (rolcanlogin AND rolinherit AND detail = fingerprint AND stored = verifier AND corrections = '') IS NOT TRUE;

INSERT INTO changes (summary, statement)
SELECT format('grant %s to %s', parent, min(login::text)),
  format('GRANT %I TO %s', parent, string_agg(quote_ident(login), ', '))
FROM (SELECT * FROM wanted_memberships EXCEPT SELECT * FROM memberships) missing GROUP BY parent;

INSERT INTO changes (summary, statement)
SELECT 'set the session role of ' || login,
  format('ALTER ROLE %I IN DATABASE %I SET role = %s', login, db, coalesce(quote_literal(writer), 'DEFAULT'))
FROM (SELECT DISTINCT login, db, writer FROM list WHERE access = 'write') wanted
FULL JOIN (
  SELECT pg_get_userbyid(setrole) AS login, datname AS db, substr(setting, 6) AS role
  FROM (SELECT *, unnest(setconfig) AS setting FROM pg_db_role_setting) settings JOIN pg_database d ON d.oid = setdatabase
  WHERE setting LIKE 'role=%'
) actual USING (login, db)
WHERE role IS DISTINCT FROM writer AND login IN (SELECT login FROM list);
CALL pg_temp.apply();

SELECT DISTINCT 'reassign', datname, owner.rolname, '-'
FROM closed JOIN pg_shdepend ON refobjid = closed.oid JOIN pg_database d ON d.oid = dbid
JOIN marked owner ON owner.purpose = 'write' AND owner.detail = datname;

SELECT 'grant', db, CASE WHEN has_writers THEN writer ELSE '-' END, CASE WHEN has_readers THEN reader ELSE '-' END
FROM databases WHERE existing OR has_readers;
