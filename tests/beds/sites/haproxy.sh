#!/usr/bin/env bash
# bed: HAProxy moves traffic away from a loaded provider at another site, in both modes; scrapes use TLS and credentials
# needs: root sshd python3 ip systemctl cgroup2 curl openssl haproxy
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/apart.sh
. "$(dirname "$0")/../support/apart.sh"
# shellcheck source=tests/beds/support/sites.sh
. "$(dirname "$0")/../support/sites.sh"
grid 0 init "$B/fresh"
sites atlas borealis caelum
export TOKEN=bed-bearer-token PASSWORD=bed:password

certificate() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "$@" 2>"$OUT"; }
certificate -subj /CN=ca -keyout "$B/ca.key" -out "$MESH/ca.pem"
certificate -subj /CN=model -keyout "$B/model.pem.key" -out "$B/model.pem" -CA "$MESH/ca.pem" -CAkey "$B/ca.key" \
  -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:model.test
# Only caelum has the CA in its system store.
at caelum install -D -m 644 "$MESH/ca.pem" /etc/ssl/certs/ca-certificates.crt

start_haproxy() { # SITE; reads the proxies from standard input
  printf 'global\n maxconn 100\n nbthread 1\ndefaults\n mode http\n' >"$B/$1.cfg"
  printf ' timeout %s 10s\n' connect client server check >>"$B/$1.cfg"
  cat >>"$B/$1.cfg"
  at "$1" haproxy -D -f "$B/$1.cfg"
}
metrics() { # SITE LINE...
  printf '%s\n' "${@:2}" >"$B/$1/next"
  mv "$B/$1/next" "$B/$1/metrics"
}
queues() {
  metrics borealis "vllm:num_requests_waiting $1"
  metrics caelum "tgi_queue_size $2"
}

# Each provider answers requests with its site's name after a second, and serves its metrics behind TLS and authentication.
for name in borealis caelum; do
  mkdir "$B/$name"
  at "$name" python3 -m http.server 8000 --bind 127.0.0.1 --directory "$B/$name" >/dev/null 2>&1 &
  start_haproxy "$name" <<EOF
userlist scrapers
 user grid insecure-password $PASSWORD
frontend model
 bind $(address "$name"):8080
 tcp-request inspect-delay 1s
 tcp-request content accept if WAIT_END
 http-request return status 200 content-type text/plain string "$name\n"
listen metrics
 bind 127.0.0.1:8443 ssl crt $B/model.pem
 http-request auth unless { http_auth(scrapers) } || { http_auth_bearer -m str $TOKEN }
 server exporter 127.0.0.1:8000
EOF
done
documented_backend() { # with this bed's names and addresses, and faster agent checks
  awk '/^backend llm$/ { found = 1 } found && !/^(backend| )/ { exit } found' \
    "$BEDS/../../docs/tasks/load-balancing.md" |
    sed -e 's|borealis/llm|caelum/tgi|; s|borealis|caelum|g; s|atlas/llm|borealis/vllm|; s|atlas|borealis|g' \
      -e "s|10.0.0.1:8000|$(address borealis):8080|; s|10.0.0.2:8000|$(address caelum):8080|" \
      -e 's|agent-check|& agent-inter 300ms|'
}
start_haproxy atlas <<EOF
frontend models
 bind 127.0.0.1:8080
 stats uri /stats
 default_backend llm
$(documented_backend)
EOF

service() { # NAME SITE OPTION...
  printf '[services.%s]\nnode = "%s"\nmetrics = "https://127.0.0.1:8443/metrics"\n[services.%s.signals]\n' "$1" "$2" "$1"
  printf '%s\n' 'score = { by = "queue-depth", capacity = 100 }' "${@:3}"
}
push() { # MODE
  local ca='ca = "ca.pem"' host='server_name = "model.test"' bearer='auth.bearer = "token"'
  {
    declares "$1" pin
    printf '[signals.swim]\nprobe_interval_ms = 500\n[signals.routing]\nagent = "127.0.0.1:9093"\n'
    printf '[secrets]\ntoken.env = "TOKEN"\npassword.env = "PASSWORD"\n'
    service vllm borealis "$ca" "$host" "$bearer" 'models = ["llama"]'
    service tgi caelum "$host" 'auth = { username = "grid", password = "password" }' 'models = ["llama"]'
    service wrong-ca borealis "$host" "$bearer"
    service wrong-name borealis "$ca" "$bearer"
    service wrong-token borealis "$ca" "$host" 'auth.bearer = "password"'
  } >"$MESH/mesh.toml"
  grid 0 push --all
  expect "$1" status atlas mode
}
weights() {
  at atlas curl -sf --max-time 10 'http://127.0.0.1:8080/stats;csv' | awk -F, '$2 ~ /^(borealis|caelum)$/ { print $19 }' | xargs
}
has_share() { # MIN MAX: the number of 40 concurrent requests that reach borealis
  at atlas curl -sf --no-progress-meter --max-time 10 --parallel --parallel-immediate 'http://127.0.0.1:8080/[1-40]' >"$B/replies"
  expect 40 grep -cxE 'borealis|caelum' "$B/replies"
  count=$(grep -cx borealis "$B/replies" || :)
  ((count >= $1 && count <= $2))
}
traffic() { # WEIGHTS MIN MAX
  within 90 is "$1" weights
  within 30 has_share "$2" "$3"
  seen "$mode: at weights $1, borealis serves $count of 40 requests"
}
freshness() { json atlas routing-overlay.json "*(c['fresh'] for c in d['overlay']['candidates'] if c['name'] == 'llama')"; }
candidates() { json atlas routing-overlay.json "*(c['cluster'] for c in d['overlay']['candidates'] if c['name'] == 'llama')"; }

for mode in poll gossip; do
  queues 0 0
  push "$mode"
  traffic '100 100' 17 23
  queues 90 0
  traffic '10 100' 1 8
  expect 'tgi-caelum vllm-borealis' candidates
  grid 0 signals top atlas
  matches '^1 +caelum +tgi +0 +- +100% +[0-9]+ s +available'
  matches 'borealis +vllm +90 +- +10% +[0-9]+ s +saturated'
  metrics borealis 'llm_d_epp_ready_endpoints 0' 'llm_d_epp_average_queue_size 0'
  traffic '0 100' 0 0
  expect tgi-caelum candidates
done

journal borealis >"$OUT"
matches 'wrong-ca.*TLS handshake failed.*UnknownIssuer'
matches 'wrong-name.*TLS handshake failed.*not valid for name'
matches 'wrong-token.*HTTP 401'
silent "$TOKEN"
silent "$PASSWORD"
seen "an unknown CA, a wrong server name and a wrong token are each logged with their cause"

metrics caelum 'grid_provider_ready 0'
within 60 is '0 0' weights
at atlas systemctl stop grid-site
queues 0 0
traffic '0 0' 17 23
seen "the fallback servers take the traffic when the daemon stops with every weight at 0"

at atlas systemctl start grid-site
within 60 is 'True True' freshness
rm "$B/borealis/metrics" "$B/caelum/metrics"
within 30 is 'False False' freshness
if [ "${GRID_TEST_TIER:-}" = all ]; then sleep 125; fi # longer than the life of a reading
traffic '100 100' 17 23
seen "providers whose scrapes all fail keep their traffic"
