#!/usr/bin/env bash
# bed: the chart's Services suit cloud controllers, its pods never overlap, and its daemon honours the resources' fields
# needs: conda:kubernetes conda:helm python3 openssl
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/kube.sh
. "$(dirname "$0")/../support/kube.sh"

agent_port=$((PORT_BASE + 38))
chart() { # RELEASE HELM_ARGS…
  helm upgrade --install "$1" "$REPOSITORY/packaging/helm/grid-site" --kubeconfig "$B/kube/config" --namespace grid-system \
    --set network=bed,site=atlas,image.repository=grid "${@:2}" >"$OUT" 2>&1
}
# Each Service of the release `cloud` is described as NAME:TYPE:PROTOCOLS.
services_are() { # EXPECTED HELM_ARGS…
  chart cloud "${@:2}" || fail "the chart was rejected with ${*:2}"
  kube -n grid-system get services -l app.kubernetes.io/instance=cloud \
    -o 'jsonpath={range .items[*]}{.metadata.name}:{.spec.type}:{.spec.ports[*].protocol};{end}' >"$OUT"
  [ "$(cat "$OUT")" = "$1" ] || fail "the Services are not $1"
}
service_has() { kube -n grid-system get service "$1" -o yaml >"$OUT" && says "$2"; }
pods_are() { # COUNT
  kube -n grid-system get pods -l app.kubernetes.io/instance=grid-site -o name >"$OUT" && [ "$(wc -l <"$OUT")" = "$1" ]
}
overlay_has() { cp "$B/state/routing-overlay.json" "$OUT" && grep -qF -- "$1" "$OUT"; }
status_has() { daemon_is_ready && cp "$B/state/status.json" "$OUT" && grep -qF -- "$1" "$OUT"; }
agent_answers() {
  python3 -S - "$agent_port" "$1" >"$OUT" 2>&1 <<'P'
import socket, sys
agent = socket.create_connection(("127.0.0.2", int(sys.argv[1])), 5)
agent.sendall(b"atlas/chat\n")
assert sys.argv[2] in agent.recv(64).decode().split()
P
}
provider() { kube patch inferenceprovider chat --type merge -p "{\"spec\": $1}" >/dev/null; }

kube_mesh gossip pin "[signals.routing]
agent = \"127.0.0.1:$agent_port\""
kube_start
kube_install

agent='cloud-agent:ClusterIP:TCP;'
services_are "cloud:LoadBalancer:TCP;${agent}cloud-swim:LoadBalancer:UDP;" --set service.type=LoadBalancer
service_has cloud-swim 'aws-load-balancer-type: nlb'
services_are "${agent}cloud-swim:LoadBalancer:UDP;" --set service.type=LoadBalancer,service.signals.enabled=false
services_are 'cloud:NodePort:TCP UDP;' --set service.type=NodePort,service.agent.enabled=false,service.swim.nodePort=30046
service_has cloud 'nodePort: 30046'
! chart cloud --set service.swim.nodePort=30046 || fail "a ClusterIP Service got a nodePort"
says 'service.swim.nodePort needs the type'
seen "a load balancer has one protocol and no agent port; ports can be dropped or given a nodePort"

services_are "cloud:LoadBalancer:TCP UDP;$agent" --set service.type=LoadBalancer,service.mixedProtocols=true
kube -n grid-system patch service cloud --subresource status --type merge \
  -p '{"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}}' >/dev/null
services_are "cloud:LoadBalancer:TCP UDP;$agent" --set service.type=LoadBalancer
seen "an upgrade keeps a load balancer that already serves both protocols"

kube-controller-manager --kubeconfig "$B/kube/config" --controllers deployment,replicaset,statefulset --leader-elect=false \
  --secure-port 0 >"$B/kube/controllers.log" 2>&1 &
echo $! >"$B/kube-controllers.pid"
within 60 pods_are 1
pod=$(cat "$OUT")
# Without a kubelet, a finalizer stands for a pod that is still shutting down.
kube -n grid-system patch "$pod" --type merge -p '{"metadata": {"finalizers": ["grid.internal/test"]}}' >/dev/null
kube -n grid-system delete "$pod" --wait=false >/dev/null

kube_apply
kube create -f - >/dev/null <<<'{"apiVersion": "grid.praxis-proxy.io/v1alpha1", "kind": "InferenceProvider",
  "metadata": {"name": "chat"}, "spec": {"gridNetworkRef": "bed", "endpoint": "http://127.0.0.1", "cost": {"perMillionInputTokens": 1},
  "auth": {"strategy": "bearer_token", "secretRef": {"name": "token", "namespace": "llm", "key": "value"}}}}'
kube patch gridnetwork bed --type merge -p '{"spec": {"gatewayRefs": [{"name": "edge", "namespace": "llm"}]}}' >/dev/null
sed -i "/^agent_listen/s/9093/$agent_port/" "$B/daemon.toml"
daemon_start
within 30 overlay_has '"secretRef":{"key":"value","name":"token","namespace":"llm"}'
says '"gateway":"edge"'
within 30 status_has 'spec.cost of InferenceProvider chat has no effect'
[ "$(grep -o 'has no effect' "$OUT" | wc -l)" = 1 ] || fail "a rendered field is reported"
within 30 agent_answers 100%
provider '{"accessPolicy": {"siteSelector": {"matchLabels": {"tier": "gold"}}}}'
within 30 overlay_has '"admission_state":"none"'
within 30 agent_answers 0%
kube label gridsite atlas tier=gold >/dev/null
within 30 overlay_has '"name":"chat"'
seen "auth, gatewayRefs, accessPolicy and the mesh's agent apply, and only the field without effect is named"

# The resync interval is an hour, and no resource changes.
kube -n grid-system patch secret grid-bed-swim --type merge -p '{"stringData": {"next": "short"}}' >/dev/null
within 30 status_has 'SWIM is off: Secret grid-system/grid-bed-swim'
daemon_stop
seen "a change of the SWIM key's Secret is read at once, with the chart's permissions"

pods_are 1 || fail "a second pod started while the first was terminating"
seen "a deleted pod is not replaced before it has ended"
