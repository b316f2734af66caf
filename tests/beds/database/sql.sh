# shellcheck shell=bash disable=SC2034
# The steps of databases.sh that both SQL kinds share.
SHARED='database = "shop"'
DENIED=denied

put() { client "$1" "CREATE TABLE t_$2 (n int); INSERT INTO t_$2 VALUES ($3)"; }
get() { client "$1" "SELECT n FROM t_$2"; }
administer() { client "$1" 'CREATE USER intruder'; }
delete_account() { admin "DROP USER $QUOTE$1$QUOTE"; }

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
