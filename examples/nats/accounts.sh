#!/bin/sh
# Loads or checks the grant list on standard input.
set -eu
file=/etc/nats/grid.conf
PATH=$PATH:/usr/sbin

load_time() { curl -fsS --noproxy '*' -m 5 http://127.0.0.1:8222/varz | grep config_load_time; }

case $1 in
load)
  umask 027
  cat >"$file.new"
  chgrp nats "$file.new"
  nats-server -t -c "$file.new"
  before=$(load_time)
  mv "$file.new" "$file"
  # The signal succeeds even if the server rejects the file.
  kill -HUP "$(cat /run/nats/nats.pid)"
  for _ in $(seq 50); do
    after=$(load_time)
    [ "$after" = "$before" ] || exit 0
    sleep 0.1
  done
  echo "nats-server did not reload its configuration; see its log"
  exit 1
  ;;
check)
  cmp - "$file"
  awk -F '"' '/permissions:/ { print $2, $4 }' "$file" | while read -r user password; do
    # The unknown command makes the server close the connection.
    printf 'CONNECT {"user":"%s","pass":"%s"}\r\nPING\r\nEND\r\n' "$user" "$password" |
      curl -sS --noproxy '*' -m 5 telnet://127.0.0.1:4222 | tr -d '\r\n' | grep -q 'auth_required.*PONG' ||
      { echo "failed to authenticate as $user" && exit 1; }
  done
  ;;
esac
