#!/usr/bin/env bash
# bed: the README's site and MariaDB survive needrestart, nftables.service, a reboot and, with examples/php, the upgrade from Debian 12 to 13
# needs: root ip nsenter cgroup2 curl openssl python3 bare bare-debian-12 bare-upgrade django
# slow
# tier: all
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/projects.sh
. "$BEDS/support/projects.sh"

prepare_box() { :; }
edit() { sed -i "$1" "$MESH/mesh.toml"; }
invocation() { at box systemctl show --value --property InvocationID "$1"; }
serves() { site /admin/login/ 2>/dev/null | grep -c 'Django administration' >/dev/null; }
# Tries every port on which the machine listens.
open_ports() {
  local port
  for port in $(at box ss -Htln | awk '{ sub(/.*:/, "", $4); print $4 }' | sort -nu); do
    if timeout 5 bash -c ": </dev/tcp/$(address box)/$port" 2>/dev/null; then echo "$port"; fi
  done | xargs
}
is_sound() {
  within 120 serves
  expect "22 80 443" open_ports
  within 60 probes_are_healthy
  grid 0 status --probe --exit-code
  seen "$1, the site serves, and only SSH, 80 and 443 answer"
}
mariadb_listener() { at box ss -Htln 'sport = :3306' | awk '{ print $4 }'; }

(cd "$MESH" && PYTHONPATH=$TOOLS/django python3 -m django startproject shop .)
machines ca
start_authority
BM_DIR=$TOOLS/bare-debian-12 boot_box
point www.shop.example box
install_on box needrestart locales
# Unlike C.UTF-8, this locale has a collation version.
at box sh -ec 'echo en_US.UTF-8 UTF-8 >/etc/locale.gen; locale-gen; update-locale LANG=en_US.UTF-8' >/dev/null
# Stages the packages of MariaDB that enable its socket, whichever version the mirror has.
at box tee /etc/apt/apt.conf.d/mariadb-socket >/dev/null <<'END'
DPkg::Post-Invoke { "[ -e /run/staged ] || ! systemctl enable --quiet mariadb.socket 2>/dev/null || touch /run/staged"; };
END
grid 0 init "$MESH" --name shop --host "$(address box)" --domain shop.example
edit 's/domains = \["shop.example"/&, "www.shop.example"/'
edit 's|^web = { |&haproxy = ["http-request redirect prefix https://shop.example code 301 if { hdr(host) -i www.shop.example }"], |'
cat >>"$MESH/mesh.toml" <<'END'
[services.maria]
node = "box"
packages = ["mariadb-server"]
provides = { kind = "mysql", host = "127.0.0.1" }
[services.reports]
node = "box"
consumes = ["maria"]
build = ["sh", "-c", "cat /etc/os-release >system"]
run.job = { command = ["sh", "-c", "until [ -e /run/finish ]; do sleep 1; done"], schedule = "yearly" }
END
first_push
at box test -e /run/staged
expect disabled at box systemctl is-enabled mariadb.socket
expect "301 https://shop.example/cart?a=1" curl --noproxy '*' -s --max-time 30 --cacert "$B/root.pem" \
  --connect-to "::$(address box):" --write-out '%{http_code} %{redirect_url}' 'https://www.shop.example/cart?a=1'
is_sound "after the first push"

# Stages Ubuntu's unattended upgrade: dpkg replaces a library by a rename, and needrestart then restarts its users.
at box systemctl start --no-block grid.shop.reports.job
within 30 is start at box systemctl show --value --property SubState grid.shop.reports.job
job=$(invocation grid.shop.reports.job) balancer=$(invocation grid-balancer) web=$(invocation grid.shop.app.web)
at box sh -ec 'libc=$(readlink -f /lib/*/libc.so.6); cp "$libc" "$libc.new"; mv "$libc.new" "$libc"; needrestart -r a' >"$OUT" 2>&1
[ "$(invocation grid.shop.app.web)" != "$web" ] || fail "needrestart did not restart the web process"
expect "$job" invocation grid.shop.reports.job
at box touch /run/finish
has_new_library() { ! at box needrestart -b -r l | grep -c grid-balancer.service >/dev/null; }
! has_new_library || fail "needrestart does not see the balancer's old library"
at box systemctl start grid-balancer-renew
within 60 has_new_library
expect "$balancer" invocation grid-balancer
is_sound "after needrestart, which left the job alone and the balancer to its timer"

at box systemctl enable --quiet --now nftables
is_sound "after a start of nftables.service"

edit '/^\[services.reports\]/a packages = ["php", "libapache2-mod-php"]'
grid 0 push --all
says "disabled apache2.service, which no service uses"
bare reboot box
is_sound "after the installation of Apache and a reboot"
expect 127.0.0.1:3306 mariadb_listener

server=$(invocation mariadb)
at box systemctl enable --quiet mariadb.socket
grid 6 status --probe --exit-code
says "mariadb.socket is enabled"
follow_advice 0 "push box --keep-versions"
expect disabled at box systemctl is-enabled mariadb.socket
expect "$server" invocation mariadb
at box sh -c 'systemctl stop mariadb && systemctl start mariadb.socket mariadb'
expect '*:3306' mariadb_listener
expect "22 80 443" open_ports
grid 6 status --probe --exit-code
says 'run `systemctl stop mariadb.socket && systemctl restart mariadb`'
at box sh -c 'systemctl stop mariadb.socket && systemctl restart mariadb'
expect 127.0.0.1:3306 mariadb_listener
seen "a push disabled MariaDB's socket without a restart, and the firewall covered an open one"

at box systemctl kill --signal KILL postgresql@15-main
grid 6 status --probe --exit-code
says "postgresql is not running"
says "tries to repair"
follow_advice 0 "push box --keep-versions"
is_sound "after PostgreSQL was killed and the suggested push"

# --- the upgrade to Debian 13, by the steps of docs/guide/server.md

php_site() { get box "$1" --header 'Host: php.example' "${@:2}"; }
manage() { grid 0 exec box --service app -- venv/bin/python manage.py "$@"; }
has_data() {
  expect kept php_site "/$upload"
  manage dumpdata auth.user
  says '"username": "maria"'
}
as_root() { at box sh -ec "export DEBIAN_FRONTEND=noninteractive; $1" >"$OUT" 2>&1 </dev/null || fail "$1"; }
upgrade_system() {
  local mirror=http://$BM_NET.1:$PORT_BASE apt='apt-get -y -o Dpkg::Options::=--force-confold'
  python3 -m http.server --bind "$BM_NET.1" --directory "$TOOLS/bare/repo" "$PORT_BASE" >/dev/null 2>&1 &
  within 30 curl --noproxy '*' -fso /dev/null "$mirror/system/Packages"
  printf 'deb [trusted=yes] %s ./\n' "$mirror"/{system,debs} | at box tee /etc/apt/sources.list >/dev/null
  as_root "rm /etc/apt/apt.conf.d/mariadb-socket; apt-get update; $apt upgrade; $apt full-upgrade"
  at box grep -qx 'VERSION_ID="13"' /etc/os-release
  tar -cC "$TOOLS/bare/repo" wheels | at box tar -xC /srv
  at box sed -i s,/repo/,/srv/, /etc/pip.conf
}

cp -a "$REPOSITORY"/examples/php/{site,nginx.conf.j2} "$MESH"
sed -i s,/db/,/maria/, "$MESH/site/bin/cache-config.php"
sed -n 's/"db"/"maria"/; s/8\.4/8.2/; s/shop\.example"]/php.example"]/; s/^email = .*/https = false/; /^\[services.site\]/,$p' \
  "$REPOSITORY/examples/php/mesh.toml" >>"$MESH/mesh.toml"
grid 0 push box
upload=$(php_site / --data-binary kept)
manage createsuperuser --noinput --username maria --email maria@shop.example
has_data

grid 0 backup --all "$B/backups"
upgrade_system
grid 6 status --probe --exit-code
says "its dependencies were built for debian12, but the machine runs debian13"
says "reports is unhealthy: it was built for debian12, but the machine runs debian13"
says "collation version mismatch in postgres, shop, template1"
expect kept php_site "/$upload"
grid 4 push box
says "this machine has php8.4-fpm.service"
silent drained
expect kept php_site "/$upload"
seen "after the system's upgrade, a push that still named PHP 8.2 left the site serving"

edit '/php/s/8\.2/8.4/'
grid 0 push box
at box grep -qx 'VERSION_ID="13"' /var/lib/grid/shop/current/services/reports/system
[[ $(at box readlink /var/lib/grid/shop/current/services/app/venv) = */debian13-* ]] || fail "the old virtualenv is in use"
bare reboot box
is_sound "after a push, which built again, and a reboot"
has_data

printf '[services.wiki]\nnode = "box"\nconsumes = ["db"]\n' >>"$MESH/mesh.toml"
grid 0 push box
grid 0 backup --all "$B/backups" --verify
seen "PostgreSQL 15 still created a database, and rehearsed a restore"

as_root '[ ! -d /etc/postgresql/17/main ] || pg_dropcluster --stop 17 main; pg_upgradecluster 15 main'
grid 0 push box
has_data
as_root 'pg_dropcluster 15 main'
bare reboot box
is_sound "on PostgreSQL 17"
silent collation
has_data
