#!/usr/bin/env bash
# bed: a store that is copied to Garage, which ignores conditions, refuses writes and can still be read and exported
# needs: conda:minio conda:garage curl python3 openssl
# tier: all
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/minio.sh
. "$BEDS/support/minio.sh"

AWS_ACCESS_KEY_ID=GK$(openssl rand -hex 12) AWS_SECRET_ACCESS_KEY=$(openssl rand -hex 32)
garage_port=$((PORT_BASE + 3))
garage() { "$TOOLS/garage/bin/garage" -c "$B/garage.toml" "$@" 2>>"$B/garage.log"; }
on_garage() { MINIO_PORT=$garage_port AWS_ENDPOINT_URL=http://127.0.0.1:$garage_port "$@"; }
keys() { s3 'grid?list-type=2' | grep -o '<Key>[^<]*' | cut -c6-; }
contents() { s3 'grid?list-type=2' | grep -oE '<(Key|ETag)>[^<]*'; }

cat >"$B/garage.toml" <<EOF
metadata_dir = "$B/garage/meta"
data_dir = "$B/garage/data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:$((PORT_BASE + 4))"
rpc_public_addr = "127.0.0.1:$((PORT_BASE + 4))"
rpc_secret = "$(openssl rand -hex 32)"
s3_api = { s3_region = "$AWS_REGION", api_bind_addr = "127.0.0.1:$garage_port" }
EOF
"$TOOLS/garage/bin/garage" -c "$B/garage.toml" server >>"$B/garage.log" 2>&1 &
within 60 garage status >/dev/null
{
  garage layout assign -z bed -c 1G "$(garage node id -q | cut -d@ -f1)"
  garage layout apply --version 1
  garage bucket create grid
  garage key import --yes "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
  garage bucket allow --read --write grid --key "$AWS_ACCESS_KEY_ID"
} >/dev/null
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
