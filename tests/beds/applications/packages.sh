#!/usr/bin/env bash
# bed: `packages` accepts a package that stands in for another, and restarts no provider after GRID_BASELINE's push
# needs: root ip nsenter cgroup2 dpkg-scanpackages bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

offer() { # NAME FIELD...
  mkdir -p "$B/$1/DEBIAN" "$B/debs"
  printf '%s\n' "Package: $1" 'Version: 99' 'Architecture: all' 'Maintainer: none' 'Description: none' "${@:2}" \
    >"$B/$1/DEBIAN/control"
  dpkg-deb --build "$B/$1" "$B/debs" >/dev/null
}
is_installed() { at box dpkg --status "$1" >/dev/null 2>&1; }
invocations() { at box systemctl show --value --property InvocationID redis-server 'postgresql@*'; }

offer nodejs 'Provides: nodejs-dev, npm (= 10)' 'Conflicts: nodejs-dev, npm'
offer npm
offer suite 'Provides: editor, viewer' 'Conflicts: viewer (<< 2)'
offer editor
offer viewer
(cd "$B/debs" && dpkg-scanpackages . >Packages 2>/dev/null)
machines box
tar -cC "$B" debs | at box tar -xC /srv
echo 'deb [trusted=yes] file:/srv/debs ./' | at box tee -a /etc/apt/sources.list >/dev/null
grid 0 init "$B/fresh"
cat >"$MESH/mesh.toml" <<END
[mesh]
name = "shop"

[nodes.box]
address = "$(address box)"
user = "root"
firewall = true

[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql" }

[services.cache]
node = "box"
packages = ["redis-server"]
setup = ["systemctl", "restart", "redis-server"]
provides = { kind = "redis" }

[services.app]
node = "box"
consumes = ["db", "cache"]
packages = ["suite"]
END
cat >>"$MESH/mesh.toml" <<'END'
files = [{ path = "lock", content = "1" }]
setup = ["sh", "-c", "echo setup >>/srv/steps"]
dependencies = { inputs = ["lock"], output = "vendor", build = ["sh", "-c", "mkdir -p vendor && echo dependencies >>/srv/steps"] }
build = ["sh", "-c", "echo build >>/srv/steps"]
apply = ["sh", "-c", "echo apply >>/srv/steps"]
END
GRID=${GRID_BASELINE:-$GRID} grid 0 push --all
before=$(invocations)
expect 2 grep -c . <<<"$before"
history=$(at box cat /var/log/apt/history.log)
grid 0 push --all
expect "setup dependencies build apply" at box xargs -a /srv/steps
expect "$history" at box cat /var/log/apt/history.log
seen "the next push installed, built and applied nothing"

sed -i 's/"suite"/&, "nodejs", "npm"/' "$MESH/mesh.toml"
grid 0 push --all
is_installed nodejs
sed -i 's/"suite"/&, "editor", "viewer"/' "$MESH/mesh.toml"
# A transport that stalls. During a download, apt holds the lock on its archives, but not those of dpkg.
at box install /dev/stdin /srv/stall <<'END'
#!/bin/sh
printf '100 Capabilities\nVersion: 1.0\n\n'
grep -q '^600 URI' && touch /srv/downloading && exec sleep 600
END
at box systemd-run --quiet --unit download apt-get install -y --download-only -o Dir::Bin::Methods::file=/srv/stall viewer
within 60 at box test -e /srv/downloading
grid 0 push --all -v &
within 120 grep -qs "waiting for the lock on apt's packages" "$OUT"
at box systemctl stop download
wait $!
seen "the installation waited for another download"
is_installed editor
is_installed viewer
! is_installed npm || fail "npm was installed"
probes_are_healthy
seen "nodejs stood in for npm, before and after its installation; a package without a conflict stood in for none"
expect "$before" invocations
seen "no provider restarted"
