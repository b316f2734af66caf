#!/usr/bin/env bash
# bed: the guide's own steps go from one machine to five and back, lose no write, and fail no request outside a pause
# needs: root ip nsenter cgroup2 curl openssl python3 bare
# slow
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"

machines ca box edge data web1 web2 web3
start_authority
for name in box edge; do trust_authority "$name"; done
point shop.example box
grid 0 init "$B/fresh"
cp "$BEDS/support/guide/server.pl" "$MESH/"
python3 -B "$BEDS/support/guide/follow.py" "$B" "$MESH" "$BEDS" "$GRID" "$ACME" "${DNS_DELAY:-60}"
