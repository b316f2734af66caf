#!/usr/bin/env bash
# bed: examples/nats and examples/mosquitto create, rotate and revoke an account on the real servers
# needs: root sshd curl nats-server mosquitto mosquitto_pub
. "$(dirname "$0")/../support/bed.sh"
grid 0 init "$B/fresh"
machines atlas
port=$((PORT_BASE + 1))

nats_start() {
  touch "$B/nats/grid.conf"
  { sed -n 's/^#   //p' "$MESH/mesh.toml" && echo "listen: 127.0.0.1:$port"; } >"$B/nats/server.conf"
  setpriv --reuid nats --regid nats --clear-groups nats-server -c "$B/nats/server.conf" &
}
nats_publish() { nats_send "$1" "PUB $2.new 0"$'\r\n'; } # BINDING PREFIX
nats_send() { # BINDING COMMAND
  printf 'CONNECT {"user":"%s","pass":"%s"}\r\n%s\r\nPING\r\nEND\r\n' "$(<"$1/username")" "$(<"$1/password")" "$2" |
    curl -sS --noproxy '*' -m 5 "telnet://127.0.0.1:$port" >"$OUT" 2>&1
  grep -q PONG "$OUT" && ! grep -q Violation "$OUT"
}
mosquitto_start() {
  touch "$B"/mosquitto/grid.{passwords,acl}
  { sed -n '/listener/s/$/ 127.0.0.1/; s/^#   //p' "$MESH/mesh.toml" && echo "pid_file $B/mosquitto/mosquitto.pid"; } >"$B/mosquitto/conf"
  mosquitto -c "$B/mosquitto/conf" &
}
mosquitto_publish() { mosquitto_pub -V 5 -q 1 -n -L "$(<"$1/uri")/$2/new" >"$OUT" 2>&1 && [ ! -s "$OUT" ]; }
denied() { ! "${server}_publish" "$@" && grep -qE 'Violation|[Nn]ot authori' "$OUT"; }
accepting() { (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; }

for server in nats mosquitto; do
  MESH=$B/$server-mesh port=$((port + 2))
  cp -r "$REPOSITORY/examples/$server" "$MESH"
  # Only paths, ports and addresses differ from the example.
  sed -i -E "s/4222|1883/$port/; s/\b8222\b/$((port + 1))/; s,/(etc|run)/$server,$B/$server,
    /^\[nodes/d; s/^kind = .*/&\nhost = \"127.0.0.1\"/" "$MESH"/*
  nodes >>"$MESH/mesh.toml"
  install -d -o "$server" "$B/$server"
  "${server}_start" >"$B/$server.log" 2>&1
  within 10 accepting
  bound=$(binding atlas billing bus)

  grid 0 push --all
  "${server}_publish" "$bound" orders || fail "failed to publish"
  denied "$bound" other || fail "published outside the prefix"
  if [ "$server" = nats ]; then
    nats_send "$bound" 'SUB _INBOX.billing.> 1' || fail "failed to subscribe to its own replies"
    ! nats_send "$bound" 'SUB _INBOX.> 1' || fail "subscribed to the replies of other consumers"
    says 'Permissions Violation for Subscription'
  fi
  cp -rT "$bound" "$B/old"
  sed -i 's/"orders"/"other"/' "$MESH/mesh.toml"
  grid 0 rotate bus/billing
  grid 0 push --all
  "${server}_publish" "$bound" other || fail "failed to publish after the rotation"
  within 5 denied "$B/old" orders
  cp -rT "$bound" "$B/old"
  grid 0 revoke bus/billing
  grid 0 push --all
  within 5 denied "$B/old" other
  seen "$server: created, confined to its prefix, rotated and revoked"
  rm -rf "$B/machines"
done
