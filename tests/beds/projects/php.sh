#!/usr/bin/env bash
# bed: examples/php goes from a bare machine through an upgrade, a syntax error, stopped daemons and its removal
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

greeting() { get box | cut -d, -f1; }

machines box
grid 0 init "$B/fresh"
cp -a "$REPOSITORY/examples/php/." "$MESH"
sed -i "s/10\.0\.0\.10/$(address box)/" "$MESH/mesh.toml"
grid 0 push box
expect Hello greeting
sed -i s/Hello/Welcome/ "$MESH/public/index.php"
grid 0 rotate db/site
grid 0 push --behind
expect Welcome greeting
seen "deployed, upgraded and rotated"

echo 'syntax error here' >>"$MESH/public/index.php"
grid 4 push box
says "answered with status 500"
expect Welcome greeting
sed -i '$d' "$MESH/public/index.php"
sed -i 's/listen 80 default_server;/& listen 22;/' "$MESH/nginx.conf.j2"
grid 4 push box
says "nginx.service kept its old workers"
sed -i 's/ listen 22;//' "$MESH/nginx.conf.j2"
grid 0 push box
seen "a syntax error, and a reload that nginx accepts but cannot perform, roll back"

for fault in "systemctl stop php8.2-fpm" "systemctl disable nginx" "systemctl stop mariadb" "dpkg --remove --force-depends php-mysql"; do
  at box sh -c "$fault" >/dev/null 2>&1
  grid 6 status --probe --exit-code
  grid 0 push box
  grid 0 status --probe --exit-code
done
grid 0 logs site
says "Reloaded nginx"
seen "the probe finds stopped and disabled daemons and a removed package, and a push repairs them"

sed -i '/^\[services.site\]/,$d' "$MESH/mesh.toml"
grid 0 push box
says "nginx.service still runs"
get box | grep -q "Welcome to nginx" || fail "nginx still has the site's configuration"
seen "the removal reloads the daemons and stops none"
