-- Ends the sessions in grid.evicted on a standby, which keeps the sessions of a closed or dropped role.
-- An entry has the login, the database or null for all, and for a reduction the fourth field of the comment.
SET search_path = pg_catalog;
SET statement_timeout = 0;
DO $$
DECLARE
  evicted CONSTANT jsonb := current_setting('grid.evicted');
  is_replayed boolean;
BEGIN
  FOR attempt IN 1..200 LOOP
    is_replayed := NOT EXISTS (
      SELECT FROM pg_roles JOIN jsonb_array_elements(evicted) entry ON rolname = entry->>0
      WHERE rolcanlogin AND (split_part(shobj_description(oid, 'pg_authid'), ' ', 4) = entry->>2) IS NOT TRUE);
    PERFORM pg_stat_clear_snapshot();
    -- The right to end a session may itself be waiting for replay.
    BEGIN
      PERFORM pg_terminate_backend(pid) FROM pg_stat_activity JOIN jsonb_array_elements(evicted) entry ON usename = entry->>0
      WHERE datname = coalesce(entry->>1, datname);
      IF is_replayed AND NOT FOUND THEN RETURN; END IF;
    EXCEPTION WHEN insufficient_privilege THEN
      IF attempt = 200 THEN RAISE; END IF;
    END;
    PERFORM pg_sleep(0.05);
  END LOOP;
  RAISE '% within 10 s', CASE WHEN is_replayed THEN 'the sessions did not end' ELSE 'the replica did not replay the change' END;
END $$;
