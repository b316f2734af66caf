#!/usr/bin/env bash
# bed: machines and stores that 7864271 left during a drain open whole, and a push restarts only the services with `run`, once
# needs: root ip nsenter cgroup2 curl bare conda:minio
# slow
#
# tests/fixtures/upgrade/generate-machines.sh describes the fixture.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/minio.sh
. "$BEDS/support/minio.sh"

BM_NET=10.159.0
export GRID_IDENTITY=$MESH/identity.txt
tar -xzpf "$REPOSITORY/tests/fixtures/upgrade/7864271.tar.gz" -C "$B"
current=/var/lib/grid/shop/current/services

restore() { # MACHINE PACKAGE...
  at "$1" sh -c "apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install ${*:2}" >/dev/null 2>&1
  at "$1" sh -c 'useradd --system --create-home shop && install -m 666 /dev/null /var/tmp/steps'
  # The fixture is from Debian 12. The newer cluster gets its settings, as from pg_upgradecluster.
  at "$1" tar -xpf - -C / --transform s,postgresql/15/,postgresql/17/, <"$B/$1.tar"
  at "$1" sh -c 'systemctl daemon-reload && systemctl start grid.shop.app.web.service'
}
starts() { at "$1" journalctl --quiet --output cat --unit "$2" | grep -c '^Started\|^Reloaded'; }
all_starts() { echo "$(starts one 'postgresql@*') $(starts one haproxy)"; }
assert_store_opens() {
  "$GRID" --mesh "$MESH" provisions --show-secrets --json | diff - "$B/expected/provisions.json" || fail "the accounts differ"
  grid 6 status --exit-code
  says "app may be drained on one"
}

preinstall postgresql one
preinstall python3 two
machines one two
restore one gunicorn haproxy postgresql &
restore two gunicorn
wait $!
at one runuser -u postgres -- psql --quiet <"$B/one.sql" >/dev/null 2>&1
at one systemctl restart postgresql haproxy grid.shop.app.nightly.timer
within 30 is v3 get one

# shellcheck disable=SC2119
minio_start
(cd "$B/s3" && find . -type f -printf '%P\n') | while read -r key; do s3 "grid/$key" --upload-file "$B/s3/$key"; done
GRID_STORE=s3://grid/shop assert_store_opens
"$GRID" --mesh "$MESH" history --json | diff - "$B/expected/history.json" || fail "the journal differs"
assert_store_opens
seen "the directory store and the S3 objects open"

before=$(all_starts)
grid 4 plan
says "ports open to every network: 5432"
sed -i 's/^.defaults.$/&\nfirewall = false/' "$MESH/mesh.toml"
grid 0 plan
says "restart app"
grid 4 push --all
says "\`private = true\` in [services.app]"
sed -i 's/^.services.app.$/&\nprivate = true/' "$MESH/mesh.toml"
grid 0 push --all
grid 0 status --probe --exit-code
expect "$before" all_starts
for name in one two; do
  expect "" at "$name" cat /var/tmp/steps
  expect 2 starts "$name" grid.shop.app.web.service
  expect "upload on $name" at "$name" cat "$current/app/media/upload"
done
expect "a note" at two cat "$current/notes/notes.txt"
seen "the pushes ended the drain and restarted \`run\` once, and ran no setup, build, migration or apply"

grid 0 rollback app
expect v2 get one
expect "upload on two" at two cat "$current/app/media/upload"
seen "rolled back to a version that 7864271 stored"
