-- Gives a new generation what the admin has given to its former ones. The table "heirs" pairs them, the latest first.
-- The task "shared" covers the settings and the objects of the whole server, and any other those of this database.
-- Prints "uncopied HEIR MESSAGE" for whatever an heir still lacks.

-- While ALTER POLICY waits for its table, so does the application.
SET lock_timeout = '2s';

CREATE TEMP VIEW lacking_settings (heir, former, what, statement) AS
WITH settings AS (
  SELECT setrole, setdatabase, split_part(setting, '=', 1) AS name, substr(setting, strpos(setting, '=') + 1) AS value
  FROM pg_db_role_setting, unnest(setconfig) setting
  WHERE setdatabase = 0 OR setting NOT LIKE 'role=%'
)
SELECT DISTINCT ON (heir, setdatabase, name) heir, former, 'the setting ' || name,
  format('ALTER ROLE %s %s SET %I = %s', heir, 'IN DATABASE ' || quote_ident(datname), name, CASE
    WHEN name !~ '^(search_path|temp_tablespaces)$|_libraries$' OR value = '' THEN quote_literal(value)
    -- These lists are stored with quotes, and take one literal for each item.
    ELSE (SELECT string_agg(quote_literal(coalesce(replace(item[1], '""', '"'), lower(item[2]))), ', ')
      FROM regexp_matches(value, '"((?:[^"]|"")*)"|([^", ]+)', 'g') item) END)
FROM heirs JOIN settings ON setrole = former LEFT JOIN pg_database d ON d.oid = setdatabase
WHERE (heir::oid, setdatabase, name) NOT IN (SELECT setrole, setdatabase, name FROM settings)
ORDER BY heir, setdatabase, name, position;

CREATE TEMP VIEW lacking_attributes (heir, former, what, statement) AS
(SELECT DISTINCT ON (heir) heir, former, 'the connection limit', format('ALTER ROLE %s CONNECTION LIMIT %s', heir, f.rolconnlimit)
FROM heirs JOIN pg_roles f ON f.oid = former JOIN pg_roles h ON h.oid = heir
-- A limit of 0 has blocked the former account.
WHERE f.rolconnlimit > 0 AND h.rolconnlimit = -1 ORDER BY heir, position)
UNION ALL
(SELECT DISTINCT ON (heir, provider) heir, former, 'the security label for ' || provider,
  format('SECURITY LABEL FOR %I ON ROLE %s IS %L', provider, heir, label)
FROM heirs JOIN pg_shseclabel ON objoid = former AND classoid = 'pg_authid'::regclass
WHERE (heir::oid, classoid, provider) NOT IN (SELECT objoid, classoid, provider FROM pg_shseclabel)
ORDER BY heir, provider, position);

SELECT CASE WHEN :SERVER_VERSION_NUM >= 150000
  THEN $$UNION ALL SELECT tableoid, oid, 0, 'PARAMETER', paracl FROM pg_parameter_acl$$ ELSE '' END AS parameters \gset
CREATE TEMP VIEW acls (classid, objid, objsubid, type, acl) AS
SELECT tableoid, oid, 0, CASE relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, relacl FROM pg_class
UNION ALL SELECT 'pg_class'::regclass, attrelid, attnum, 'TABLE', attacl FROM pg_attribute
UNION ALL SELECT tableoid, oid, 0, 'SCHEMA', nspacl FROM pg_namespace
UNION ALL SELECT tableoid, oid, 0, 'ROUTINE', proacl FROM pg_proc
UNION ALL SELECT tableoid, oid, 0, 'TYPE', typacl FROM pg_type
UNION ALL SELECT tableoid, oid, 0, 'LANGUAGE', lanacl FROM pg_language
UNION ALL SELECT 'pg_largeobject'::regclass, oid, 0, 'LARGE OBJECT', lomacl FROM pg_largeobject_metadata
UNION ALL SELECT tableoid, oid, 0, 'FOREIGN DATA WRAPPER', fdwacl FROM pg_foreign_data_wrapper
UNION ALL SELECT tableoid, oid, 0, 'FOREIGN SERVER', srvacl FROM pg_foreign_server
UNION ALL SELECT tableoid, oid, 0, 'DATABASE', datacl FROM pg_database
UNION ALL SELECT tableoid, oid, 0, 'TABLESPACE', spcacl FROM pg_tablespace
UNION ALL SELECT tableoid, oid, 0, CASE defaclobjtype WHEN 'r' THEN 'TABLES' WHEN 'S' THEN 'SEQUENCES' WHEN 'f' THEN 'ROUTINES'
  WHEN 'T' THEN 'TYPES' WHEN 'n' THEN 'SCHEMAS' ELSE 'LARGE OBJECTS' END, defaclacl FROM pg_default_acl
:parameters;

CREATE TEMP VIEW lacking_grants (heir, former, what, statement) AS
SELECT heir, former, format('%s%s on %s', privilege_type, columns, coalesce('future ' || lower(defaults.objects), target)),
  format('%s GRANT %s%s ON %s TO %s %s', defaults.prefix, privilege_type, columns, coalesce(defaults.objects, type || ' ' || target),
    heir, CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END)
FROM heirs JOIN pg_shdepend ON refobjid = former AND deptype = 'a' JOIN acls USING (classid, objid, objsubid)
  JOIN aclexplode(acl) granted ON grantee = former
  LEFT JOIN LATERAL (
    SELECT type AS objects, concat('ALTER DEFAULT PRIVILEGES FOR ROLE ', defaclrole::regrole,
      ' IN SCHEMA ' || nullif(defaclnamespace, 0)::regnamespace) AS prefix
    FROM pg_default_acl WHERE (tableoid, oid) = (classid, objid)) defaults ON true,
  LATERAL (SELECT (pg_identify_object(classid, objid, 0)).identity AS target,
    (SELECT format(' (%I)', attname) FROM pg_attribute WHERE objsubid > 0 AND (attrelid, attnum) = (objid, objsubid)) AS columns) names
WHERE dbid = CASE :'task' WHEN 'shared' THEN 0 ELSE (SELECT oid FROM pg_database WHERE datname = current_database()) END
  AND NOT EXISTS (SELECT FROM aclexplode(acl) own
    WHERE (own.grantee, own.privilege_type) = (heir::oid, granted.privilege_type) AND own.is_grantable >= granted.is_grantable);

-- A policy's roles can only be replaced, so each statement names all of its heirs.
CREATE TEMP VIEW lacking_policies (heir, former, what, statement) AS
SELECT heir, former, format('the policy %I on %s', polname, polrelid::regclass),
  format('ALTER POLICY %I ON %s TO %s', polname, polrelid::regclass, (
    SELECT string_agg(role::regrole::text, ', ')
    FROM (SELECT unnest(polroles) UNION SELECT heir FROM heirs WHERE former = ANY (polroles)) roles (role)))
FROM heirs JOIN pg_policy ON former = ANY (polroles) AND heir <> ALL (polroles);

CREATE TEMP VIEW lacking AS
SELECT * FROM (TABLE lacking_settings UNION ALL TABLE lacking_attributes) own WHERE :'task' = 'shared'
UNION ALL TABLE lacking_grants
UNION ALL SELECT * FROM lacking_policies WHERE :'task' <> 'shared';

INSERT INTO changes (login, summary, statement) SELECT pg_get_userbyid(heir), 'copy ' || what, statement FROM lacking;
CALL pg_temp.apply();

-- GRANT only warns if the admin may not pass a privilege on.
SELECT DISTINCT ON (heir) 'uncopied', pg_get_userbyid(heir), translate(format(
  'account %s has not inherited %s from %s%s: %s; give it to the new account, or take it from the former one',
  pg_get_userbyid(heir), what, pg_get_userbyid(former), CASE WHEN :'task' <> 'shared' THEN ' in database ' || current_database() END,
  coalesce(substr(message, length(prefix) + 1), current_user || ' may not grant it')), E'\n', ' ')
FROM lacking CROSS JOIN format('failed to copy %s: ', what) prefix
  LEFT JOIN failures ON login = pg_get_userbyid(heir) AND starts_with(message, prefix)
ORDER BY heir, what;
