-- Runs in one database. "writer" and "reader" are its permanent roles, or "-" if no account needs the role.
-- Prints "error MESSAGE" for each change that failed.
SELECT :'task' = 'reassign' AS reassigning \gset
\if :reassigning

-- A login owns the objects that it created after SET ROLE NONE. After REASSIGN, DROP OWNED removes only privileges.
-- In this task, "reader" lists the logins that keep theirs.
INSERT INTO changes (summary, statement)
SELECT 'reassign the objects of ' || rolname, format('REASSIGN OWNED BY %I TO %I', rolname, :'writer')
  || CASE WHEN is_retained THEN '' ELSE format('; DROP OWNED BY %I', rolname) END
FROM marked, LATERAL (SELECT rolname = ANY (string_to_array(:'reader', ',')) AS is_retained) derived
WHERE purpose = 'login' AND NOT rolcanlogin AND oid IN (
  SELECT refobjid FROM pg_shdepend JOIN pg_database d ON d.oid = dbid
  WHERE datname = current_database() AND (deptype = 'o' OR NOT is_retained));

\else

CREATE TEMP VIEW extensions AS
SELECT DISTINCT name FROM unnest(string_to_array(:'extensions', ',')) name
WHERE name <> '-' AND name NOT IN (SELECT extname FROM pg_extension);

-- With CASCADE, an extension that requires its own schema ignores SCHEMA.
INSERT INTO changes (summary, statement)
SELECT 'create extension ' || name, format('CREATE EXTENSION IF NOT EXISTS %I SCHEMA public CASCADE', name) FROM extensions;

SELECT 'note', 'the extension pg_stat_statements works only after it is added to shared_preload_libraries'
FROM extensions WHERE name = 'pg_stat_statements' AND current_setting('pg_stat_statements.max', true) IS NULL;
CALL pg_temp.apply();

CREATE TEMP VIEW wanted AS
SELECT r.oid AS grantee, type, unnest(privileges::text[]) AS privilege FROM (VALUES
  (:'reader', 'DATABASE', '{CONNECT}'),
  (:'reader', 'SCHEMA', '{USAGE}'),
  (:'reader', 'TABLE', '{SELECT}'),
  (:'reader', 'SEQUENCE', '{SELECT}'),
  (:'writer', 'DATABASE', '{CONNECT,CREATE,TEMPORARY}'),
  (:'writer', 'SCHEMA', '{USAGE,CREATE}'),
  (:'writer', 'TABLE', '{SELECT,INSERT,UPDATE,DELETE,TRUNCATE,REFERENCES}'),
  (:'writer', 'SEQUENCE', '{SELECT,UPDATE,USAGE}')
) rules (role, type, privileges) JOIN pg_roles r ON rolname = role;

-- Excludes the objects of the system, of extensions, and of the superuser of a managed server.
CREATE TEMP VIEW objects AS
WITH schemas AS (SELECT tableoid AS catalog, * FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$)')
SELECT type, name, owner, acl FROM (
  SELECT tableoid, oid, 'DATABASE', quote_ident(datname), datdba, datacl FROM pg_database WHERE datname = current_database()
  UNION ALL
  SELECT catalog, oid, 'SCHEMA', quote_ident(nspname), nspowner, nspacl FROM schemas
  UNION ALL
  SELECT tableoid, oid, CASE relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, oid::regclass::text, relowner, relacl
  FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND relnamespace IN (SELECT oid FROM schemas)
) candidates (catalog, id, type, name, owner, acl)
WHERE (catalog, id) NOT IN (SELECT classid, objid FROM pg_depend WHERE deptype = 'e')
  AND (pg_has_role(owner, 'USAGE') OR owner NOT IN (SELECT oid FROM pg_roles WHERE rolsuper));

INSERT INTO changes (summary, statement)
SELECT 'join role ' || rolname, format('GRANT %I TO CURRENT_USER', rolname)
FROM marked WHERE oid IN (SELECT owner FROM objects) AND NOT pg_has_role(oid, 'USAGE');

-- Future objects come first, so that a table that is created meanwhile is not missed.
INSERT INTO changes (summary, statement)
SELECT format('grant %s access to future objects of %s', grantee::regrole, owner::regrole),
  format('ALTER DEFAULT PRIVILEGES FOR ROLE %s GRANT %s ON %sS TO %s',
    owner::regrole, string_agg(privilege, ', '), type, grantee::regrole)
FROM (SELECT owner FROM objects UNION SELECT oid FROM pg_roles WHERE rolname = :'writer') creators,
  wanted JOIN (VALUES ('SCHEMA', 'n'), ('TABLE', 'r'), ('SEQUENCE', 'S')) codes (type, code) USING (type)
WHERE owner <> grantee AND pg_get_userbyid(owner) !~ '^pg_' AND NOT EXISTS (
  SELECT FROM pg_default_acl, aclexplode(defaclacl) granted
  WHERE (defaclrole, defaclnamespace, defaclobjtype::text) = (owner, 0, code)
    AND (granted.grantee, privilege_type) = (wanted.grantee, privilege))
GROUP BY owner, type, grantee;
CALL pg_temp.apply();

INSERT INTO changes (summary, statement)
SELECT format('grant %s access to %s %s', grantee::regrole, lower(type), name),
  format('GRANT %s ON %s %s TO %s', string_agg(privilege, ', '), type, name, grantee::regrole)
FROM objects JOIN wanted USING (type)
WHERE NOT pg_has_role(grantee, owner, 'USAGE') AND NOT EXISTS (
  SELECT FROM aclexplode(acl) granted WHERE (granted.grantee, privilege_type) = (wanted.grantee, privilege))
GROUP BY type, name, grantee;

\endif
CALL pg_temp.apply();
SELECT 'error', translate(message, E'\n', ' ') FROM failures ORDER BY position;
