#!/usr/bin/env bash
# bed: a mesh that was deployed open and in clear loses no client, and a push exits with 4 until the keys are set
# needs: root ip nsenter cgroup2 curl python3 /dev/net/tun bare
# slow
#
# GRID_BASELINE=PROGRAM, which is 0.1.10 or 0.2.0, deploys the mesh first. The keys that a release has leave it open.
# shellcheck disable=SC2016

# The addresses count as public, so the whole bed runs in a network namespace of its own.
if [ -z "${HAS_OWN_NETWORK-}" ]; then
  HAS_OWN_NETWORK=1 exec unshare --net --mount sh -ec 'ip link set lo up
    mount -t sysfs sysfs /mnt && mount --bind /mnt/devices/virtual/net /sys/class/net && umount /mnt
    exec bash "$0"' "$0"
fi
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/tunnels.sh
. "$BEDS/support/tunnels.sh"
BM_NET=198.51.100
DIRECTORY=/var/lib/grid/shop/current/services/app

encrypt="" firewall="" public="" private="" more=""
declare_site() {
  cat >"$MESH/mesh.toml" <<END
mesh = { name = "shop"${encrypt:+, encrypt = $encrypt} }
defaults = { user = "root"${firewall:+, firewall = $firewall} }
nodes = { data.address = "$(address data)", web.address = "$(address web)" }
services.db = { node = "data", packages = ["postgresql"], provides = { kind = "postgresql"${public:+, public = $public} } }
services.cache = { node = "data", packages = ["redis-server"], provides = { kind = "redis"${public:+, public = $public} } }
[services.app]
node = "web"
packages = ["gunicorn", "python3-psycopg2", "python3-redis"]
consumes = ["db", "cache"]
user = "shop"
${private:+private = $private}
files = [{ path = "shop.py", source = "shop.py" }, { path = "static/page", content = "static\n" }]
run.web = ["gunicorn", "shop"]
check.http = "/"
web = { domains = ["shop.example"], https = false, port = 8000 }
[services.static]
node = "web"
packages = ["nginx"]
units = ["nginx"]
files = [
  { path = "/etc/nginx/sites-enabled/default", content = "server { listen 8080; root $DIRECTORY/static; }" },
]
$more
END
}
push() { declare_site && grid "$1" push --all; }
visit() { get web / -H 'Host: shop.example'; }
# This host is the outside client.
connects() { timeout 2 bash -c ': <>"/dev/tcp/$0/$1"' "$(address "$1")" "$2" 2>/dev/null; }
open_ports() {
  local port
  for port in data:5432 data:6379 web:8000 web:8001; do
    if connects "${port%:*}" "${port#*:}"; then echo "${port#*:}"; fi
  done | xargs
}
start_visits() {
  rm -f "$B/stop"
  until [ -e "$B/stop" ]; do
    visit 2>&1 || :
    get web :8080/page 2>&1 || :
    sleep 0.2
  done >"$B/visits" &
  visitor=$!
}
no_visit_failed() {
  touch "$B/stop"
  wait $visitor
  expect "$(visit)"$'\n'static sort -u "$B/visits"
}
shows_password() {
  : >"$B/capture"
  visit >/dev/null
  within 5 test -s "$B/capture"
  sleep 0.5
  grep -aqF "$(at web cat $DIRECTORY/bindings/cache/password)" "$B/capture"
}
survives_rollback_and_cut() { # STATUS
  sed -i s/first/second/ "$MESH/shop.py"
  push 4
  expect second visit
  grid "$1" rollback app
  expect first visit
  grid 0 rotate --cut db/app cache/app
  grid "$1" push --behind --keep-versions
  expect first visit
  sed -i s/second/first/ "$MESH/shop.py"
}

preinstall postgresql data
preinstall python3 web
tunnel_machines data web
grid 0 init "$B/fresh"
cat >"$MESH/shop.py" <<'END'
import os, psycopg2, redis

def application(environment, respond):
    psycopg2.connect(os.environ["DATABASE_URL"]).close()
    redis.from_url(os.environ["REDIS_URL"]).ping()
    respond("200 OK", [])
    return [b"first\n"]
END
case $("${GRID_BASELINE:-true}" --version) in
  "grid 0.1.10") GRID=$GRID_BASELINE push 0 ;;
  "grid 0.2.0") GRID=$GRID_BASELINE encrypt=false firewall=false push 0 ;;
  *) encrypt=false firewall=false private=false push 0 ;;
esac
processes() {
  at web systemctl show --property MainPID grid.shop.app.web nginx
  at data pgrep -o postgres
  at data pgrep -o redis-server
}
before=$(processes)
start_capture

start_visits
push 4
says '`firewall = true`'
says '`encrypt = true`'
says '`provides.public = false`'
says '`private = true`'
expect "$before" processes
expect "5432 6379 8000" open_ports
shows_password || fail "the capture cannot see a password"
no_visit_failed
survives_rollback_and_cut 0
seen "without the keys, the push named them and cut no client, and a rollback and a cut kept the site up"

encrypt=true
more='[services.admin]
node = "web"
run.web = ["sh", "-c", "exec python3 -m http.server $PORT"]
web = { domains = ["admin.example"], https = false, port = 8001 }'
push 4
expect "5432 6379 8000" open_ports
get web / -H 'Host: admin.example' >/dev/null
seen "a new port was closed beside the open ones"

at data sh -ec 'printf "#!/bin/sh\nexit 1\n" >/usr/local/sbin/nft && chmod +x /usr/local/sbin/nft'
firewall=true public=false
survives_rollback_and_cut 4
push 4
says '`firewall = false`'
at data rm /usr/local/sbin/nft
seen "a machine whose nftables failed stopped neither a rollback nor a cut"

start_visits
at web sh -ec 'usermod --append --groups shop www-data && systemctl reload nginx'
private=true
firewall='{ confirmed = true }' push 0
push 0
expect 750 at web stat -L -c %a $DIRECTORY
no_visit_failed
expect "" open_ports
! shows_password || fail "a password travels in clear"
seen "with the keys, no request failed, nginx read a private directory through its group, no port answered, and the capture had no password"
