#!/usr/bin/env bash
# bed: the guide's own steps go from one machine to five and back, lose no write, and fail no request outside a pause
# needs: root ip nsenter cgroup2 curl openssl python3 bare
# slow
# tier: all
# shellcheck source=tests/beds/bed.sh
. "$(dirname "$0")/bed.sh"
# shellcheck source=tests/beds/bare.sh
. "$BEDS/bare.sh"
# shellcheck source=tests/beds/acme.sh
. "$BEDS/acme.sh"

machines ca box edge data web1 web2 web3
start_authority
for name in box edge; do trust_authority "$name"; done
point shop.example box
grid 0 init "$B/fresh"
cp "$BEDS/guide/server.pl" "$MESH/"
python3 -B "$BEDS/guide/follow.py" "$B" "$MESH" "$BEDS" "$GRID" "$ACME" "${DNS_DELAY:-60}"
