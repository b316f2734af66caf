#!/usr/bin/env bash
# bed: a site reads the queue depth from each of RabbitMQ's metrics endpoints without a mapping
# needs: rabbitmq amqp-client curl
# tier: all
# all: rabbitmq-4
. "$(dirname "$0")/../support/bed.sh"
client_install
prometheus=$((PORT_BASE + 30)) own=$((PORT_BASE + 31))
mkdir -p "$B/broker/conf"
echo '[rabbitmq_prometheus].' >"$B/broker/conf/enabled_plugins"
printf '%s\n' 'prometheus.tcp.ip = 127.0.0.1' "prometheus.tcp.port = $prometheus" 'collect_statistics_interval = 500' \
  >"$B/broker/extra.conf"
broker broker

echo 'format = 1' >"$B/peers.toml"
printf 'format = 1\nscrape.filtered.labels.queue = "q7"\n' >"$B/providers.toml"
url=http://127.0.0.1:$prometheus/metrics
cat >"$B/site.toml" <<EOF
format = 1
network = "bed"
site = "atlas"
state = "$B/state"
metrics = "127.0.0.1:$own"
settings.scrape_interval_ms = 1000
scrape = [
  { provider = "aggregated", url = "$url" },
  { provider = "per-object", url = "$url/per-object" },
  { provider = "detailed", url = "$url/detailed?family=queue_coarse_metrics" },
  { provider = "filtered", url = "$url/per-object" },
]
EOF
"$GRID" site run --config "$B/site.toml" 2>"$OUT" &
has_depth() { # PROVIDER DEPTH
  curl -sf --max-time 5 -o "$B/metrics" "http://127.0.0.1:$own/metrics" &&
    grep -qxF "grid_provider_queue_depth{grid_provider=\"$1\",grid_site=\"atlas\"} $2" "$B/metrics"
}
within 30 has_depth aggregated 0
seen "a broker without queues has depth 0"

"$_client_home/bin/python" - "$(broker_port broker)" <<'EOF'
import sys
import pika

with pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", int(sys.argv[1]))) as connection:
    channel = connection.channel()
    for n in range(1, 21):
        channel.queue_declare(f"q{n}", durable=True, arguments={"x-queue-type": "quorum" if n == 20 else "classic"})
        for _ in range(n):
            channel.basic_publish("", f"q{n}", b"message")
EOF
for name in aggregated per-object detailed; do within 60 has_depth "$name" 210; done
within 30 has_depth filtered 7
seen "classic and quorum queues sum to 210 on all three endpoints, and a label selects one queue"
