# shellcheck shell=bash disable=SC2034
# The MySQL and MariaDB cases of database-faults.sh.
KIND_CASES='recreated_database replica_sessions backup granted_role anonymous_user'
[ "$MANAGED" ] || KIND_CASES+=' required_tls repointed_provider move_between_primaries'
[ "${SERVER_BIN:-}" ] || KIND_CASES+=' password_validation'

start() {
  local options=(--log-bin=binlog --server-id="$PORT" --sync-binlog=0 --innodb-flush-log-at-trx-commit=0)
  [ -e "$B/tls.pem" ] || certificates
  options+=(--ssl-cert="$B/tls.pem" --ssl-key="$B/tls.key")
  mysql_start "$SERVER" "$PORT" "${options[@]}" ${MANAGED:+--performance-schema}
}
remove_mark() { admin "DELETE FROM _grid.marks WHERE name = '$1'"; }

# The words that differ between the servers.
if [ "${SERVER_BIN:-}" ]; then
  CHANGE='CHANGE REPLICATION SOURCE TO GET_SOURCE_PUBLIC_KEY = 1,' SOURCE=SOURCE STATUS='BINARY LOG STATUS' PLAIN=--ssl-mode=DISABLED
else
  CHANGE='CHANGE MASTER TO' SOURCE=MASTER STATUS='MASTER STATUS' PLAIN=--skip-ssl
fi
follow() { # DIRECTORY FILE POSITION
  admin "$CHANGE ${SOURCE}_HOST = '127.0.0.1', ${SOURCE}_PORT = $(<"$1/port"), ${SOURCE}_USER = 'follower', ${SOURCE}_PASSWORD = 'follower',
    ${SOURCE}_LOG_FILE = '$2', ${SOURCE}_LOG_POS = $3 ${SERVER_BIN:+, SOURCE_AUTO_POSITION = 0}; START REPLICA"
}
# Starts a copy of the server that follows it.
start_replica() {
  local file position
  admin "CREATE USER IF NOT EXISTS follower IDENTIFIED BY 'follower'; GRANT REPLICATION SLAVE ON *.* TO follower"
  server_stop "$SERVER"
  rm -rf "$B/replica"
  cp -a "$SERVER" "$B/replica"
  rm -f "$B/replica/data/auto.cnf"
  sed -i "s,$SERVER/,$B/replica/," "$B/replica/bin/mariadb"
  start
  on_replica start
  read -r file position _ < <(admin "SHOW $STATUS")
  on_replica follow "$SERVER" "$file" "$position"
}
# Waits until the second server has applied everything that the first has logged.
catch_up() { # FIRST SECOND
  local file position
  read -r file position _ < <(SERVER=$1 admin "SHOW $STATUS")
  SERVER=$2 admin "SELECT ${SOURCE}_POS_WAIT('$file', $position, 20)" >"$OUT"
  matches '^[0-9]+$'
}
pause_replica() { catch_up "$SERVER" "$B/replica" && on_replica admin 'STOP REPLICA SQL_THREAD'; }
resume_replica() { on_replica admin 'START REPLICA'; }

repointed_provider() {
  local file position first=$SERVER
  start_replica
  read -r file position _ < <(on_replica admin "SHOW $STATUS")
  follow "$B/replica" "$file" "$position"
  SERVER=$B/replica push
  grid 0 revoke db/shop
  SERVER=$B/replica push
  silent 'not closed'
  catch_up "$B/replica" "$first"
  refused locked get shop first
  printf %s "$PORT" >"$B/bound/shop/port"
  refused locked get shop first
  returns '' admin "SELECT mark FROM _grid.marks WHERE type = 'server'"
  grid 0 issue db/shop
  push
  admin 'STOP REPLICA; RESET REPLICA ALL'
  server_stop "$B/replica"
  seen "after the provider was pointed at a second primary, revoking its last consumer closed the account on both"
}

move_between_primaries() {
  local file position first=$SERVER
  start_replica
  read -r file position _ < <(on_replica admin "SHOW $STATUS")
  follow "$B/replica" "$file" "$position"
  remember shop
  # Without a declared host, each machine stands for its own server.
  local SERVER=$B/replica PROVIDER_NODE=cygnus
  machines cygnus
  sed -i 's/host = "127.0.0.1", //' "$SERVER/provides" "$first/provides"
  # The servers listen only on 127.0.0.1, where the client below finds them.
  CONSUMERS['shop']='test_login = false'
  SERVER=$first PROVIDER_NODE=atlas push
  push
  lacks atlas services/db
  matches 'cygnus .*loaded db'
  catch_up "$first" "$SERVER"
  printf 127.0.0.1 >"$B/bound/shop/host"
  returns 1 get shop first
  refused 'locked' get old first
  admin "SHOW BINLOG EVENTS IN '$file' FROM $position" >"$OUT"
  silent 'ACCOUNT LOCK'

  SERVER=$first PROVIDER_NODE=atlas
  server_describe "$SERVER" mysql "$PORT"
  CONSUMERS['shop']=''
  push
  admin 'STOP REPLICA; RESET REPLICA ALL'
  server_stop "$B/replica"
  seen "moved between two primaries and back: closing the old server never reached the new one"
}

# The commands of docs/reference/mysql.md.
dump() {
  MYSQL_PWD=$(entry "$1" password) mysqldump --no-defaults -h 127.0.0.1 -P "$PORT" -u "$(entry "$1" username)" \
    ${MANAGED:+"--ssl-ca=$B/ca.pem"} --single-transaction --no-tablespaces ${SERVER_BIN:+--set-gtid-purged=OFF} \
    --routines --events "$(entry "$1" database)" >"$B/dump"
}
restore() {
  # shellcheck disable=SC2016
  LC_ALL=C sed -E '/^(CREATE DEFINER|\/\*!5)/s/DEFINER=`[^`]*`@`[^`]*`//' "$B/dump" >"$B/restorable"
  MYSQL_PWD=$(entry "$1" password) mysql --no-defaults -h 127.0.0.1 -P "$PORT" -u "$(entry "$1" username)" \
    ${MANAGED:+"--ssl-ca=$B/ca.pem"} "$(entry "$1" database)" <"$B/restorable"
}
backup() {
  [ -z "${SERVER_BIN:-}" ] || admin 'GRANT SHOW_ROUTINE ON *.* TO operator WITH GRANT OPTION'
  CONSUMERS+=(['ledger']='' ['copy']='')
  push
  client ledger "CREATE TABLE t (n int, remark text); CREATE VIEW t_view AS SELECT MAX(n) AS n FROM t;
    CREATE TRIGGER doubling BEFORE INSERT ON t FOR EACH ROW SET NEW.n = NEW.n * 2;
    CREATE PROCEDURE put(n int) INSERT INTO t VALUES (n, 'DEFINER=\`a\`@\`b\`'); CREATE FUNCTION unit() RETURNS int RETURN 1;
    CREATE EVENT yearly ON SCHEDULE EVERY 1 YEAR DISABLE DO DELETE FROM t; CALL put(unit())"
  grid 0 rotate db/ledger
  push
  says 'the closed account bed.ledger.1 is the definer of 5 views, triggers, routines or events'
  CONSUMERS['dumper']='database = "ledger", access = "backup"'
  push
  idle
  dump dumper
  refused "$DENIED" client dumper 'DELETE FROM t'
  grid 0 rotate db/ledger db/dumper
  push
  for target in ledger copy; do
    restore "$target"
    client "$target" 'CALL put(21 * unit())'
    returns 42 get "$target" view
    # shellcheck disable=SC2016
    returns $'DEFINER=`a`@`b`\t1' client "$target" 'SELECT MIN(remark), (SELECT COUNT(*) FROM information_schema.EVENTS) FROM t'
  done
  dump dumper
  CONSUMERS['dumper']='database = "ledger", access = "read"'
  push
  admin "SHOW GRANTS FOR 'bed.dumper.2'" >"$OUT"
  ! grep -qE 'proc|ROUTINE|TRIGGER' "$OUT" || fail "a reader kept the privileges of a backup"
  unset 'CONSUMERS[ledger]' 'CONSUMERS[dumper]' 'CONSUMERS[copy]'
  seen "a rotation named the definer; trigger, routines, view and event were dumped and restored across rotations"
}

granted_role() {
  CONSUMERS['viewer']="$SHARED"', access = "read"'
  push
  admin "CREATE ROLE editor; GRANT INSERT ON shop.* TO editor; GRANT editor TO 'bed.viewer.1'"
  [ -z "${SERVER_BIN:-}" ] || admin 'GRANT ROLE_ADMIN ON *.* TO operator'
  client viewer 'SET ROLE editor; BEGIN; INSERT INTO t_first VALUES (2); ROLLBACK'
  repairs
  refused 'role|not granted' client viewer 'SET ROLE editor'
  returns 1 get viewer first
  idle
  unset 'CONSUMERS[viewer]'
  seen "a role that was granted by hand was revoked"
}

anonymous_user() {
  admin "CREATE USER ''@localhost; CREATE USER IF NOT EXISTS operator@localhost IDENTIFIED BY '$ADMIN_PASSWORD';
    GRANT ALL ON *.* TO operator@localhost WITH GRANT OPTION"
  push 4
  says "shop is unhealthy: cannot log in"
  says "the anonymous user ''@'localhost' takes precedence"
  admin "DROP USER ''@localhost, operator@localhost"
  seen "an anonymous user was named"
}

password_validation() {
  admin "INSTALL SONAME 'simple_password_check'"
  CONSUMERS['fresh']=
  push 4
  says 'failed to create account bed.fresh.1: a password validation plugin rejects password hashes; set strict_password_validation = OFF'
  is_known
  returns '' admin "SELECT User FROM mysql.user WHERE User = 'bed.fresh.1'"
  admin 'SET GLOBAL strict_password_validation = OFF'
  push
  put fresh row 1
  admin "UNINSTALL SONAME 'simple_password_check'"
  unset 'CONSUMERS[fresh]'
  seen "simple_password_check was named with its setting"
}

in_clear_text() {
  MYSQL_PWD=$(entry "$1" password) mysql --no-defaults -NB -h 127.0.0.1 -P "$PORT" -u "$(entry "$1" username)" \
    "$PLAIN" ${SERVER_BIN:+--get-server-public-key} -e 'SELECT 1'
}
required_tls() {
  cp "$B/ca.pem" "$MESH/"
  local SETTINGS=', tls = true, ca = "ca.pem"'
  push
  says "accept connections without TLS until they are rotated: $(entry shop username)"
  returns 1 in_clear_text shop
  grid 0 rotate db/shop
  push
  refused "$LOGIN_FAILED" in_clear_text shop
  MANAGED=1 returns 1 get shop first
  idle
  silent 'without TLS'
  SETTINGS+=', require_tls = false'
  push
  returns 1 in_clear_text shop
  seen "a new generation requires TLS, an older one was reported, and require_tls = false lifts the requirement"
}
