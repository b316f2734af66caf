#!/usr/bin/env bash
# bed: a push corrects the delivered file that has stopped a server of any kind
# needs: root ip nsenter cgroup2 bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
machines box
grid 0 init "$B/fresh"

# The line $5 stops the server at its next start. $6 has further keys of the provider.
correct() { # KIND PACKAGE UNIT FILE LINE KEYS
  rm -rf "$MESH/.grid"
  cat >"$MESH/mesh.toml" <<END
mesh.name = "$1"
nodes.box = { address = "$(address box)", user = "root", firewall = false }
services.app = { node = "box", consumes = ["server"] }
[services.server]
node = "box"
packages = ["$2"]
provides = { kind = "$1", host = "127.0.0.1" }
files = [{ path = "$4", source = "settings" }]
${6-}
END
  : >"$MESH/settings"
  grid 0 push box
  printf '%b\n' "$5" | at box tee "$4" >/dev/null
  at box systemctl daemon-reload
  ! at box timeout 60 systemctl restart "$3" 2>/dev/null || fail "$3 has started"
  echo '# corrected' >"$MESH/settings"
  grid 0 rotate server/app
  grid 0 push --behind
  # RabbitMQ returns in time for its first load.
  [ "$1" = rabbitmq ] || says "the load of server found no server"
  says "logged in to server as app"
  grid 0 status --probe --exit-code
  seen "$3 runs again, with a new account"
}
correct postgresql postgresql postgresql@17-main /etc/postgresql/17/main/conf.d/own.conf "shared_preload_libraries = 'missing'"
correct mysql mariadb-server mariadb /etc/mysql/mariadb.conf.d/70-own.cnf '[mysqld]\nmissing = 1' 'units = ["mariadb"]'
correct redis redis-server redis-server /etc/systemd/system/redis-server.service.d/own.conf \
  '[Service]\nExecStartPre=false' 'units = ["redis-server"]'
correct rabbitmq rabbitmq-server rabbitmq-server /etc/rabbitmq/conf.d/own.conf 'missing = 1' 'units = ["rabbitmq-server"]'
