#!/usr/bin/env bash
# Compares a scheduled backup of a PostgreSQL database with `pg_dump | age | rclone rcat`, on one bare machine.
#
#   GRID=PROGRAM [MEBIBYTES=2048] [RUNS=3] benches/nightly.sh
#
# Both upload to a local MinIO, and take turns. pg_dump has the options that grid gives it. The memory is the peak of
# the job's anonymous and shared pages, without those of pg_dump. Needs root and `tests/setup all`.
. "$(dirname "$0")/../tests/beds/support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/minio.sh
. "$BEDS/support/minio.sh"
machines box
MINIO_HOST=$BM_NET.1
export NO_PROXY=$MINIO_HOST no_proxy=$MINIO_HOST
minio_start_directly
mc admin user add bed machines machines-secret
echo '{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:*"],
  "Resource": ["arn:aws:s3:::grid/backups/*"]}]}' >"$B/policy.json"
mc admin policy create bed backups "$B/policy.json"
mc admin policy attach bed backups --user machines
grid 0 init "$B/fresh"
cat >"$MESH/mesh.toml" <<END
mesh = { name = "bench", store = "s3://grid/store" }
nodes.box = { address = "$(address box)", user = "root", firewall = false }
backup = { to = "s3://grid/backups", key = "machines:machines-secret", endpoint = "$AWS_ENDPOINT_URL" }
services.db = { node = "box", packages = ["postgresql", "rclone"], provides.kind = "postgresql" }
services.app = { node = "box", consumes = ["db"] }
END
grid 0 push --all
at box env -C / runuser -u postgres -- psql -q app -c "CREATE UNLOGGED TABLE notes AS SELECT n, repeat(md5(n::text), 32)
  FROM generate_series(1, ${MEBIBYTES:-2048} * 1024) n" -c 'VACUUM FREEZE' -c CHECKPOINT

unit=grid.bench.grid-backup.box.service
with_grid() { at box systemctl start $unit; }
by_hand() {
  at box env -C / RCLONE_S3_PROVIDER=Minio RCLONE_S3_ENDPOINT="$AWS_ENDPOINT_URL" RCLONE_S3_NO_CHECK_BUCKET=true \
    RCLONE_S3_ACCESS_KEY_ID=machines RCLONE_S3_SECRET_ACCESS_KEY=machines-secret bash -o pipefail -c '
    runuser -u postgres -- pg_dump --format=custom --compress=0 app |
      age -R /var/lib/grid/bench/current/commands/grid-backup/recipients | rclone -q rcat :s3:grid/backups/by-hand.age'
}
# The machines have no memory controller, so this adds up the processes and their buffers.
peak_memory() { # JOB
  local group peak=0 total disk
  group=$(findmnt -nf -t cgroup2 -o TARGET)/$BM_PREFIX-box/system.slice/$unit
  while kill -0 "$1" 2>/dev/null; do
    total=$(sed 's,.*,/proc/&/status,' "$group/cgroup.procs" | xargs -r cat |
      awk '$1 == "Name:" { name = $2 } $1 == "RssAnon:" && name != "pg_dump" { sum += $2 } END { print sum + 0 }') || :
    disk=$(at box df --output=used /dev/shm | tail -n 1)
    [ $((total + disk)) -le $peak ] || peak=$((total + disk))
    sleep 0.2
  done 2>/dev/null
  echo "peak memory: $((peak / 1024)) MiB"
}
for _ in $(seq "${RUNS:-3}"); do
  for method in with_grid by_hand; do
    TIMEFORMAT="$method: %1R s"
    time $method
    mc rm --recursive --force bed/grid/backups
  done
done
with_grid &
peak_memory $!
wait $!
