#!/usr/bin/env bash
# bed: the login test agrees with real clients about a server with an untrusted certificate (without a variant: only psql)
# needs: root sshd openssl postgresql
# all: postgresql redis mariadb
# needs@postgresql: root sshd openssl postgresql database-clients
# needs@redis: root sshd openssl redis-server database-clients
# needs@mariadb: root sshd openssl mariadbd database-clients
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/common.sh
. "$BEDS/support/database/common.sh"
# shellcheck source=tests/beds/support/database/clients.sh
. "$BEDS/support/database/clients.sh"

count=0
# VERDICT CLIENT [OPTIONS [VARIABLES]]: a new consumer is never held back, so the client always gets its binding.
agrees() {
  local name=app$((++count))
  CONSUMERS=([$name]="client = '$2'${3:+, $3}")
  declare_mesh
  echo "env = { ${4-} }" >>"$MESH/mesh.toml"
  case $1 in
  passes) grid 0 push --all && says "logged in to db as $name" ;;
  warns) grid 0 push --all && matches "warning: $name .* untested login .* certificate verification failed" ;;
  fails) grid 4 push --all && says "cannot log in to db" ;;
  esac
  if [ "$1" = warns ] && [ "$KIND" = postgresql ]; then
    ! grep -q "authenticated: .*bed.$name" "$SERVER/log" || fail "an unverified server got the password"
  fi
  if [ "$1" = fails ]; then
    refused '[Cc]ertificate|no encryption|insecure transport|Access denied' use "$2" "$name"
  else
    returns 42 use "$2" "$name"
  fi
}

certificates
cp "$B/other-ca.pem" "$MESH/ca.pem"
untrusted=", tls = true, ca = 'ca.pem'"
case $KIND in
postgresql)
  MANAGED=1 start
  sed -i 's/^host /hostssl /' "$SERVER/data/pg_hba.conf"
  admin 'ALTER SYSTEM SET log_connections = on; SELECT pg_reload_conf()' >/dev/null
  agrees passes psql
  grep -q "authenticated: .*bed.app1" "$SERVER/log"
  agrees fails psql 'query.sslmode = "disable"'
  SETTINGS=$untrusted
  agrees fails psql 'query.application_name = "shop"' 'RAILS_FORCE_SSL = true'
  agrees fails psql 'query.sslmode = "require"'
  agrees passes psql 'query = { sslmode = "require", sslrootcert = "" }'
  agrees warns psql 'query = { sslmode = "", sslrootcert = "" }' 'PGSSLMODE = "require"'
  agrees warns psql '' "DATABASE_URL = \"{{ bindings.db.uri.split('?')[0] }}\""
  if [ "$BED_VARIANT" ]; then
    agrees warns node-postgres '' 'NODE_TLS_REJECT_UNAUTHORIZED = 0'
    agrees passes node-postgres 'query.sslmode = "no-verify"'
    SETTINGS=''
    agrees fails node-postgres
    agrees fails node-postgres 'query.sslmode = "require"'
    agrees warns node-postgres 'query = { sslmode = "require", uselibpqcompat = true }'
    agrees passes node-postgres '' 'PGSSLMODE = "no-verify"'
    agrees passes asyncpg
  fi
  ;;
mysql)
  MANAGED=1 start
  agrees fails node-mysql2
  agrees passes pymysql
  SETTINGS=$untrusted
  agrees fails node-mysql2
  agrees warns node-mysql2 "query.ssl = '{\"rejectUnauthorized\":false}'"
  ;;
redis)
  redis_start "$SERVER" "$PORT" --port 0 --tls-port "$PORT" --tls-cert-file "$B/tls.pem" --tls-key-file "$B/tls.key" --tls-auth-clients no
  SETTINGS="$untrusted, client = ['redis-cli', '-s', '$SERVER/socket']"
  agrees fails ioredis
  agrees warns ioredis '' 'NODE_TLS_REJECT_UNAUTHORIZED = 0'
  agrees passes redis-py 'query = { ssl_cert_reqs = "none", ssl_check_hostname = false }'
  cp "$B/ca.pem" "$MESH/ca.pem"
  agrees warns redis-py
  ;;
esac
seen "grid and the client agreed in $count cases"
