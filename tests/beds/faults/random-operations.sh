#!/usr/bin/env bash
# bed: random edits, commands and faults lose no acknowledged write, and exit 0 means that every site works
# needs: root ip nsenter cgroup2 curl openssl python3 bare
# slow
# all: long regressions
#
# Runs random_operations/default.txt. `long` draws a new seed, and `regressions` runs the histories that found faults.
# SEED=N and OPERATIONS=N select a generated history, and HISTORY=FILE replays one. Both need `tests/setup all`.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"

sources=$BEDS/support/random_operations
# Installed once for all machines. grid still installs the database servers.
packages="ca-certificates dehydrated haproxy iproute2 nftables openssl pebble postgresql-client socat zstd"
extras="catatonit iptables podman galera-4 gawk mariadb-client mariadb-server-core libllvm14 libxslt1.1 locales"

if [ "${HISTORY:-}" ]; then
  read -ra selection <<<"$HISTORY"
elif [ "${SEED:-}${OPERATIONS:-}" ] || [ "${BED_VARIANT:-}" = long ]; then
  selection=(--seed "${SEED:-$SRANDOM}" --operations "${OPERATIONS:-25}")
elif [ "${BED_VARIANT:-}" = regressions ]; then
  selection=("$sources"/histories/*.txt)
  # `long` can draw any seed, so the generator must handle rare combinations of edits.
  PYTHONPATH=$sources python3 -B -c 'from generator import Generator
for seed in range(100):
    assert len(Generator(seed, set()).generate(25)) >= 25'
else
  selection=("$sources/default.txt") extras=""
fi

save_layer() {
  machines template
  [ -z "$extras" ] || allow_containers template
  install_on template "$packages $extras"
  at template systemctl disable --quiet haproxy
  bare save template "$layer"
  bare down template
  MACHINES=()
}
layer=$BM_DIR/layer-$(echo "$packages $extras" | cat - "$BM_DIR/repo/debs/Packages" "$BEDS/support/containers.sh" | sha256sum | cut -c-12)
{
  flock --timeout 1200 9
  [ -d "$layer" ] || save_layer 9>&-
} 9>"$BM_DIR/layer.lock"
export BM_LAYER=$layer BM_DISK_SIZE=2g

machines ca
start_authority
grid 0 init "$B/fresh"
if [ "$extras" ]; then
  program_layer "$B/base-postgresql" /bin/sh /usr/bin/perl /usr/lib/postgresql/*/bin/psql
  program_layer "$B/base-mariadb" /bin/sh /usr/bin/perl /usr/bin/mariadb
fi
export -f oci_layout
python3 -B "$sources/main.py" --grid "$GRID" --bed "$B" --acme "$ACME" "${selection[@]}"
