# shellcheck shell=bash disable=SC2034
# The PostgreSQL cases of database-faults.sh.
KIND_CASES='recreated_database busy_template replica_sessions reduced_on_replica backup'
[ "$MANAGED" ] || KIND_CASES+=' extensions shared_extension pooler'

remove_mark() { admin "COMMENT ON ROLE \"$1\" IS NULL"; }
program() { echo "$(dirname "$(readlink "$SERVER/bin/psql")")/$1"; }

start_replica() {
  admin "ALTER ROLE postgres PASSWORD 'replica'"
  echo '127.0.0.1:*:*:postgres:replica' | install -o postgres -m 600 /dev/stdin "$B/pgpass"
  sed -i "s,\"PGHOST,\"PGPASSFILE=$B/pgpass\"\, &," "$SERVER/provides"
  rm -rf "$B/replica"
  install -d -o postgres "$B/replica"
  cp -a "$SERVER/bin" "$B/replica/"
  "${AS_POSTGRES[@]}" "$(program pg_basebackup)" -h "$SERVER" -p "$PORT" -D "$B/replica/data" -R -N -c fast
  # Otherwise a sleeping session can hold up the replay for 30 s.
  echo 'hot_standby_feedback = on' >>"$B/replica/data/postgresql.auto.conf"
  on_replica start
}
# Waits for the current generation, which the replica must have.
pause_replica() {
  within 20 has_role "$(entry shop username)"
  sleep 0.5
  on_replica admin 'SELECT pg_wal_replay_pause()' >/dev/null
}
has_role() { [ "$(on_replica admin "SELECT 1 FROM pg_roles WHERE rolname = '$1'")" ]; }
resume_replica() { on_replica admin 'SELECT pg_wal_replay_resume()' >/dev/null; }

reduced_on_replica() {
  start_replica
  local SETTINGS="$SETTINGS, replicas = [\"127.0.0.1:$((PORT + 1))\"]"
  CONSUMERS['mover']=$SHARED
  push
  remember mover
  sed -i "s/\b$PORT\b/$((PORT + 1))/" "$B/bound/old/uri"
  within 20 has_account old
  on_replica open_session old
  # Nothing listens on this port.
  CONSUMERS['mover']=
  SETTINGS=${SETTINGS/:$((PORT + 1))/:$((PORT + 2))} push 4 --accept-data mover
  says 'sessions of bed.mover.1 may still be open on the replica'
  SETTINGS=${SETTINGS/:$((PORT + 1))/:$((PORT + 2))} push 4
  says 'sessions of bed.mover.1 may still be open on the replica'
  on_replica connected old
  push
  within 10 on_replica disconnected old
  idle
  server_stop "$B/replica"
  unset 'CONSUMERS[mover]'
  seen "after a reduction, ending the sessions on a replica was retried until it succeeded"
}

template_sessions() { [ "$(admin "SELECT count(*) FROM pg_stat_activity WHERE datname = 'template1' AND wait_event = 'PgSleep'")" = "$1" ]; }
busy_template() {
  { admin 'SELECT pg_sleep(900)' -d template1 || :; } >/dev/null 2>&1 &
  within 20 template_sessions 1
  CONSUMERS['plain']=
  push
  put plain row 1
  admin 'CREATE TABLE t_seed AS SELECT 5 AS n; GRANT SELECT ON t_seed TO PUBLIC' -d template1
  CONSUMERS['seeded']=
  push 4
  matches 'failed to create database seeded: session [0-9]+ of postgres is connected to template1'
  admin "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE datname = 'template1'" >/dev/null
  push
  returns 5 get seeded seed
  admin 'DROP TABLE t_seed' -d template1
  unset 'CONSUMERS[plain]' 'CONSUMERS[seeded]'
  seen "a session on template1 blocked nothing, or was named if template0 lacks its objects"
}

# The commands of docs/reference/postgresql.md.
dump() { PGSSLROOTCERT=$B/bound/$1/certificates "$(program pg_dump)" -Fc -f "$B/dump" "$(entry "$1" uri)"; }
restore() {
  "$(program pg_restore)" -l "$B/dump" | grep -v ' EXTENSION ' >"$B/contents"
  PGSSLROOTCERT=$B/bound/$1/certificates "$(program pg_restore)" -L "$B/contents" --clean --if-exists --no-owner --no-acl \
    --single-transaction -d "$(entry "$1" uri)" "$B/dump"
}
backup() {
  CONSUMERS+=(['ledger']='extensions = ["citext"]' ['dumper']='database = "ledger", access = "backup"' ['copy']='extensions = ["citext"]')
  push
  client ledger "CREATE SCHEMA extra; CREATE TABLE extra.t (id serial, n int, name citext); CREATE VIEW t_view AS SELECT max(n) AS n FROM extra.t;
    CREATE FUNCTION double() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n := NEW.n * 2; RETURN NEW; END';
    CREATE TRIGGER doubling BEFORE INSERT ON extra.t FOR EACH ROW EXECUTE FUNCTION double();
    CREATE PROCEDURE add(n int) LANGUAGE sql AS 'INSERT INTO extra.t (n) VALUES (n)'; CALL add(1)"
  grid 0 rotate db/ledger db/dumper
  push
  dump dumper
  refused "$DENIED" client dumper 'DELETE FROM extra.t'
  grid 0 rotate db/ledger
  push
  for target in ledger copy; do
    restore "$target"
    returns 2 get "$target" view
    client "$target" 'CALL add(21)'
    returns 42 get "$target" view
  done
  returns 42 get dumper view

  client ledger "ALTER TABLE extra.t ENABLE ROW LEVEL SECURITY; SELECT lo_from_bytea(4711, 'large')" >/dev/null
  refused 'permission denied|row-level security' dump dumper
  grid 0 rotate db/ledger
  push
  dump ledger
  restore copy
  returns 'large|2' client copy "SELECT encode(lo_get(4711), 'escape'), count(*) FROM extra.t"
  unset 'CONSUMERS[ledger]' 'CONSUMERS[dumper]' 'CONSUMERS[copy]'
  seen "dumped and restored across rotations: trigger, procedure, view, extension, large object and row security"
}

extensions() {
  CONSUMERS['stats']='extensions = ["pg_stat_statements", "earthdistance"]'
  push
  says 'shared_preload_libraries'
  server_stop "$SERVER"
  postgresql_start "$SERVER" "$PORT" -c fsync=off -c shared_preload_libraries=pg_stat_statements
  returns t client stats 'SELECT count(*) >= 0 AND earth() > 0 FROM pg_stat_statements'
  admin 'DROP EXTENSION pg_stat_statements' -d stats
  repairs
  CONSUMERS['stats']='extensions = ["no_such_thing"]'
  push 4
  says 'database stats: failed to create extension no_such_thing'
  is_known
  unset 'CONSUMERS[stats]'
  push
  seen "extensions were created and repaired; an unknown one was named"
}

shared_extension() {
  CONSUMERS['typo']="$SHARED"', access = "read", extensions = ["no_such_thing"]'
  grid 0 rotate db/shop --cut
  push 4
  says 'account bed.typo.1: database shop: failed to create extension no_such_thing'
  silent 'account bed.shop'
  returns 1 get shop first
  lacks borealis services/typo
  unset 'CONSUMERS[typo]'
  push
  seen "an unknown extension failed only the consumer that listed it"
}

start_pooler() { # MODE
  [ ! -e "$B/pooler.pid" ] || server_stop "$B/pooler"
  mkdir -p "$B/pooler"
  printf '"operator" "%s"\n"bouncer" "bouncer"\n' "${ADMIN_PASSWORD//\"/\"\"}" >"$B/pooler/users"
  printf '%s\n' '[databases]' "* = host=127.0.0.1 port=$PORT auth_user=bouncer" '[pgbouncer]' 'listen_addr = 127.0.0.1' \
    "listen_port = $((PORT + 2))" 'unix_socket_dir =' 'auth_type = scram-sha-256' "auth_file = $B/pooler/users" "pool_mode = $1" \
    "auth_query = SELECT * FROM public.lookup(\$1)" "server_round_robin = ${2:-0}" >"$B/pooler/ini"
  server_launch "$B/pooler" "${AS_POSTGRES[@]}" pgbouncer "$B/pooler/ini"
  server_await "$B/pooler" env PGPASSWORD=bouncer "$SERVER/bin/psql" -h 127.0.0.1 -p $((PORT + 2)) -U bouncer -d postgres -c 'SELECT 1'
}
pooler() {
  admin "CREATE USER bouncer PASSWORD 'bouncer'; ALTER ROLE operator SUPERUSER"
  admin "CREATE FUNCTION lookup(name, OUT name, OUT text) SECURITY DEFINER LANGUAGE sql
    AS 'SELECT usename, passwd FROM pg_catalog.pg_shadow WHERE usename = \$1';
    REVOKE ALL ON FUNCTION lookup FROM PUBLIC; GRANT EXECUTE ON FUNCTION lookup TO bouncer" -d template1
  local SETTINGS through=", admin = { user = \"operator\", secret = \"admin\", port = $((PORT + 2)) }"
  start_pooler transaction
  SETTINGS='' TABLES="[services.added]
node = \"$PROVIDER_NODE\"
provides = { $(server_provides "$SERVER")$through }" push 4
  says 'pooler in transaction mode'
  returns "\"\$user\", public" env PGPASSWORD="$ADMIN_PASSWORD" "$SERVER/bin/psql" -XqtA -h 127.0.0.1 -p $((PORT + 2)) \
    -U operator -d postgres -c 'SHOW search_path'
  CONSUMERS['pooled']=
  SETTINGS=$through push 4
  says 'pooler in transaction mode'
  returns 0 admin "SELECT (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory') + (SELECT count(*) FROM pg_class WHERE relpersistence = 't')"
  start_pooler session
  SETTINGS=$through push

  start_pooler transaction
  SETTINGS=', pooler = "bouncer"'
  for _ in before after; do
    push
    returns 1 connect pooled "$(entry pooled uri | sed "s/:$PORT/:$((PORT + 2))/")" 'SELECT 1'
    grid 0 rotate db/pooled
  done
  server_stop "$B/pooler"
  unset 'CONSUMERS[pooled]'
  seen "PgBouncer: an admin was refused in transaction mode and worked in session mode; auth_query found each generation"
}
