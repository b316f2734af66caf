#!/usr/bin/env bash
# Deploys the Node project by hand: script.sh DIRECTORY HOST PORT
set -euo pipefail
rsync -az --delete --exclude node_modules --exclude '.grid*' --exclude mesh.toml "$1/" "$2:/srv/script/"
# shellcheck disable=SC2029 # the port is local
ssh "$2" "cd /srv/script && npm ci --include=dev && npm run build && systemctl restart script &&
  timeout 30 bash -c 'until { echo -e \"GET / HTTP/1.0\\r\\n\\r\" >&3 && grep -q \" 200 \" <&3; } 3<>/dev/tcp/127.0.0.1/$3; do sleep 0.1; done'"
