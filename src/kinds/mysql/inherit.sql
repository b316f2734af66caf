-- Lists what a new generation lacks of the grants and settings that a repair would leave on its former ones.
-- Prints "heir USER" for each open heir of @mark, and the statements of the step "inherit", as plan.awk does.
-- They travel in hexadecimal, because a name may have any character.
SET NAMES utf8mb4;
WITH accounts AS (
  SELECT CAST(User AS BINARY) AS login, CAST(ssl_type AS BINARY) AS ssl_type, ssl_cipher, x509_issuer, x509_subject,
    max_questions, max_updates, max_connections, max_user_connections, 0 /*M! + max_statement_time */ AS max_statement_time
  FROM mysql.user WHERE Host = '%'
), heirs AS (
  SELECT name AS former, login AS heir, CONCAT(QUOTE(login), '@''%''') AS account
  FROM _grid.marks JOIN accounts ON mark = CONCAT(@mark, ' ', login) WHERE type = 'inherits'
), objects AS (
  SELECT CAST(GRANTEE AS BINARY) AS grantee, CAST(PRIVILEGE_TYPE AS BINARY) AS privilege, CAST('' AS BINARY) AS type,
    CAST(TABLE_SCHEMA AS BINARY) AS db, CAST(TABLE_NAME AS BINARY) AS name, CAST(NULL AS BINARY) AS part, IS_GRANTABLE = 'YES' AS is_grantable
  FROM information_schema.TABLE_PRIVILEGES
  UNION ALL
  SELECT GRANTEE, PRIVILEGE_TYPE, '', TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, IS_GRANTABLE = 'YES' FROM information_schema.COLUMN_PRIVILEGES
  UNION ALL
  SELECT CONCAT(QUOTE(User), '@', QUOTE(Host)), privilege, CONCAT(Routine_type, ' '), Db, Routine_name, NULL, FIND_IN_SET('Grant', Proc_priv) > 0
  FROM mysql.procs_priv JOIN (SELECT 'EXECUTE' AS privilege UNION SELECT 'ALTER ROUTINE') p ON FIND_IN_SET(privilege, Proc_priv)
  UNION ALL
  -- The grant list decides the other privileges on databases.
  SELECT GRANTEE, PRIVILEGE_TYPE, '', TABLE_SCHEMA, NULL, NULL, 0 FROM information_schema.SCHEMA_PRIVILEGES
  WHERE PRIVILEGE_TYPE IN ('DELETE HISTORY', 'SHOW CREATE ROUTINE')
), grants AS (
  SELECT grantee, is_grantable, CONCAT(privilege, COALESCE(CONCAT(' (`', REPLACE(part, '`', '``'), '`)'), ''), ' ON ', type,
    '`', REPLACE(db, '`', '``'), '`.', COALESCE(CONCAT('`', REPLACE(name, '`', '``'), '`'), '*')) AS what
  FROM objects
), limits AS (
  SELECT login, name, ELT(n, max_questions, max_updates, max_connections, max_user_connections, max_statement_time) AS value
  FROM accounts, (SELECT 1 AS n, 'MAX_QUERIES_PER_HOUR' AS name UNION SELECT 2, 'MAX_UPDATES_PER_HOUR'
    UNION SELECT 3, 'MAX_CONNECTIONS_PER_HOUR' UNION SELECT 4, 'MAX_USER_CONNECTIONS' UNION SELECT 5, 'MAX_STATEMENT_TIME') names
), lacking AS (
  SELECT heir, former, what, CONCAT('GRANT ', what, ' TO ', account, IF(is_grantable, ' WITH GRANT OPTION', '')) AS statement
  FROM heirs JOIN grants ON grantee = CONCAT(QUOTE(former), '@''%''')
  WHERE NOT EXISTS (SELECT 1 FROM grants own WHERE own.grantee = account AND own.what = grants.what AND own.is_grantable >= grants.is_grantable)
    AND NOT (what = 'SELECT ON `mysql`.`proc`' AND former IN (SELECT name FROM _grid.marks WHERE type = 'routines'))
  UNION ALL
  SELECT heir, former, f.name, CONCAT('ALTER USER ', account, ' WITH ', f.name, ' ', f.value)
  -- A limit of -1 has blocked the former account.
  FROM heirs JOIN limits f ON f.login = former JOIN limits h ON h.login = heir AND h.name = f.name WHERE f.value > 0 AND h.value = 0
  UNION ALL
  SELECT heir, former, 'the TLS requirement', CONCAT('ALTER USER ', account, ' REQUIRE ', CASE f.ssl_type
    WHEN 'ANY' THEN 'SSL' WHEN 'X509' THEN 'X509' ELSE CONCAT_WS(' AND ', IF(f.ssl_cipher = '', NULL, CONCAT('CIPHER ', QUOTE(f.ssl_cipher))),
      IF(f.x509_issuer = '', NULL, CONCAT('ISSUER ', QUOTE(f.x509_issuer))), IF(f.x509_subject = '', NULL, CONCAT('SUBJECT ', QUOTE(f.x509_subject)))) END)
  FROM heirs JOIN accounts f ON f.login = former JOIN accounts h ON h.login = heir
  WHERE f.ssl_type NOT IN ('', h.ssl_type) AND h.ssl_type IN ('', 'ANY')
    AND (@require_tls <> '' OR former NOT IN (SELECT name FROM _grid.marks WHERE type = 'tls'))
)
SELECT CONCAT('inherit ', heir), CONCAT('copy ', what, ' from ', former, ' to ', heir),
  CONCAT('SET NAMES utf8mb4; SET @s = CONVERT(0x', HEX(statement), ' USING utf8mb4); PREPARE s FROM @s; EXECUTE s;') FROM lacking
UNION ALL SELECT 'heir', heir, '' FROM heirs;
