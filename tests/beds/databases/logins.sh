#!/usr/bin/env bash
# bed: a binding that does not log in is held back or reported (without a variant: PostgreSQL)
# needs: root sshd openssl busybox postgresql
# default: redis mariadb
# all: postgresql-18 valkey-9 mysql-9
# needs@redis: root sshd openssl busybox redis-server
# needs@mariadb: root sshd openssl busybox mariadbd
# needs@postgresql-18: root sshd openssl busybox postgresql conda:postgresql-18
# needs@valkey-9: root sshd openssl busybox conda:valkey-9
# needs@mysql-9: root sshd openssl busybox conda:mysql-9
# shellcheck disable=SC2016
. "$(dirname "$0")/../support/bed.sh"
# grid forwards logins only through a server whose key is in /etc/ssh.
SSHD_WRAPPER=(unshare --mount sh -c 'mount --bind "$0/sshd" /etc/ssh && mount --bind "$0/hosts" /etc/hosts && exec "$@"' "$B")
cp /etc/hosts "$B/hosts"
# shellcheck source=tests/beds/support/database/common.sh
. "$BEDS/support/database/common.sh"

edit() { sed -i "$1" "$MESH/mesh.toml"; }
probe() { grid "$1" status --probe --exit-code; }
restart() { server_stop "$SERVER" && "${KIND}_start" "$SERVER" "$PORT" "$@"; }
is_held_back() { # CAUSE
  grid 4 push --behind
  says "the new binding of shop"
  matches "$1"
  says "held back"
  says 'set `test_login = false`'
  grid 0 status
  matches "borealis +behind +push [0-9]+: .*($1)"
  says "fix the cause"
  returns 1 get shop first
}
# Gives the provider its own `client`, so that its loads work whatever the consumers are told.
administer_on_socket() {
  [ "$KIND" != redis ] || SETTINGS=", client = ['redis-cli', '-s', '$SERVER/socket']"
}

refusals() {
  delete_account "$(entry shop username)"
  grid 4 push borealis
  matches "shop is unhealthy: cannot log in to db at 127.0.0.1:$PORT: .*($LOGIN_FAILED|not allowed|sha256_password)"
  says '`grid push atlas` repairs its accounts'
  silent "$(entry shop password)"
  silent test_login
  grid 4 push --behind
  grid 0 push atlas
  says "logged in to db as shop from borealis"
  probe 0
  read_only on
  probe 6
  says "cannot write to db"
  probe_finds login "cannot write to db"
  read_only off
  seen "a deleted account failed every push until its repair, and the probe found a read-only server"
}

# Runs a command of the provider, which leaves its accounts and the binding as they are.
change_server() { # EXIT COMMAND
  TABLES="apply = ['sh', '-c', '''$2''']" declare_mesh
  grid "$1" push --behind
}
changed_server() {
  local lock unlock cause reload
  case $KIND in
  postgresql)
    reload="$SERVER/data/pg_hba.conf && kill -HUP $(<"$SERVER.pid") && sleep 0.5"
    lock="sed -i '1i host all all all reject' $reload" unlock="sed -i /reject\$/d $reload" cause='pg_hba.conf rejects'
    ;;
  mysql)
    # An anonymous user takes precedence over accounts for any host.
    lock="$SERVER/bin/mariadb -e \"CREATE USER ''@'127.0.0.1'\"" unlock=${lock/CREATE/DROP} cause='Access denied'
    ;;
  esac
  change_server 4 "$lock"
  matches "shop is unhealthy: cannot log in to db .*$cause.*the likely cause is the change of db"
  says "follow the hint for borealis"
  refused "$cause" get shop first
  grid 6 status --exit-code
  grid 4 push --behind
  change_server 0 "$unlock"
  returns 1 get shop first
  grid 0 status --exit-code
  cut_off borealis
  declare_mesh
  grid 0 push --behind
  says "shop on borealis: has an untested login to db"
  start_sshd borealis
  grid 0 push --behind
  says "logged in to db as shop from borealis"
  seen "a changed server that refused its consumer failed each push until its cure, and an absent machine failed none"
}

# Prints the number of database clients that the push starts on the server.
count_clients() {
  : >"$B/clients"
  declare_mesh
  grid 0 push --behind
  wc -l <"$B/clients"
}
new_neighbours() {
  local few program
  program=$(echo "$SERVER"/bin/*)
  mv "$program" "$B/"
  install -m 666 /dev/null "$B/clients"
  printf '#!/bin/sh\necho >>%s\nexec %s "$@"\n' "$B/clients" "$B/${program##*/}" | install /dev/stdin "$program"
  CONSUMERS[first]=''
  few=$(count_clients)
  CONSUMERS[second]=''
  [ "$(count_clients)" -le "$few" ] || fail "each unchanged database costs a client of its own"
  silent "as shop"
  admin 'DROP DATABASE first'
  CONSUMERS[third]=''
  declare_mesh
  grid 4 push --behind
  says "database first of db is empty"
  CONSUMERS=([shop]='')
  push
  mv "$B/${program##*/}" "$program"
  seen "a new consumer started no client for an unchanged database, and its push noticed a dropped one"
}

count_sessions() { admin "SELECT sessions FROM pg_stat_database WHERE datname = '$1'"; }
inspections() {
  local before drop='DROP DATABASE IF EXISTS idle'
  CONSUMERS[idle]=''
  push
  put idle first 1
  push
  # The statistics of a session arrive after its end.
  sleep 0.2
  before=$(count_sessions idle)
  grid 0 rotate db/shop
  grid 0 push --behind
  expect $((before + 1)) count_sessions idle

  # The load that closes the former account then creates the database again.
  grid 0 rotate db/shop
  TABLES="[services.vandal]
node = 'borealis'
consumes = ['db']
apply = ['runuser', '-u', 'postgres', '--', '$SERVER/bin/psql', '--host=$SERVER', '--port=$PORT',
  '--command=$drop']" declare_mesh
  grid 4 push --behind
  says "database idle of db is empty"
  CONSUMERS=([shop]='')
  push
  seen "a rotation entered another service's database once, and noticed that it was dropped between two loads"
}

# Restarts the SSH server of borealis with one more setting.
configure_sshd() {
  cut_off borealis
  [ -f "$B/sshd/base.conf" ] || cp "$B/sshd/borealis.conf" "$B/sshd/base.conf"
  { echo "$1" && cat "$B/sshd/base.conf"; } >"$B/sshd/borealis.conf"
  : >"$B/sshd/borealis.log"
  start_sshd borealis
}
forwarding() {
  local setting
  configure_sshd 'LogLevel DEBUG1'
  probe 0
  grep -q "direct_tcpip: .*target 127.0.0.1 port $PORT" "$B/sshd/borealis.log" || fail "the login was not forwarded"
  # A gateway's key is not on the machine.
  configure_sshd 'LogLevel DEBUG1'
  mv "$B"/sshd/host.{pub,away}
  probe 0
  mv "$B"/sshd/host.{away,pub}
  ! grep -q direct_tcpip "$B/sshd/borealis.log" || fail "a server with another machine's key forwarded the login"
  sed 's/^/restrict /' "$HOME/.ssh/id_ed25519.pub" >"$B/sshd/restricted"
  for setting in 'AllowTcpForwarding no' "PermitOpen 127.0.0.1:$SSH_PORT" "AuthorizedKeysFile $B/sshd/restricted"; do
    configure_sshd "$setting"
    probe 0
    silent "cannot connect"
    silent untested
  done
  delete_account "$(entry shop username)"
  probe 6
  says "cannot log in to db"
  grid 0 push atlas
  # The SSH server can reach the provider, but the machine's commands cannot.
  configure_sshd 'ForceCommand unshare --net sh -c "$SSH_ORIGINAL_COMMAND"'
  grid 0 push borealis
  says "cannot connect to db"
  configure_sshd ''
  seen "the SSH server forwarded a login, and the script took over where it might not, or had another network"
}
# The name also has an IPv6 address, which clients prefer, and whose server lacks the account.
address_families() {
  grep -q '^0\{31\}1 ' /proc/net/if_inet6 || return 0
  echo '127.0.0.1 keys' >>"$B/hosts"
  cp "$MESH/mesh.toml" "$B/mesh.toml"
  printf '%s\n' '[services.named]' 'node = "atlas"' '[services.guest]' 'node = "borealis"' 'consumes = ["named"]' |
    sed "2a provides = { kind = 'redis', host = 'keys', port = $PORT, shared = true$SETTINGS }" >>"$MESH/mesh.toml"
  configure_sshd 'AddressFamily inet'
  grid 0 push --behind
  says "logged in to named as guest"
  redis_start "$B/other" "$PORT" --bind ::1
  echo '::1 keys' >>"$B/hosts"
  probe 6
  says "cannot log in to named"
  server_stop "$B/other"
  cp "$B/mesh.toml" "$MESH/mesh.toml"
  grid 0 push --behind
  configure_sshd ''
  seen "a login by name went where the application's goes, whatever the SSH server's address family"
}

ca_files() {
  local query="['sh', '-c', '$SERVER/bin/psql -w \"\$DATABASE_URL\" -c \"SELECT 1\"']"
  edit "s|^consumes = .*|consumes.db.query.sslrootcert = '$B/other-ca.pem'|"
  grid 4 push --behind
  says "certificate verification failed"
  edit 's|^consumes.db.*|consumes = ["db"]|'
  # These steps run before `current` has the CA file.
  printf '[services.%s]\nnode = "borealis"\nconsumes.db = { client = "psql", database = "shop" }\n%s\n' \
    migrated "migrate = $query" tested "env.UID = '7'"$'\n'"test = $query" >>"$MESH/mesh.toml"
  grid 0 push --behind
}
# The delay outlasts a forwarded connection, but not a relayed one.
slow_handshake() {
  local proxy
  echo 0 >"$B/delay"
  busybox nc -ll -p $((PORT + 2)) -e sh -c "sleep \$(cat $B/delay); exec busybox nc 127.0.0.1 $((PORT + 1))" &
  proxy=$!
  edit "s/port = $((PORT + 1)),/port = $((PORT + 2)),/"
  grid 0 push --behind
  echo 6 >"$B/delay"
  probe 0
  silent untested
  kill "$proxy"
}
certificates_of_server() {
  certificates
  local tls
  case $KIND in
  postgresql) chown postgres "$B/tls.key" && tls=(-c ssl=on -c ssl_cert_file="$B/tls.pem" -c ssl_key_file="$B/tls.key") ;;
  mysql) tls=(--ssl-cert="$B/tls.pem" --ssl-key="$B/tls.key") ;;
  redis) tls=(--tls-port $((PORT + 1)) --tls-cert-file "$B/tls.pem" --tls-key-file "$B/tls.key" --tls-auth-clients no) ;;
  esac
  cp "$B/other-ca.pem" "$MESH/ca.pem"
  grid 0 rotate db/shop
  SETTINGS="$SETTINGS, tls = true, ca = 'ca.pem'" declare_mesh
  [ "$KIND" != redis ] || edit "s/port = $PORT,/port = $((PORT + 1)),/"
  is_held_back "does not offer TLS|connection refused|certificate verification failed"
  restart "${tls[@]}"
  is_held_back "certificate verification failed"
  cp "$B/ca.pem" "$MESH/ca.pem"
  edit 's/host = "127.0.0.1"/host = "localhost"/'
  if [ "$KIND" = redis ]; then is_held_back "hostname mismatch"; fi
  edit 's/host = "localhost"/host = "127.0.0.1"/'
  grid 0 push --behind
  says "logged in to db as shop from borealis"
  MANAGED=1 returns 1 get shop first
  expect bed.shop.2 entry shop username
  [ "$KIND" != postgresql ] || ca_files
  [ "$KIND" != redis ] || slow_handshake
  push
  seen "the consumer kept its old account until the server's certificate was valid"
}

wrong_port() { declare_mesh && edit "s/port = $PORT,/port = $SSH_PORT,/; s/\"127.0.0.1\"/\"$(address atlas)\"/"; }
is_sent() { # EXIT
  grid "$1" push --behind
  silent "held back"
  expect "$SSH_PORT" entry shop port
}
exemptions() {
  wrong_port
  grid 0 plan
  says "test the login of shop on borealis to db"
  is_held_back "the answer belongs to another protocol"
  grid 0 rotate db/shop --cut
  is_sent 4
  push
  CONSUMERS[shop]='wait = false'
  wrong_port
  is_sent 4
  CONSUMERS[shop]='test_login = false'
  wrong_port
  is_sent 0
  probe 0
  CONSUMERS[shop]=''
  push
  echo 'files = [{ path = "code", content = "2" }]' >>"$MESH/mesh.toml"
  grid 0 plan
  silent "test the login"
  grid 0 push --behind
  edit "s/port = $PORT,/port = $SSH_PORT,/; s/\"127.0.0.1\"/\"$(address atlas)\"/"
  grid 4 rollback shop --flush
  silent "held back"
  lacks borealis services/shop/code
  grid 0 rollback shop --end
  push
  seen 'a cut, a rollback and `wait = false` were not held back, and `test_login = false` ended the test'
}

outages() {
  admin CONFIG SET maxclients 1
  exec 9<>"/dev/tcp/127.0.0.1/$PORT"
  grid 4 push borealis
  says "max number of clients reached"
  exec 9>&-
  within 5 admin CONFIG SET maxclients 100
  grid 0 push --behind

  rm -f "$SERVER/dump.rdb" && mkdir "$SERVER/dump.rdb"
  admin BGSAVE
  within 10 is 1 sh -c "redis-cli -p $PORT PING | grep -c MISCONF"
  probe 6
  says "cannot write to db at 127.0.0.1:$PORT: MISCONF"
  rmdir "$SERVER/dump.rdb"
  server_stop "$SERVER"
  grid 0 push borealis
  says "warning: shop on borealis: cannot connect to db at 127.0.0.1:$PORT: connection refused"
  start
  seen "a server without connections or a disk was an error, and a stopped one a warning for a foreign process"
}

is_open() { redis_admin "$SERVER" ACL USERS | grep -cx bed.report.1; }
undone_edit() {
  local kept
  grid 0 issue db/report --outside
  printf '[services.worker]\nnode = "atlas"\napply = ["false"]\n' >>"$MESH/mesh.toml"
  # A take-over gets no second send, which would replace the kept list with a release.
  grid 4 push atlas --take-over
  says "stays loaded"
  kept=$B/machines/atlas/lists
  cp -a "$kept" "$B/kept"
  expect 1 is_open
  declare_mesh
  grid 0 revoke db/report
  grid 0 push --behind
  expect 0 is_open

  # The state in which 0.1.4 left the machine.
  cp -aT "$B/kept" "$kept"
  sh "$kept"/*/db/load < <(cat "$kept"/*/db/list)
  expect 1 is_open
  probe 6
  says "the grant list of a failed push"
  grid 0 push atlas
  expect 0 is_open
  probe 0
  seen "an account of a failed push was closed after the edit was undone"
}

# Runs the local machines in a mount namespace without these programs.
without() { # PROGRAM...
  local hide='' name
  for name; do hide+="for f in /usr/bin/$name /bin/$name; do [ ! -x \$f ] || mount --bind /dev/null \$f; done; "; done
  PATH=$B/bin:/usr/bin:/bin unshare --mount sh -c "$hide"'exec "$@"' sh "$GRID" --mesh "$MESH" push --all >"$OUT" 2>&1 ||
    fail "the push without $* failed"
}
other_machines() {
  local name MESH=$B/local
  mkdir "$MESH" "$B/bin"
  printf '%s\n' '[mesh]' 'name = "local"' '[defaults]' 'courier = "local"' '[nodes]' 'a.root = "a"' 'b.root = "b"' \
    '[services]' "db = { node = 'a', provides = { $(server_provides "$SERVER"), shared = true } }" >"$MESH/mesh.toml"
  for name in app{1..6}; do echo "$name = { nodes = ['a', 'b'], consumes = ['db'] }"; done >>"$MESH/mesh.toml"
  ln -s "$(command -v busybox)" "$B/bin/nc"
  without bash
  expect 6 grep -c "logged in to db as app. from 2 machines" "$OUT"
  rm "$B/bin/nc"
  without bash nc
  expect 6 grep -c "^note: .* has an untested login .*neither bash nor nc" "$OUT"
  edit 's/host = "127.0.0.1"/host = "db.invalid", tls = false/'
  grid 0 push --all
  silent "db.invalid"
  seen "nc replaced bash, --all took one machine for each account, and a local machine tested only a loopback host"
}

recreated_cluster() {
  cat >>"$MESH/mesh.toml" <<END
[services.blog]
node = "atlas"
consumes = ["db"]
migrate = ["sh", "-c", '$SERVER/bin/psql -w "\$(cat bindings/db/uri)" -c "CREATE TABLE IF NOT EXISTS t AS SELECT 1"']
END
  grid 0 push --all
  server_stop "$SERVER"
  rm -r "$SERVER"
  start
  grid 4 push --all
  grid 0 push --all --accept-data db
  expect 1 admin 'SELECT * FROM t' -d blog

  disable_account bed.blog.1
  echo 'files = [{ path = "code", content = "2" }]' >>"$MESH/mesh.toml"
  grid 4 push atlas
  says "blog on atlas: cannot log in to db"
  grid 0 push atlas --resume
  seen "lost accounts returned before a migration on the server's own machine"
}

start
administer_on_socket
push
says "logged in to db as shop from borealis"
put shop first 1
refusals
if [ "$KIND" != redis ]; then
  changed_server
  new_neighbours
fi
certificates_of_server
case $KIND in
postgresql) for scenario in inspections recreated_cluster; do "$scenario"; done ;;
redis) for scenario in forwarding address_families exemptions outages undone_edit other_machines; do "$scenario"; done ;;
esac
