#!/usr/bin/env bash
# Counts and times the requests to a store on MinIO at a 50 ms round trip, and measures the bucket after many pushes.
#
#   [GRID=PROGRAM] benches/s3.sh [MACHINES [PUSHES [ARTIFACT_KB]]]
#
# The defaults are 1000, 200 and 20000, which need 5 GB of temporary space. VERBOSE=1 lists the requests.
. "$(dirname "$0")/../tests/beds/support/bed.sh"
# shellcheck source=tests/beds/support/minio.sh
. "$BEDS/support/minio.sh"
count=${1:-1000} pushes=${2:-200} artifact_kb=${3:-20000}
minio_start --round-trip-ms 50
grid 0 init "$B/fresh"

measure() { # LABEL GOAL ARGUMENT...
  : >"$B/requests"
  local started=${EPOCHREALTIME/./}
  grid 0 "${@:3}"
  awk -v label="$1" -v goal="$2" -v ms=$(((${EPOCHREALTIME/./} - started) / 1000)) '{ bytes += $3 }
    END { printf "%-52s %8d %5s %9d %8d\n", label, NR, goal, bytes / 1024, ms }' "$B/requests"
  [ -z "${VERBOSE:-}" ] || head -40 "$B/requests"
}
declare_mesh() { # PREFIX MACHINES
  local n
  printf '[mesh]\nname = "bench"\nstore = "s3://grid/%s"\n' "$1"
  for ((n = 0; n < $2; n++)); do
    printf '[nodes.m%d]\ncourier = "local"\naddress = "127.0.0.1"\nroot = "%s/%s/m%d"\n' "$n" "$B" "$1" "$n"
    printf '[services.app%d]\nnode = "m%d"\nfiles = [{ path = "app.toml", content = "listen = %d" }]\n' "$n" "$n" "$n"
  done
}
bucket_bytes() { # PREFIX
  local page after='' total=0
  while :; do
    page=$(s3 "grid?list-type=2&prefix=$1%2F&start-after=$after")
    total=$((total + $(grep -o '<Size>[0-9]*' <<<"$page" | cut -c7- | paste -sd+)))
    [[ $page = *'<IsTruncated>true'* ]] || break
    after=$(grep -o '<Key>[^<]*' <<<"$page" | tail -1 | cut -c6- | sed 's|/|%2F|g')
  done
  echo "$total"
}
show_size() { # LABEL
  local live
  grid 0 store check --json
  live=$(sed -n 's/.*"bytes": *\([0-9]*\).*/\1/p' "$OUT")
  awk -v label="$1" -v total="$(bucket_bytes artifact)" -v live="$live" \
    'BEGIN { printf "%s: %.1f MB for %.1f MB of live data, %.2f× (goal 2)\n", label, total / 1e6, live / 1e6, total / live }'
}

printf '%-52s %8s %5s %9s %8s\n' '' requests goal KiB ms
declare_mesh fleet "$count" >"$MESH/mesh.toml"
measure "first push, $count machines" - push --behind --quiet
measure "status, $count machines" 10 status --exit-code
sed -i 's/"listen = 0"/"listen = changed"/' "$MESH/mesh.toml"
measure "status, one of them behind" 10 status
measure "plan" - plan
measure "push to that machine" 20 push --behind

declare_mesh artifact 1 >"$MESH/mesh.toml"
printf '[services.app]\nnode = "m0"\nfiles = [{ path = "app", source = "app" }]\nrollout = { waves = [1] }\n' >>"$MESH/mesh.toml"
for ((push = 1; push <= pushes; push++)); do
  head -c "${artifact_kb}000" /dev/urandom >"$MESH/app"
  if [ "$push" -lt "$pushes" ]; then grid 0 push --behind; fi
done
measure "push $pushes of a $artifact_kb kB artifact" 20 push --behind
measure "status after that" 10 status --exit-code
measure "rollback" - rollback app --yes
GRID_S3_RETENTION=0 grid 0 push --behind
show_size "after a push that collects the expired packs"
grid 0 store compact
show_size "after \`store compact\`"
