#!/usr/bin/env bash
# bed: a store that is copied to Garage, which ignores conditions, refuses writes and can still be read and exported
# needs: conda:minio conda:garage curl python3 openssl
# tier: all
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/minio.sh
. "$BEDS/support/minio.sh"
# shellcheck source=tests/beds/support/garage.sh
. "$BEDS/support/garage.sh"

on_garage() { MINIO_PORT=$garage_port AWS_ENDPOINT_URL=http://127.0.0.1:$garage_port "$@"; }
keys() { s3 'grid?list-type=2' | grep -o '<Key>[^<]*' | cut -c6-; }
contents() { s3 'grid?list-type=2' | grep -oE '<(Key|ETag)>[^<]*'; }

# shellcheck disable=SC2119 # the proxy needs no options
minio_start

grid 0 init "$B/fresh"
cat >"$MESH/mesh.toml" <<EOF
[mesh]
name = "bed"
store = "s3://grid/bed"
[nodes.atlas]
courier = "local"
root = "$B/machines/atlas"
$(listed accounts '"atlas"')
$(looks_up billing accounts '"atlas"')
EOF
on_garage grid 1 push --all
says 'ignores If-None-Match'
grid 0 push --all
for key in $(keys | grep -v @probe); do
  s3 "grid/$key" -o "$B/object"
  on_garage s3 "grid/$key" -T "$B/object" >/dev/null
done
before=$(on_garage contents)
[[ $before = *@root* ]] || fail "the store was not copied"

for command in 'rotate accounts/billing' 'push --all' 'store compact'; do
  # shellcheck disable=SC2086 # several words
  on_garage grid 1 $command
  says 'cannot prevent concurrent pushes'
  says 'grid store export'
done
expect "$before" on_garage contents
seen "Garage is refused for a new store and for a copied one, whose objects stay unchanged"

for command in 'status --probe --exit-code' plan diff history 'store check' "store export $B/backup"; do
  # shellcheck disable=SC2086 # several words
  on_garage grid 0 $command
done
GRID_STORE=s3://grid/restored grid 0 store import "$B/backup"
GRID_STORE=s3://grid/restored grid 0 status --probe --exit-code
seen "the copy can be read, and its export restores the store on another server"

AWS_ENDPOINT_URL=http://127.0.0.1:$garage_port/grid grid 1 status
says 'remove the bucket'
seen "an endpoint that ends in the bucket's name is diagnosed"
