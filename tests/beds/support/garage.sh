# shellcheck shell=bash
# Starts a Garage server on $garage_port, with an empty bucket named `grid`. Source it after minio.sh, whose key it replaces.

AWS_ACCESS_KEY_ID=GK$(openssl rand -hex 12) AWS_SECRET_ACCESS_KEY=$(openssl rand -hex 32)
garage_port=$((PORT_BASE + 3))
garage() { "$TOOLS/garage/bin/garage" -c "$B/garage.toml" "$@" 2>>"$B/garage.log"; }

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
