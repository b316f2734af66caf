#!/usr/bin/env bash
# Sets a server's state, and waits until it is idle or up: BACKEND SERVER drain|ready
set -euo pipefail
ask() { echo "$1" | socat - /run/haproxy/admin.sock; }
ask "set server $1/$2 state $3" >/dev/null
for _ in {1..300}; do
  case $3,$(ask "show stat $1 4 -1" | grep "^$1,$2," | cut -d, -f5,18) in drain,0,* | ready,*,UP*) exit ;; esac
  sleep 0.1
done
exit 1
