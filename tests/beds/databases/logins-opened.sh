#!/usr/bin/env bash
# bed: logins to the servers that grid has opened: from a second network, with TLS, and before a move
# needs: root ip nsenter cgroup2 openssl bare
# slow
# tier: all
# shellcheck disable=SC2016
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

edit() { sed -i "$1" "$MESH/mesh.toml"; }
set_provides() { edit "s|^provides = { kind = \"$1\".*|provides = { kind = \"$1\"${2:+, $2} }|"; }
bound() { at web cat "/var/lib/grid/shop/current/services/app/bindings/$1"; }
query() { at web psql -qtAw "$(bound db/uri)${2:-}" -c "$1"; }
rules() { at data sh -c 'sed -n "/^# begin grid/,/^# end/s/^\(host[a-z]*\) .*/\1/p" /etc/postgresql/*/main/pg_hba.conf' | sort -u; }

machines data web
grid 0 init "$B/fresh"
# A second network on the same bridge, which has no route out.
second=172.31.250
for name in data web; do
  ip -n "$BM_PREFIX-$name" address add "$second.$(address $name | cut -d. -f4)/24" dev eth0
done
cat >"$MESH/mesh.toml" <<END
[mesh]
name = "shop"
[defaults]
user = "root"
firewall = true
[nodes]
data.address = "$(address data)"
web.address = "$(address web)"
[services.db]
node = "data" # db
packages = ["postgresql"]
provides = { kind = "postgresql" }
[services.cache]
node = "data"
packages = ["redis-server"]
provides = { kind = "redis" }
[services.app]
node = "web"
packages = ["postgresql-client"]
consumes = { db = { client = "psql" }, cache = {} }
run.worker = ["sleep", "infinity"]
END
grid 0 push --all
set_provides postgresql "host = \"$second.11\""
grid 4 push --behind
says '`firewall` admits only the `address` of web'
silent "cloud"
edit 's/^firewall = true/firewall = false/'
grid 0 rotate db/app --cut
grid 4 push --behind
says "no pg_hba.conf entry for host \"$second.12\""
says '`listen.from` of db'
grid 6 status --probe --exit-code
says "no pg_hba.conf entry"
edit "/^packages = \[\"postgresql\"\]/a listen.from = [\"$second.0/24\"]"
grid 0 push --behind
says "logged in to db as app from web"
query 'CREATE TABLE t AS SELECT 7 AS n'
seen "a consumer in a second network failed the push, with the setting that admitted it"

set_provides redis 'host = "127.0.0.1"'
grid 4 push --all
says "held back"
says 'remove `host` from its `provides`'
expect "$(address data)" bound cache/host
set_provides redis
grid 0 push --all
at data systemctl stop redis-server
grid 4 push web
says "app is unhealthy: cannot connect to cache"
grid 0 push data
seen "a loopback host was held back, and a stopped server failed the push of a process that grid runs"

openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=data -keyout "$B/key.pem" -out "$MESH/ca.pem" \
  -addext "subjectAltName=IP:$second.11,IP:$(address data)" 2>/dev/null
set_provides postgresql "host = \"$second.11\", tls = true, ca = \"ca.pem\""
grid 4 push --behind
says "held back"
expect 7 query 'TABLE t' '?sslmode=disable'
for user in postgres redis; do cat "$B/key.pem" "$MESH/ca.pem" | at data install -o $user -m 600 /dev/stdin /etc/$user.pem; done
at data sh -ec 'cd /etc/postgresql/*/main
  for key in cert key; do echo "ssl_${key}_file = '\''/etc/postgres.pem'\''"; done >conf.d/tls.conf
  printf "%s\n" "tls-port 6380" "tls-cert-file /etc/redis.pem" "tls-key-file /etc/redis.pem" "tls-auth-clients no" \
    >>/etc/redis/redis.conf
  systemctl restart postgresql redis-server'
set_provides redis 'port = 6380, tls = true, ca = "ca.pem"'
grid 0 push --behind
says "logged in to cache as app"
silent hostssl
expect hostssl rules
expect 7 query 'TABLE t'
! query 'TABLE t' '&sslmode=disable' 2>/dev/null || fail "the server accepts a login without TLS"
grid 0 rotate --secret grid-admin-cache
grid 0 push --all
grid 0 status --probe --exit-code
seen "both servers took TLS, and PostgreSQL required it once its consumer had switched"

started=$(at web systemctl show --property InvocationID grid.shop.app.worker)
edit 's/^node = "data" # db/node = "web"/'
edit "s/host = \"$second.11\"/host = \"$second.12\"/"
grid 4 move --yes
says "certificate verification failed"
says "the move has not started"
expect "$started" at web systemctl show --property InvocationID grid.shop.app.worker
query 'UPDATE t SET n = 8'
set_provides postgresql "host = \"$second.12\""
grid 0 move --yes
expect 8 query 'TABLE t'
seen "a new server without its certificate stopped a move before the pause"

echo "migrate = ['sh', '-c', 'psql -w \"\$DATABASE_URL\" -c \"CREATE TABLE migrated AS SELECT 9\"']" >>"$MESH/mesh.toml"
grid 0 push --all
at web sh -ec 'version=$(ls /etc/postgresql); pg_dropcluster --stop $version main; pg_createcluster --start $version main' >/dev/null
grid 4 push --all
grid 0 push --all --accept-data db
expect 9 query 'TABLE migrated'
seen "a recreated cluster was opened and got its accounts before the migration"
