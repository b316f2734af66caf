#!/usr/bin/env bash
# bed: a store works on Ceph, which takes If-Match only without quotes, and loses no concurrent rotation
# needs: root cgroup2 bare-servers curl
# tier: all
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
BM_DIR=$TOOLS/bare-servers

machines ceph
export AWS_ACCESS_KEY_ID=grid-test AWS_SECRET_ACCESS_KEY=grid-test-secret AWS_REGION=us-east-1
AWS_ENDPOINT_URL=http://$(address ceph):7480
export AWS_ENDPOINT_URL
unset AWS_SESSION_TOKEN AWS_ENDPOINT_URL_S3
s3() { # PATH CURL_OPTION...
  curl -s -m 60 --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -o "$OUT" -w '%{http_code}' "$AWS_ENDPOINT_URL/$1" "${@:2}"
}

at ceph timeout 600 bash -es "$(address ceph)" "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" >"$OUT" 2>&1 <<'END' || fail "Ceph did not start"
apt-get -qq update
DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends ceph-mon ceph-osd radosgw </dev/null >/dev/null
cat >/etc/ceph/ceph.conf <<CONF
[global]
fsid = $(cat /proc/sys/kernel/random/uuid)
mon_host = $1
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
ms_mon_client_mode = crc
osd_objectstore = memstore
osd_pool_default_size = 1
osd_pool_default_pg_num = 1
osd_pool_default_pg_autoscale_mode = off
osd_crush_chooseleaf_type = 0
mon_data_avail_crit = 0
CONF
mkdir -p /var/lib/ceph/osd/ceph-0
ceph-mon -i a --mkfs
systemd-run ceph-mon -f -i a
ceph osd create
ceph-osd -i 0 --mkfs
systemd-run ceph-osd -f -i 0
radosgw-admin user create --uid grid --display-name grid --access-key "$2" --secret-key "$3"
systemd-run radosgw -f
END
within 120 is 200 s3 grid -X PUT
put() { s3 grid/sample -X PUT -H 'Content-Type: text/plain' -d sample "$@"; }
expect 200 put
etag=$(printf sample | md5sum | cut -c1-32)
expect 200 put -H "If-Match: $etag"
expect 412 put -H "If-Match: \"$etag\""
seen "$(at ceph radosgw --version | cut -d' ' -f1-3) rejects a true If-Match in quotes"

grid 0 init "$B/fresh"
consumers=(a b c d)
cat >"$MESH/mesh.toml" <<EOF
[mesh]
name = "bed"
store = "s3://grid/bed"
[nodes.atlas]
courier = "local"
root = "$B/machines/atlas"
$(listed accounts '"atlas"')
$(for name in "${consumers[@]}"; do looks_up "$name" accounts '"atlas"'; done)
EOF
password() { cat "$(binding atlas "$1" accounts)/password"; }
rotate() {
  local code=0
  "$GRID" --mesh "$MESH" rotate "accounts/$1" >"$B/$1.log" 2>&1 </dev/null || code=$?
  [ "$code" = 0 ] || [ "$code" = 7 ] || fail "rotate exited with $code: $(cat "$B/$1.log")"
  return "$code"
}

grid 0 push --all
rotations=()
for name in "${consumers[@]}"; do
  password "$name" >"$B/$name.password"
  within 120 rotate "$name" &
  rotations+=($!)
done
for pid in "${rotations[@]}"; do wait "$pid"; done
grid 0 push --all
for name in "${consumers[@]}"; do
  [ "$(password "$name")" != "$(cat "$B/$name.password")" ] || fail "the rotation of $name was lost"
done
grid 0 store compact
grid 0 store check
seen "the store keeps four concurrent rotations"

AWS_ENDPOINT_URL=$AWS_ENDPOINT_URL/grid grid 1 status
says 'remove the bucket'
seen "an endpoint that ends in the bucket's name is diagnosed"

expect 412 put -H 'If-None-Match: *'
expect 200 s3 'grid?versioning=' -X PUT -H 'Content-Type: text/xml' \
  -d '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
expect 200 put -H 'If-None-Match: *'
grid 1 rotate accounts/a
says 'cannot prevent concurrent pushes'
grid 0 store export "$B/backup"
seen "versioning breaks Ceph's conditions, and makes the store read-only"
