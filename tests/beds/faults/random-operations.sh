#!/usr/bin/env bash
# bed: random edits, commands and faults lose no acknowledged write, and exit 0 means that every site works
# needs: root ip nsenter cgroup2 age curl openssl python3 mkfs.ext4 /dev/loop-control bare
# slow
# all: long regressions
#
# Runs support/random_operations/default.txt. `long` draws a new seed; `regressions` replays histories that found faults.
# SEED=N and OPERATIONS=N select a generated history, and HISTORY=FILE replays one. Both need `tests/setup all`.
#
# The rules of a history:
# - After a failure, the driver removes the fault, and follows up to three of grid's suggestions.
# - Without a fault, each job must finish unless grid reports its kill. A clone's jobs count once it is deployed.
# - Each `data` warning needs a cause in the history. Commands that await no fault run with `--json` for that.
# - With `database postgresql m1 preinstalled`, the machines boot with the server's packages, which saves a slow
#   installation on each. In the other histories, and for seeds that are divisible by 4, the push installs the server.
# - The uploads in a directory that leaves `persist` count as deleted on purpose.
# - Every backup runs with `--keep 1`. The last backup with an acknowledged write must stay, unless the operator has
#   discarded that write.
# - `revert` returns a machine to its `snapshot`, which discards the later writes on purpose. It is drawn only if no
#   data has moved there since.
# - The fault `interrupt` is one SIGINT to a move or restore. The web service must then come up without another command.
# - `power-cut` loses a machine's unsynced writes. A web service that served before must serve again after the boot.
# - An unreachable machine refuses SSH, and keeps serving.
# - A web service may be down after a fault has interrupted a planned pause, such as that of a move, until the
#   suggestions reach exit 0. The same holds while a database server that a full disk has crashed is down.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"

sources=$BEDS/support/random_operations
# Installed once for all machines.
packages="ca-certificates dehydrated haproxy iproute2 nftables openssl pebble postgresql-client socat zstd"
extras="catatonit iptables podman galera-4 gawk mariadb-client mariadb-server-core libllvm19 libxslt1.1 locales"
# A second layer, for the histories with `database SERVER MACHINE preinstalled`. In the others, grid installs the server.
servers="postgresql mariadb-server"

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

install_tools() {
  [ -z "$extras" ] || allow_containers template
  install_on template "$packages $extras"
  at template systemctl disable --quiet haproxy
}
install_servers() {
  # As grid does, since the locale decides the encoding of PostgreSQL's cluster.
  at template sh -c 'echo LANG=C.UTF-8 >>/etc/default/locale'
  install_on template "$servers"
  at template systemctl disable --quiet --now postgresql mariadb mariadb.socket
}
cache_layer "$packages $extras $(declare -f allow_containers)" install_tools
export BM_LAYER=$LAYER
[ -z "$extras" ] || cache_layer "$servers" install_servers
export SERVER_LAYERS=$LAYER:$BM_LAYER BM_DISK_SIZE=2g

machines ca
start_authority
grid 0 init "$B/fresh"
if [ "$extras" ]; then
  program_layer "$B/base-postgresql" /bin/sh /usr/bin/perl /usr/lib/postgresql/*/bin/psql
  program_layer "$B/base-mariadb" /bin/sh /usr/bin/perl /usr/bin/mariadb
fi
export -f oci_layout
python3 -B "$sources/main.py" --grid "$GRID" --bed "$B" --acme "$ACME" "${selection[@]}"
