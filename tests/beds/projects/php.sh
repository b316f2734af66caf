#!/usr/bin/env bash
# bed: examples/php goes from a bare machine through an upgrade, a syntax error, stopped daemons and its removal
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/php.sh
. "$BEDS/support/php.sh"

machines box
copy_example
edit 's/^process = false/#&/'
grid 0 push box
expect Hello greeting
sed -i s/Hello/Welcome/ "$MESH/site/public/index.php"
grid 4 push box
matches "port 8080 is in use by nginx.*web.process = false"
edit 's/^#process/process/'
grid 0 push box
expect Welcome greeting
seen "deployed, and upgraded once the worker is no longer taken for the web process"

echo 'syntax error here' >>"$MESH/site/public/index.php"
grid 4 push box
says "answered with status 500"
expect Welcome greeting
sed -i '$d' "$MESH/site/public/index.php"
sed -i 's/listen 8080 default_server;/& listen 22;/' "$MESH/nginx.conf.j2"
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
! at box bash -c ': </dev/tcp/127.0.0.1/8080' 2>/dev/null || fail "nginx still has the site's configuration"
seen "the removal reloads the daemons and stops none"
