# shellcheck shell=bash disable=SC2034
# The steps of databases.sh that both SQL kinds share.
SHARED='database = "shop"'
DENIED=denied

put() { client "$1" "CREATE TABLE t_$2 (n int); INSERT INTO t_$2 VALUES ($3)"; }
get() { client "$1" "SELECT n FROM t_$2"; }
administer() { client "$1" 'CREATE USER intruder'; }
delete_account() { admin "DROP USER $QUOTE$1$QUOTE"; }

inheritance() {
  local SETTINGS=$SETTINGS
  grant_elsewhere bed.reports.1
  block_copy bed.reports.1
  cp -r "$B/bound/reports" "$B/bound/former"
  grid 0 rotate db/reports
  push 4
  matches 'bed.reports.2 has not inherited|failed to copy .* to bed.reports.2'
  returns bed.reports.2 entry reports username
  refused "$LOGIN_FAILED" get former first
  cp -rT "$B/bound/reports" "$B/bound/former"
  grid 0 rotate db/reports --cut
  push 4
  refused "$LOGIN_FAILED" get former first
  returns 1 get reports first
  expect_format "aa5c690b-samples/$KIND-inheritance" print_inheritance bed.reports.3
  unblock_copy bed.reports.3
  push
  returns 5 read_elsewhere reports n
  refused "$DENIED" read_elsewhere reports secret
  refused "$DENIED" read_elsewhere worker n
  idle
  seen "a failed copy of grants stopped neither a rotation nor a cut, and the next push completed it"
}

adopt_database() {
  CONSUMERS['heir']='database = "Old_data", existing = true'
  push 4
  says 'does not exist'
  create_legacy_database
  legacy 'CREATE TABLE t_old (n int); INSERT INTO t_old VALUES (8)'
  CONSUMERS['heir']='database = "Old_data"'
  push 4
  says 'database Old_data exists and was not created by grid.bed.db'
  CONSUMERS['heir']+=', existing = true'
  CONSUMERS['auditor']=${CONSUMERS['heir']}', access = "read"'
  push
  client heir 'UPDATE t_old SET n = 9'
  put heir new 10
  legacy 'CREATE TABLE t_later (n int); INSERT INTO t_later VALUES (11)'
  returns 30 client auditor 'SELECT t_old.n + t_new.n + t_later.n FROM t_old, t_new, t_later'
  returns 9 legacy 'SELECT n FROM t_old'
  idle
  seen "another owner's database was refused, then adopted"
}

recreated_database() {
  CONSUMERS['notes']=
  push
  admin 'DROP DATABASE notes; CREATE DATABASE notes'
  [ "$KIND" != mysql ] || admin "DELETE FROM _grid.marks WHERE name = 'notes'"
  open_session shop
  grid 0 revoke db/shop
  push 4
  says 'account bed.notes.1: database notes exists and was not created by grid.bed.db'
  within 10 disconnected shop
  refused "$LOGIN_FAILED" put shop forbidden 3
  is_known
  unset 'CONSUMERS[notes]'
  grid 0 issue db/shop
  push
  seen "a database that was recreated by hand did not keep another account open"
}

# Runs a command against the second server, with the consumers' bindings pointed at it.
on_replica() { SERVER=$B/replica PORT=$((PORT + 1)) "$@"; }
has_account() { get "$1" first >"$OUT" 2>&1; }
replica_session() {
  remember shop
  sed -i "s/\b$PORT\b/$((PORT + 1))/" "$B/bound/old/port" "$B/bound/old/uri"
  within 20 has_account old
  on_replica open_session old
  grid 0 rotate db/shop --cut
}
replica_sessions() {
  start_replica
  replica_session
  push
  says "sessions of $(entry old username) may still be open on a replica"

  local SETTINGS=$SETTINGS
  # MariaDB's root logs in only on the socket.
  [ "$KIND" != mysql ] || SETTINGS=${SETTINGS:-$login}
  SETTINGS+=", replicas = [\"127.0.0.1:$((PORT + 1))\"]"
  replica_session
  push
  silent 'may still be open'
  within 10 on_replica disconnected old

  pause_replica
  replica_session
  push 4
  says "sessions of $(entry old username) may still be open on the replica 127.0.0.1"
  is_known
  on_replica open_session old
  resume_replica
  push
  within 10 on_replica disconnected old
  idle
  server_stop "$B/replica"
  seen "a cut ended the session on a declared replica; an undeclared or lagging replica was named"
}
