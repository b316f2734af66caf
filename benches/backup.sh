#!/usr/bin/env bash
# Compares the time of `grid backup` with that of `ssh pg_dump | age`, and prints grid's peak memory.
#
#   GRID=PROGRAM benches/backup.sh [MEBIBYTES]
#
# Needs root, openssh-server, postgresql and age, and three times the size, by default 1024, in temporary space.
. "$(dirname "$0")/../tests/beds/support/bed.sh"
BED_VARIANT=postgresql
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
start_server db1
grid 0 push --all
as shop "CREATE UNLOGGED TABLE ballast AS SELECT n, repeat(md5(n::text), 32) AS text FROM generate_series(1, ${1:-1024} * 1024) n"
recipient=$(age-keygen 2>/dev/null | age-keygen -y)

measure() { # COMMAND...: prints seconds and MiB
  python3 -c 'import resource, subprocess, sys, time
started = time.monotonic()
subprocess.run(sys.argv[1:], stdout=sys.stderr, check=True)
print(f"{time.monotonic() - started:.1f}", resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss >> 10)' "$@" 2>"$OUT" || fail "$* failed"
}
peer="ssh -p $SSH_PORT -i $HOME/.ssh/id_ed25519 -o UserKnownHostsFile=$HOME/.ssh/known_hosts root@$(address db1) \
  /sbin/runuser -u postgres -- pg_dump -h $B/db1 -p $PORT -Fc -Z0 shop | age -r $recipient -o $B/peer.age && sync $B/peer.age"
for _ in 1 2 3; do
  rm -f "$B"/*.age
  echo "$(measure bash -o pipefail -c "$peer") $(measure "$GRID" --mesh "$MESH" backup db "$B/grid.age")" |
    awk '{ printf "pg_dump | age: %s s   grid: %s s, %s MiB   ratio %.2f\n", $1, $3, $4, $3 / $1 }'
done
du -m "$B"/*.age
