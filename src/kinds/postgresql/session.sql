-- Starts every session. The owner of a database can set defaults for these settings.
SET search_path = pg_catalog, pg_temp;
SET ROLE NONE;
SET client_min_messages = warning;
SET default_transaction_isolation = 'read committed';
SET statement_timeout = 0;
SET lock_timeout = '20s';
SET jit = off;
SET grid.mark = :'mark';
SET grid.mode = :'mode';
SELECT :'mode' = 'load' AS loading, rolsuper AS superuser, pg_advisory_lock(hashtext(:'mark')) AS locked
FROM pg_roles WHERE rolname = current_user \gset

-- The comment is "MARK login FINGERPRINT", "MARK write DATABASE" or "MARK read DATABASE". A login has a fourth
-- field until the replicas have ended its sessions after a reduction: the databases, or "*" for all.
-- Until a login has inherited from its former generations, its fingerprint is followed by "<LOGIN" for each of them.
CREATE TEMP VIEW marked AS
SELECT r.*, split_part(description, ' ', 2) AS purpose, split_part(description, ' ', 3) AS detail,
  split_part(description, ' ', 4) AS evicting, (string_to_array(split_part(description, ' ', 3), '<'))[2:] AS formers
FROM pg_roles r JOIN pg_shdescription ON objoid = r.oid AND classoid = 'pg_authid'::regclass
WHERE split_part(description, ' ', 1) = :'mark';

CREATE TEMP VIEW heirs AS
SELECT marked.oid::regrole AS heir, f.oid::regrole AS former, position
FROM marked, unnest(formers) WITH ORDINALITY names (name, position) JOIN pg_roles f ON f.rolname = name
WHERE marked.rolcanlogin;

-- A change or failure concerns one login, all logins of one database, or neither.
CREATE TEMP TABLE changes (position serial, login name, db name, summary text, statement text);
CREATE TEMP TABLE failures (position serial, login name, db name, message text);

-- Applies the queued changes, each one atomically, and records those that fail. In a check, any change is an error.
CREATE PROCEDURE pg_temp.apply() LANGUAGE plpgsql AS $$
DECLARE
  change record;
BEGIN
  FOR change IN SELECT * FROM changes ORDER BY position LOOP
    IF current_setting('grid.mode') = 'check' THEN
      RAISE 'the server differs from the grant list; pending change: %', change.summary;
    END IF;
    BEGIN
      EXECUTE change.statement;
    EXCEPTION
      -- The context of the original error would put the statement, with its verifier, in the server log.
      WHEN query_canceled THEN RAISE 'failed to %: %', change.summary, SQLERRM;
      WHEN OTHERS THEN
        INSERT INTO failures (login, db, message)
        VALUES (change.login, change.db, format('failed to %s: %s', change.summary, SQLERRM));
    END;
    -- Each change holds locks, and the lock table is small.
    IF change.position % 50 = 0 THEN COMMIT; END IF;
  END LOOP;
  DELETE FROM changes;
END $$;
