#!/usr/bin/env bash
# Starts an API server and a site daemon under the chart's service account. Prints the daemon's address and identity
# directory, and once standard input closes, the sequence numbers stored in the GridNetwork.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../../tests/beds/support/bed.sh"
# shellcheck source=tests/beds/support/kube.sh
. "$BEDS/support/kube.sh"

{
  kube_start
  kube_mesh poll pin
  kube_install
  kube_apply
  # Another writer's condition costs the daemon a dry run per write.
  kube patch gridnetwork bed --subresource status --type merge -p '{"status": {"conditions": [{"type": "Accepted",
    "status": "True", "reason": "Valid", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}}'
  daemon_start
} >&2 </dev/null
printf '%s\n' "127.0.0.2:$SIGNALS_PORT" "$B/machines/atlas/current/services/site"
cat >/dev/null
kube get gridnetwork bed -o 'jsonpath={.status.gatewayAgeReports[*].sequence}{"\n"}'
