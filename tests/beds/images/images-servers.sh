#!/usr/bin/env bash
# bed: Redis and PostgreSQL images serve their consumers after one push, and nobody else
# needs: root ip nsenter cgroup2 curl busybox redis-server postgresql bare
# slow
# tier: all
# all: docker
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
# shellcheck source=tests/beds/support/engines.sh
. "$BEDS/support/engines.sh"

postgresql=$(compgen -G '/usr/lib/postgresql/*/bin' | tail -n 1)
from_outside() { timeout 10 bash -c "exec 3<>/dev/tcp/$(address box)/$1" 2>/dev/null; }

redis_beside_a_worker() {
  new_mesh cache <<'END'
[services.redis]
node = "box"
image = { path = "oci", port = 6379 }

[services.queue]
node = "box"
image = { path = "oci", port = 6379 }
persist = ["/data/"]
run.server = ["sh", "-c", "touch /data/users.acl && exec redis-server --aclfile /data/users.acl --protected-mode no"]
provides = { kind = "redis", host = "127.0.0.1", port = 6380 }

[services.worker]
node = "box"
image = { path = "oci", network = "private", host_ports = [6379] }
consumes = ["queue"]
run.work = ["httpd", "-f", "-p", "8083"]
END
  program_layer "$MESH/base" /usr/bin/redis-server /usr/bin/redis-cli /usr/bin/awk
  rm "$MESH/base/bin/awk"
  oci_layout "$MESH/oci" '{"Env": ["PATH=/bin:/usr/bin"], "Cmd": ["redis-server", "--protected-mode", "no"]}' \
    "$MESH/base"
  grid 0 push --all
  expect "PONG PONG" inside worker 'redis-cli ping; redis-cli --no-auth-warning -u "$REDIS_URL" ping'
  for port in 6379 6380 8083; do ! from_outside $port || fail "port $port is open to the network"; done
  ! connects box 127.0.0.1 8083 || fail "the machine reaches the worker"
  edit_mesh 's/, host_ports = .6379.//'
  grid 0 push --behind
  expect "closed PONG" inside worker 'redis-cli ping 2>/dev/null || echo closed; redis-cli -p 6380 ping'
  seen "Redis is closed to the network, and the worker reaches only the declared ports"
}

# Like the official image, this one first runs a temporary server on its socket, and trusts 127.0.0.1.
postgresql_image() {
  local version=${postgresql%/bin}
  program_layer "$MESH/base" "$postgresql"/{postgres,initdb,pg_ctl,psql,pg_isready,pg_dump,pg_restore} \
    "$version"/lib/{plpgsql,dict_snowball}.so /usr/bin/{setpriv,dash,awk}
  rm "$MESH"/base/bin/{awk,sh}
  rm -f "$MESH/base/bin/setpriv"
  ln -s ../usr/bin/dash "$MESH/base/bin/sh"
  tar -ch -C / --exclude man "usr/share/postgresql/${version##*/}" usr/share/zoneinfo/UTC | tar -x -C "$MESH/base"
  install /dev/stdin "$MESH/base/bin/start" <<'END'
#!/bin/sh -e
if [ "$(id -u)" = 0 ]; then
  mkdir -p -m 1777 /tmp /var/run/postgresql
  chown postgres "$PGDATA"
  exec setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"
fi
if [ ! -f "$PGDATA/PG_VERSION" ]; then
  initdb --no-sync --auth trust --encoding UTF8 --username "$POSTGRES_USER"
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  pg_ctl start --options "-c listen_addresses=" && sleep 5 && pg_ctl stop
fi
exec postgres -c 'listen_addresses=*' "$@"
END
  oci_layout "$MESH/oci" \
    '{"Env": ["PATH=/bin:/usr/bin:'"$postgresql"'", "PGDATA=/data"], "StopSignal": "SIGINT", "Cmd": ["start"]}' \
    "$MESH/base"
}
postgresql_mesh() { # NAME KEYS
  new_mesh "$1" <<END
[services.app]
node = "box"
image = { path = "oci", network = "private" }
consumes = ["db"]
migrate = ["sh", "-c", "psql \$DATABASE_URL -c 'CREATE TABLE IF NOT EXISTS orders AS SELECT 42'"]
run.work = ["sh", "-c", "psql \$DATABASE_URL -c 'TABLE orders' && exec sleep 1d"]

[services.db]
node = "box"
env.POSTGRES_USER = "admin"
persist = ["/data/"]
$2
END
  edit_mesh 's/, firewall = false//'
  postgresql_image
  grid 0 push --all
  expect 42 sql 'TABLE orders'
}
sql() { inside app "psql -Atq \$DATABASE_URL -c '$1'"; }

private_postgresql() {
  postgresql_mesh private 'image = { path = "oci", port = 5432 }
provides = { kind = "postgresql", port = 5433 }'
  inside app "psql -w -h $(address box) -p 5433 -U admin postgres 2>&1 | tail -n 1" | grep -q 'no password supplied'
  connects box 127.0.0.1 5433
  ! from_outside 5433 || fail "the firewall does not filter the port"
  grid 0 backup db "$B/db.age"
  sql 'DELETE FROM orders' >/dev/null
  grid 0 restore db "$B/db.age" --yes
  expect 42 sql 'TABLE orders'
  seen "PostgreSQL needed one push, trusts no local process, is behind the firewall, and was restored"
}
postgresql_on_the_host_network() {
  postgresql_mesh host 'image = { path = "oci", network = "host" }
run.server = ["start", "-p", "5434"]
limits.check = "2m"
provides = { kind = "postgresql", host = "127.0.0.1", port = 5434 }'
  seen "PostgreSQL needed one push on the machine's network too"
}

machines box
install_engine box
scenarios redis_beside_a_worker private_postgresql postgresql_on_the_host_network
