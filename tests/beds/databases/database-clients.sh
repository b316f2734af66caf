#!/usr/bin/env bash
# bed: every client of the manual's table connects with its binding and verifies the server (without a variant: only psql)
# needs: root sshd openssl postgresql
# all: postgresql redis mariadb postgresql-18 valkey-9 mysql-9
# needs@postgresql: root sshd openssl postgresql database-clients
# needs@redis: root sshd openssl redis-server database-clients
# needs@mariadb: root sshd openssl mariadbd database-clients
# needs@postgresql-18: root sshd openssl postgresql conda:postgresql-18 database-clients
# needs@valkey-9: root sshd openssl conda:valkey-9 database-clients
# needs@mysql-9: root sshd openssl conda:mysql-9 database-clients
. "$(dirname "$0")/../support/bed.sh"
only_psql=${BED_VARIANT:-yes}
BED_VARIANT=${BED_VARIANT:-postgresql}+managed
# shellcheck source=tests/beds/support/database/common.sh
. "$BEDS/support/database/common.sh"

case $only_psql/$KIND in
yes/*) names='psql' ;;
*/postgresql) names='psql psycopg asyncpg sqlalchemy django node-postgres activerecord' ;;
*/mysql) names='mysqlclient pymysql sqlalchemy django node-mysql2 activerecord' ;;
*/redis) names='redis-py ioredis django rq bullmq celery sidekiq' ;;
esac
names=${CLIENTS:-$names}
for name in $names; do CONSUMERS[$name]="client = \"$name\""; done

# shellcheck source=tests/beds/support/database/clients.sh
. "$BEDS/support/database/clients.sh"
all_work() { for name in $names; do returns 42 use "$name"; done; }
all_refuse() { for name in $names; do refused '[Cc]ertificate|CERTIFICATE|SSL' use "$name"; done; }

start
create_operator
push
all_work
grid 0 rotate --all
push
all_work
seen "before and after a rotation: $names"

if [ "$KIND" = redis ]; then
  put shop secret 1
  for name in $names; do refused "$DENIED" client "$name" GET bed:shop:secret; done
  CONSUMERS['confined']='client = "celery", prefix = "jobs:"'
  push
  PREFIXED=1 returns 42 use celery confined
  refused "$DENIED" client confined GET celery
  grid 0 check
  says "all keys that do not start with \`bed:\` and all channels"
  seen "no client reads another consumer's keys; Celery also works inside a prefix"
fi

# The admin connection must not notice what the clients are to notice.
sed -i 's/via = \[.*\]/via = ["true"]/' "$SERVER/provides"
cp "$B/other-ca.pem" "$MESH/ca.pem"
# The login test holds these bindings back, until it is turned off.
for settings in "$SETTINGS" ', tls = true'; do
  SETTINGS=$settings push 4
  says "certificate verification failed"
done
for name in "${!CONSUMERS[@]}"; do CONSUMERS[$name]+="${CONSUMERS[$name]:+, }test_login = false"; done
push
all_refuse
SETTINGS=', tls = true' push
all_refuse
if [ "$KIND" = postgresql ]; then
  # shellcheck disable=SC2016
  TRUSTING=(unshare -m sh -c 'mount --bind "$0" /etc/ssl/certs/ca-certificates.crt && exec "$@"' "$B/ca.pem")
  returns 42 use psql
  TRUSTING=(env)
fi

cp "$B/ca.pem" "$MESH/"
push
server_stop "$SERVER"
certificate tls -CA "$B/ca.pem" -CAkey "$B/ca.key" -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:false
start
# Debian 12 has version 0.5.3 of the gem mysql2, which checks no host name.
[ "$KIND" != mysql ] || names=${names/activerecord/}
names=${names/node-mysql2/} all_refuse
# Node's mysql2 can match a certificate only to a name. MySQL's C library would take "localhost" for its socket.
if [[ $names = *node-mysql2* ]]; then
  grid 0 check
  says 'cannot match a certificate to the address 127.0.0.1'
  sed -i 's/host = "127.0.0.1"/host = "localhost"/' "$SERVER/provides"
  push
  returns 42 use node-mysql2
  server_stop "$SERVER"
  certificate tls -CA "$B/ca.pem" -CAkey "$B/ca.key" -addext basicConstraints=CA:false
  start
  names=node-mysql2 all_refuse
fi
seen "each refused a server with another CA, an unknown CA or another host name"
