#!/usr/bin/env bash
# bed: examples/php goes from a bare machine through an upgrade, a syntax error, stopped daemons, restores and its removal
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
edit 's/8\.4/8.2/'
grid 4 push box
says "the unit php8.2-fpm.service is missing or masked: this machine has php8.4-fpm.service"
edit 's/8\.2/8.4/'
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

# shellcheck disable=SC2016
sed -i '/^require/a header("X-Seen: $_SERVER[REMOTE_ADDR] " . @$_SERVER["HTTPS"] . ":" . @$_FILES["file"]["size"]);' \
  "$MESH/site/public/index.php"
edit "s/^https = false/&\nproxies = [\"$BM_NET.1\"]/"
grid 0 push box
head -c 9000000 /dev/zero >"$B/large"
expect "$BM_NET.1 :" visit / -o /dev/null -w '%header{x-seen}'
expect "203.0.113.7 on:9000000" visit / -o /dev/null -w '%header{x-seen}' -F "file=@$B/large" \
  -H 'X-Forwarded-For: 192.0.2.1, 203.0.113.7' -H 'X-Forwarded-Proto: https'
seen "PHP gets a large upload, the scheme and the visitor's address"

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

for fault in "systemctl stop php8.4-fpm" "systemctl disable nginx" "systemctl stop mariadb" "dpkg --remove --force-depends php-mysql"; do
  at box sh -c "$fault" >/dev/null 2>&1
  grid 6 status --probe --exit-code
  grid 0 push box
  grid 0 status --probe --exit-code
done
grid 0 logs site
says "Reloaded nginx"
seen "the probe finds stopped and disabled daemons and a removed package, and a push repairs them"

grid 0 restart site
upload=$(visit / --data-binary kept)
grid 0 backup --all "$B/backups"
# The delay would make a running worker exit, since its database is closed.
at box install /dev/stdin /usr/local/bin/flock <<'END'
#!/bin/sh
sleep 4
systemctl is-active grid.php.site.worker >>/run/worker-states
exec /usr/bin/flock "$@"
END
grid 0 restore db "$B"/backups/*/db.age --yes
at box rm /usr/local/bin/flock
at box grep -qx inactive /run/worker-states || fail "the worker was not stopped: $(at box cat /run/worker-states)"
expect 0 at box systemctl show --value --property NRestarts grid.php.site.worker
grid 0 status --probe --exit-code
for _ in 1 2; do
  within 30 at box systemctl is-active --quiet grid.php.site.worker
  at box systemctl kill --signal KILL grid.php.site.worker
  sleep 3
done
grid 6 status --probe --exit-code
says "failed twice in ten minutes"
grid 0 restart site
seen "a restore stopped the worker and started it again, and its later exits counted as crashes"

cat >>"$MESH/mesh.toml" <<'END'
[services.second]
node = "box"
packages = ["php-cli"]
files = [{ path = "index.html", content = "second" }]
run.web = ["sh", "-c", "exec php -S 127.0.0.1:$PORT"]
check.http = "/"
web = { domains = ["second.example"], https = false }
END
grid 0 push box
grid 0 backup --all "$B/backups"
bare down box
MACHINES=()
rm -r "$MESH/.grid" "$HOME/.ssh/known_hosts"
machines box
grid 0 restore --all "$B/backups" --yes
expect kept visit "/$upload"
expect second get box / --header "Host: second.example"
seen "a new machine got the site and a second one from a backup"

sed -i '/^\[services.site\]/,$d' "$MESH/mesh.toml"
grid 0 push box
says "nginx.service still runs"
! at box bash -c ': </dev/tcp/127.0.0.1/8080' 2>/dev/null || fail "nginx still has the site's configuration"
seen "the removal reloads the daemons and stops none"
