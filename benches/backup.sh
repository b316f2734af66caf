#!/usr/bin/env bash
# Compares the time of `grid backup` with that of `ssh DUMP | age`, and prints the peak memory of each.
#
#   GRID=PROGRAM benches/backup.sh [MEBIBYTES]           pg_dump, by default of 1024 MiB
#   GRID=PROGRAM benches/backup.sh bucket [MEBIBYTES]    the same to MinIO, against `| rclone rcat`
#   GRID=PROGRAM benches/backup.sh redis [KEYS]          redis-cli --rdb, by default of a million keys, and of a tenth
#   GRID=PROGRAM benches/backup.sh databases [COUNT]     the CPU time of pg_dumpall, by default for 21 empty databases
#
# Needs root, the programs of tests/setup, and three times the size in temporary space. `bucket` also needs rclone.
. "$(dirname "$0")/../tests/beds/support/bed.sh"
recipient=$(age-keygen 2>/dev/null | age-keygen -y)
place=$B sink="-o $B/peer.age && sync $B/peer.age"
clear_place() { rm -f "$B"/*.age; }
sizes() { du -m "$B"/*.age; }
if [ "${1-}" = bucket ]; then
  shift
  # shellcheck source=tests/beds/support/minio.sh
  . "$BEDS/support/minio.sh"
  # The database takes the usual port.
  MINIO_PORT=$((PORT_BASE + 5))
  minio_start_directly
  export AWS_EC2_METADATA_DISABLED=true RCLONE_CONFIG=/dev/null RCLONE_S3_PROVIDER=Minio RCLONE_S3_ENV_AUTH=true
  export RCLONE_S3_ENDPOINT=$AWS_ENDPOINT_URL
  unset AWS_CA_BUNDLE
  place=s3://grid sink="| rclone rcat :s3:grid/peer.age"
  clear_place() { rclone delete :s3:grid; }
  sizes() { rclone ls :s3:grid; }
fi

measure() { # COMMAND...: prints seconds and MiB
  python3 -c 'import resource, subprocess, sys, time
started = time.monotonic()
subprocess.run(sys.argv[1:], stdout=sys.stderr, check=True)
print(f"{time.monotonic() - started:.2f}", resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss >> 10)' "$@" 2>"$OUT" || fail "$* failed"
}
compare() { # LABEL SSH_ARGUMENTS
  local peer="ssh -i $HOME/.ssh/id_ed25519 -o UserKnownHostsFile=$HOME/.ssh/known_hosts $2"
  peer+=" | age -r $recipient $sink"
  for _ in 1 2 3; do
    clear_place
    echo "$(measure bash -o pipefail -c "$peer") $(measure "$GRID" --mesh "$MESH" backup db "$place/grid.age")" | awk \
      -v label="$1" '{ printf "%s | age: %s s, %s MiB   grid: %s s, %s MiB   ratio %.2f\n", label, $1, $2, $3, $4, $3 / $1 }'
  done
  sizes
}

if [ "${1-}" = redis ]; then
  # shellcheck source=tests/beds/support/bare.sh
  . "$BEDS/support/bare.sh"
  machines box
  grid 0 init "$B/fresh"
  cat >"$MESH/mesh.toml" <<END
$(mesh_head)
[nodes]
box = { address = "$(address box)", user = "root" }
[services]
app = { node = "box", consumes = ["db"] }
db = { node = "box", packages = ["redis-server", "zstd"], provides = { kind = "redis", host = "127.0.0.1", data = true } }
END
  grid 0 push --all
  at box install /dev/stdin /usr/bin/admin-cli <<'END'
#!/bin/sh
REDISCLI_AUTH=$(cat /etc/grid-servers/redis-6379/password) exec redis-cli "$@"
END
  fill='for n = 1, tonumber(ARGV[1]) do redis.call("SET", "job:" .. n, redis.sha1hex(n) .. redis.sha1hex(-n)) end'
  is_idle() { [[ $(at box admin-cli INFO persistence) != *_in_progress:1* ]]; }
  for keys in $((${2:-1000000} / 10)) "${2:-1000000}"; do
    at box admin-cli -e EVAL "$fill" 0 "$keys" >/dev/null
    within 300 is_idle
    compare "$keys keys, redis-cli --rdb" "root@$(address box) admin-cli --rdb -"
  done
elif [ "${1-}" = databases ]; then
  # shellcheck source=tests/beds/support/bare.sh
  . "$BEDS/support/bare.sh"
  machines box
  grid 0 init "$B/fresh"
  {
    mesh_head
    printf '%s\n' '[nodes]' "box = { address = '$(address box)', user = 'root' }" '[services]'
    echo "db = { node = 'box', packages = ['postgresql'], provides = { kind = 'postgresql', host = '127.0.0.1' } }"
    for number in $(seq "${2:-21}"); do echo "app$number = { node = 'box', consumes = ['db'], apply = ['true'] }"; done
  } >"$MESH/mesh.toml"
  grid 0 push --all
  cpu_seconds() { # COMMAND...: on both machines
    python3 -c 'import resource, subprocess, sys
used = lambda: int(open(sys.argv[1]).readline().split()[1]) / 1e6 + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
before = used()
subprocess.run(sys.argv[2:], stdout=sys.stderr, check=True)
print(f"{used() - before:.2f}")' "$(findmnt -nf -t cgroup2 -o TARGET)/$BM_PREFIX-box/cpu.stat" "$@" 2>"$OUT" || fail "$* failed"
  }
  peer="ssh -i $HOME/.ssh/id_ed25519 -o UserKnownHostsFile=$HOME/.ssh/known_hosts root@$(address box)"
  peer+=" runuser -u postgres -- pg_dumpall | age -r $recipient $sink"
  for _ in 1 2 3; do
    clear_place
    echo "$(cpu_seconds bash -o pipefail -c "$peer") $(cpu_seconds "$GRID" --mesh "$MESH" backup db "$place/grid.age")" \
      "$(cpu_seconds "$GRID" --mesh "$MESH" backup --all "$B/all")" |
      awk '{ printf "pg_dumpall | age: %s s   backup db: %s s   backup --all: %s s   ratio %.2f\n", $1, $2, $3, $2 / $1 }'
  done
else
  BED_VARIANT=postgresql
  # shellcheck source=tests/beds/support/database/two-servers.sh
  . "$BEDS/support/database/two-servers.sh"
  start_server db1
  grid 0 push --all
  as shop "CREATE UNLOGGED TABLE ballast AS SELECT n, repeat(md5(n::text), 32) AS text
    FROM generate_series(1, ${1:-1024} * 1024) n"
  compare pg_dump "-p $SSH_PORT root@$(address db1) /sbin/runuser -u postgres -- pg_dump -h $B/db1 -p $PORT -Fc -Z0 shop"
fi
