#!/usr/bin/env bash
# bed: with tls and ca, a client that has only the binding verifies the broker and logs in over TLS
# needs: root sshd python3 openssl rabbitmq amqp-client
# tier: all
# all: rabbitmq-4
#
# The broker has the default node name, and the declaration names neither a node nor a rabbitmqctl. The default
# depends on the host name, so rabbitmqctl runs in a namespace where that is localhost.
. "$(dirname "$0")/../support/bed.sh"
begin
machines atlas borealis

certificate() { # NAME [OPTION...]
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$1" \
    -keyout "$B/$1.key" -out "$B/$1.pem" "${@:2}" 2>"$OUT" || fail "openssl failed"
}
certificate ca -addext keyUsage=keyCertSign
certificate other-ca -addext keyUsage=keyCertSign
certificate server -CA "$B/ca.pem" -CAkey "$B/ca.key" -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE
tls_port=$((PORT_BASE + 21))
mkdir "$B/broker"
cat >"$B/broker/extra.conf" <<EOF
listeners.ssl.1 = 127.0.0.1:$tls_port
ssl_options.cacertfile = $B/ca.pem
ssl_options.certfile = $B/server.pem
ssl_options.keyfile = $B/server.key
ssl_options.verify = verify_none
EOF
GRID_RABBITMQ_NODE=rabbit@localhost broker broker

declare_mesh() { # SETTINGS
  {
    mesh_head
    nodes
    cat <<EOF
[services.broker]
node = "atlas"
apply = ["sh", "-c", "echo applied >>$B/broker.applied"]
[services.broker.provides]
kind = "rabbitmq"
host = "127.0.0.1"
via = ["unshare", "--uts", "sh", "-ec", 'hostname localhost; . $B/broker/env; unset RABBITMQ_NODENAME; exec "\$@"', "sh"]
EOF
    printf '%s\n' "$@"
    consumer billing broker '"borealis"'
  } >"$MESH/mesh.toml"
}
bound=$(binding borealis billing broker)
declare_mesh "port = $(broker_port broker)"
grid 0 push borealis
password=$(cat "$bound/password")
lacks borealis services/billing/bindings/broker/certificates
seen "plain rabbitmqctl reached the default node"

cp "$B/ca.pem" "$MESH/ca.pem"
declare_mesh "port = $tls_port" 'tls = true' 'ca = "ca.pem"'
grid 0 check
grid 0 push --behind
grid 0 status --exit-code
[ "$(cat "$bound/uri")" = "amqps://bed.billing.1:$password@127.0.0.1:$tls_port/billing" ] || fail "wrong uri"
grep -q '^AMQP_URL=.\?amqps://' "$bound/../../billing.env" || fail "AMQP_URL does not use amqps"
[ "$(cat "$bound/certificates")" = "$(cat "$B/ca.pem")" ] || fail "certificates differs from ca.pem"
[ "$(amqp round-trip "$bound" orders "order 1")" = "order 1" ] || fail "the message did not come back"
seen "after enabling TLS, the same account published and read back over amqps"

grid 0 provisions broker/billing --show-secrets
says amqps://
sed -n '/^-----BEGIN/,/^-----END/p' "$OUT" | cmp -s - "$B/ca.pem" || fail "the certificate is not printed as PEM"

cp -r "$bound" "$B/untrusting"
cp "$B/other-ca.pem" "$B/untrusting/certificates"
! amqp login "$B/untrusting" >"$OUT" 2>&1 || fail "the client accepted the broker with the wrong CA"
says CERTIFICATE_VERIFY_FAILED
seen "with another CA the client rejects the broker"

cat "$B/other-ca.pem" >>"$MESH/ca.pem"
grid 0 push --behind
[ "$(cat "$bound/certificates")" = "$(cat "$MESH/ca.pem")" ] || fail "the new bundle was not delivered"
[ "$(applied broker) $(applied billing)" = "1 3" ] || fail "broker applied $(applied broker) times, billing $(applied billing)"
seen "a changed CA file reaches the consumer; the broker was never restarted"
