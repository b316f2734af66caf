-- Creates the roles and databases of the table "listed". Prints "failed USER MESSAGE" for each failure,
-- "creating DATABASE" for each new database, and "TASK DATABASE WRITER READER EXTENSIONS" for each run of objects.sql.
-- For inherit.sql, it prints "heir USER", and "inherit HEIRS CONNECTION" for each database.

-- After a failure, its account or database is left alone.
CREATE TEMP VIEW list AS
SELECT * FROM listed
WHERE login NOT IN (SELECT login FROM failures WHERE login IS NOT NULL) AND db NOT IN (SELECT db FROM failures WHERE db IS NOT NULL);

CREATE TEMP VIEW databases AS
SELECT db, writer, reader, bool_or(origin = 'existing') AS existing, string_agg(DISTINCT extensions, ',') AS extensions,
  bool_or(access <> 'write') AS has_readers, bool_or(access = 'write') AS has_writers
FROM list GROUP BY db, writer, reader;

CREATE TEMP VIEW missing_databases AS SELECT * FROM databases WHERE db NOT IN (SELECT datname FROM pg_database);

CREATE TEMP VIEW logins AS
SELECT DISTINCT login, verifier, left(encode(sha256(convert_to(verifier, 'UTF8')), 'hex'), 16) AS fingerprint FROM list;

CREATE TEMP VIEW groups AS
SELECT writer AS name, 'write' AS access, db FROM list UNION SELECT reader, 'read', db FROM list;

CREATE TEMP VIEW unmarked AS SELECT rolname AS name FROM pg_roles EXCEPT SELECT rolname FROM marked;

INSERT INTO failures (login, db, message)
SELECT login, db, format('account %s exists and was not created by %s', name, :'mark')
FROM (SELECT login AS name, login, NULL::name AS db FROM listed UNION SELECT name, NULL, db FROM groups) wanted
JOIN unmarked USING (name);

INSERT INTO failures (db, message)
SELECT * FROM (
  SELECT db, CASE
    WHEN existing AND datname IS NULL THEN format('database %s has `existing = true` but does not exist', db)
    WHEN pg_get_userbyid(datdba) = writer OR datname IS NULL THEN NULL
    WHEN NOT existing THEN
      format('database %s exists and was not created by %s; set `existing = true` to use it', db, :'mark')
    WHEN NOT pg_has_role(datdba, 'USAGE') THEN
      format('%s cannot grant access to database %s without membership in its owner %s', current_user, db, datdba::regrole)
    END AS problem
  FROM databases LEFT JOIN pg_database ON datname = db
) problems WHERE problem IS NOT NULL;

INSERT INTO changes (db, summary, statement)
SELECT db, 'create role ' || name,
  format('CREATE ROLE %1$I; COMMENT ON ROLE %1$I IS %2$L', name, concat_ws(' ', :'mark', access, db))
FROM groups WHERE name NOT IN (SELECT rolname FROM pg_roles);
CALL pg_temp.apply();

INSERT INTO changes (db, summary, statement)
SELECT db, 'join role ' || writer, format('GRANT %I TO CURRENT_USER', writer)
FROM databases WHERE NOT pg_has_role(writer, 'USAGE')
UNION ALL
SELECT db, 'create database ' || db, NULL FROM missing_databases WHERE NOT :'loading';
CALL pg_temp.apply();

-- The server would wait 5 s for these sessions once for each database.
CREATE TEMP VIEW template_sessions AS
SELECT pid, usename FROM pg_stat_activity WHERE datname = :'template' AND usename IS NOT NULL AND pid <> pg_backend_pid();
DO $$
BEGIN
  FOR attempt IN 1..50 LOOP
    IF NOT EXISTS (SELECT FROM missing_databases, template_sessions) THEN RETURN; END IF;
    PERFORM pg_sleep(0.1), pg_stat_clear_snapshot();
  END LOOP;
  INSERT INTO failures (db, message)
  SELECT db, format('failed to create database %s: session %s of %s is connected to template1', db, pid, usename)
  FROM missing_databases, template_sessions;
END $$;

SELECT 'creating', db FROM missing_databases;
-- CREATE DATABASE cannot run in a procedure. Connections are allowed once PUBLIC has lost its access.
\set ON_ERROR_STOP 0
SELECT format('CREATE DATABASE %I OWNER %I ALLOW_CONNECTIONS false TEMPLATE %I ENCODING %s LC_COLLATE %L LC_CTYPE %L',
  db, writer, :'template', encoding, datcollate, datctype)
FROM missing_databases, pg_database WHERE datname = 'template1' \gexec
\set ON_ERROR_STOP 1
INSERT INTO failures (db, message)
SELECT db, format('failed to create database %s: %s', db, :'LAST_ERROR_MESSAGE') FROM missing_databases;

-- Only a superuser can read verifiers. Other admins rely on the fingerprint.
\if :superuser
CREATE TEMP VIEW verifiers AS SELECT rolname AS login, rolpassword AS stored FROM pg_authid;
\else
CREATE TEMP VIEW verifiers AS SELECT login, verifier AS stored FROM logins;
\endif

INSERT INTO changes (db, summary, statement)
SELECT db, 'restrict database ' || db,
  format('REVOKE ALL ON DATABASE %1$I FROM PUBLIC; ALTER DATABASE %1$I ALLOW_CONNECTIONS true', db)
FROM databases JOIN pg_database d ON datname = db
WHERE pg_get_userbyid(datdba) = writer AND has_database_privilege('public', d.oid, 'CONNECT');

-- A new generation inherits from the open one, or else from the last, and from those that this one has yet to inherit from.
CREATE TEMP VIEW successions AS
SELECT DISTINCT ON (new.login) new.login, old.login::text || formers AS new_formers
FROM generations new JOIN customized USING (family) JOIN generations old USING (family) JOIN marked ON marked.oid = old.oid
WHERE new.was_open IS NOT TRUE AND (old.was_open OR new.oid IS NULL)
ORDER BY new.login, old.was_open DESC, old.number DESC;

INSERT INTO changes (login, summary, statement)
SELECT login, format('%s account %s', verb, login),
  format('%1$s ROLE %2$I LOGIN INHERIT PASSWORD %3$L %4$s; COMMENT ON ROLE %2$I IS %5$L',
    verb, login, verifier, corrections,
    concat_ws(' ', :'mark', 'login', array_to_string(fingerprint || coalesce(new_formers, formers), '<'), nullif(evicting, '')))
FROM logins LEFT JOIN marked ON rolname = login LEFT JOIN verifiers USING (login) LEFT JOIN successions USING (login),
  LATERAL (SELECT CASE WHEN rolname IS NULL THEN 'create' ELSE 'alter' END AS verb, concat_ws(' ',
    CASE WHEN rolsuper THEN 'NOSUPERUSER' END,
    CASE WHEN rolcreaterole THEN 'NOCREATEROLE' END,
    CASE WHEN rolcreatedb THEN 'NOCREATEDB' END,
    CASE WHEN rolreplication THEN 'NOREPLICATION' END,
    CASE WHEN rolbypassrls THEN 'NOBYPASSRLS' END,
    CASE WHEN rolvaliduntil < 'infinity' THEN $$VALID UNTIL 'infinity'$$ END) AS corrections) derived
WHERE (rolcanlogin AND rolinherit AND split_part(detail, '<', 1) = fingerprint AND stored = verifier AND corrections = '') IS NOT TRUE;
CALL pg_temp.apply();

INSERT INTO changes (db, summary, statement)
SELECT db, format('grant %s to %s', parent, min(login::text)),
  format('GRANT %I TO %s', parent, string_agg(quote_ident(login), ', '))
FROM (SELECT DISTINCT login, db, CASE access WHEN 'write' THEN writer ELSE reader END AS parent FROM list) wanted
WHERE (login, parent) NOT IN (SELECT * FROM memberships) GROUP BY db, parent;

-- A pooler runs its auth_query in the database that the client asks for.
INSERT INTO failures (message)
SELECT format('the pooler''s role %s does not exist', :'pooler')
WHERE :'pooler' <> '' AND :'pooler' NOT IN (SELECT rolname FROM pg_roles) AND EXISTS (SELECT FROM listed);

INSERT INTO changes (db, summary, statement)
SELECT db, format('let %s connect to database %s', rolname, db), format('GRANT CONNECT ON DATABASE %I TO %I', db, rolname)
FROM databases JOIN pg_database d ON datname = db, pg_roles r
WHERE rolname = :'pooler' AND NOT has_database_privilege(r.oid, d.oid, 'CONNECT');

INSERT INTO changes (login, summary, statement)
SELECT login, 'set the session role of ' || login,
  format('ALTER ROLE %I IN DATABASE %I SET role = %s', login, db, coalesce(quote_literal(writer), 'DEFAULT'))
FROM (SELECT DISTINCT login, db, writer FROM list WHERE access = 'write') wanted
FULL JOIN (
  SELECT pg_get_userbyid(setrole) AS login, datname AS db, substr(setting, 6) AS role
  FROM (SELECT *, unnest(setconfig) AS setting FROM pg_db_role_setting) settings JOIN pg_database d ON d.oid = setdatabase
  WHERE setting LIKE 'role=%'
) actual USING (login, db)
WHERE role IS DISTINCT FROM writer AND login IN (SELECT login FROM list);
CALL pg_temp.apply();

SELECT 'heir', rolname FROM marked WHERE rolcanlogin AND formers <> '{}';
-- psql takes some plain names for connection strings.
SELECT 'inherit', string_agg(DISTINCT pg_get_userbyid(heir), ','),
  format($$dbname='%s'$$, regexp_replace(translate(datname, E'\n', ' '), $$['\\]$$, $$\\\&$$, 'g'))
FROM heirs JOIN pg_shdepend ON refobjid = former AND deptype IN ('a', 'r') JOIN pg_database d ON d.oid = dbid GROUP BY datname;

-- READER has the closed logins that keep their grants.
SELECT 'reassign', datname, owner.rolname, coalesce((SELECT string_agg(login, ',') FROM retained), '-'), '-'
FROM closed JOIN pg_shdepend ON refobjid = closed.oid JOIN pg_database d ON d.oid = dbid
JOIN marked owner ON owner.purpose = 'write' AND owner.detail = datname LEFT JOIN retained ON login = closed.rolname
WHERE login IS NULL OR deptype = 'o' GROUP BY datname, owner.rolname;

SELECT 'grant', db, CASE WHEN has_writers AND (existing OR has_readers) THEN writer ELSE '-' END,
  CASE WHEN has_readers THEN reader ELSE '-' END, extensions
FROM databases WHERE existing OR has_readers OR extensions <> '-';

SELECT 'failed', coalesce(failures.login, listed.login, '-'),
  CASE WHEN strpos(message, listed.login) = 0 THEN format('account %s: ', listed.login) ELSE '' END || translate(message, E'\n', ' ')
FROM failures LEFT JOIN listed USING (db) ORDER BY position, 2;
