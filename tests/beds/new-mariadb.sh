#!/usr/bin/env bash
# bed: one push installs MariaDB on a bare machine and lets a consumer on another one log in
# needs: root ip nsenter cgroup2 bare
# tier: all
# shellcheck source=tests/beds/bed.sh
. "$(dirname "$0")/bed.sh"
# shellcheck source=tests/beds/bare.sh
. "$BEDS/bare.sh"

machines data web
grid 0 init "$B/fresh"
cat >"$MESH/mesh.toml" <<EOF
[mesh]
name = "bed"
[defaults]
user = "root"
[nodes]
data = { address = "$(address data)" }
web = { address = "$(address web)" }
[services.db]
node = "data"
packages = ["mariadb-server"]
provides = { kind = "mysql" }
[services.app]
node = "web"
packages = ["mariadb-client-core"]
user = "app"
consumes.db.env = { MYSQL_HOST = "host", MYSQL_PWD = "password", LOGIN = "username" }
check = ["sh", "-c", "mariadb --user \$LOGIN --execute 'SELECT 1' app"]
EOF
grid 0 push --all
server=$(at data pgrep mariadbd)
grid 0 rotate db/app
grid 0 push --all
expect "$server" at data pgrep mariadbd
seen "the consumer logged in, and a rotation did not restart the server"
