#!/usr/bin/env bash
# The hand-written peer of benches/deploy.py: script.sh PORT BACKEND HOST...
set -euo pipefail
port=$1 backend=$2
shift 2
release=/srv/$backend/releases/$(date +%s%N)

balancer() { ssh edge bash -s "$backend" "$@" <"$(dirname "$0")/balancer.sh"; }
deploy() { # HOST
  rsync -az --link-dest="/srv/$backend/current/" shop/ "$1:$release/"
  ssh "$1" bash -s prepare "$release" "${BUILD_SECONDS:-}" <"$(dirname "$0")/machine.sh"
  [ "$count" = 1 ] || balancer "$1" drain
  ssh "$1" bash -s activate "$release" "$port" <"$(dirname "$0")/machine.sh"
  [ "$count" = 1 ] || balancer "$1" ready
}

# Logs in everywhere while the first wave starts.
for host in edge "${@:2}"; do ssh "$host" true & done
count=$# size=1
while [ $# -gt 0 ]; do
  wave=()
  for host in "${@:1:size}"; do
    deploy "$host" &
    wave+=($!)
    shift
  done
  for job in "${wave[@]}"; do wait "$job"; done
  size=$(((count + 1) / 2))
done
