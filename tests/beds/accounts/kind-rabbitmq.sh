#!/usr/bin/env bash
# bed: a real RabbitMQ matches the grant list through both load paths, and other connections stay open
# needs: root sshd python3 rabbitmq amqp-client
# tier: all
# slow
# all: rabbitmq-4
#
# The steps are in tests/kinds/rabbitmq, because the library generates the lists. GRID_TEST_TIER=all runs every step.
set -euo pipefail
cd "$(dirname "$0")/../../.."
cargo test --quiet --test integration kinds::rabbitmq -- --ignored --nocapture
