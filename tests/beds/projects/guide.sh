#!/usr/bin/env bash
# bed: the guide's own steps print its transcripts (one-machine, node), or go to five machines and back, with no lost write and no failed request outside a pause
# needs: root ip nsenter cgroup2 curl openssl python3 bare
# slow
# tier: all
# default: one-machine
# all: node
# needs@node: root ip nsenter cgroup2 curl openssl python3 npm bare-projects
# needs@one-machine: root ip nsenter cgroup2 curl openssl python3 bare conda:minio
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"

if [ "${BED_VARIANT-}" = one-machine ]; then
  # shellcheck source=tests/beds/support/guide/one-machine.sh
  . "$BEDS/support/guide/one-machine.sh"
  exit
elif [ "${BED_VARIANT-}" = node ]; then
  # shellcheck source=tests/beds/support/guide/node.sh
  . "$BEDS/support/guide/node.sh"
  exit
fi

machines ca box edge data web1 web2 web3
start_authority
for name in box edge; do trust_authority "$name"; done
point shop.example box
grid 0 init "$B/fresh"
cp "$BEDS/support/guide/server.pl" "$MESH/"
python3 -B "$BEDS/support/guide/follow.py" "$B" "$MESH" "$BEDS" "$GRID" "$ACME" "${DNS_DELAY:-60}"
