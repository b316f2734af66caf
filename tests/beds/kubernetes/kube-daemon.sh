#!/usr/bin/env bash
# bed: under the chart's service account, the daemon exchanges load with a machine and follows each restart rule
# needs: root conda:kubernetes conda:helm python3 openssl curl
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/kube.sh
. "$(dirname "$0")/../support/kube.sh"

exporter_port=$((PORT_BASE + 37))
mkdir "$B/exported"
export_depths() { # ATLAS BOREALIS
  printf 'llm_d_epp_average_queue_size{name="%s"} %s\n' chat "$1" other 40 >"$B/exported/atlas"
  printf 'llm_d_epp_average_queue_size{name="chat"} %s\n' "$2" >"$B/exported/borealis"
}
export_depths 2 3
python3 -m http.server "$exporter_port" --bind 127.0.0.1 --directory "$B/exported" >/dev/null 2>&1 &
services=$(for site in atlas borealis; do
  printf '[services.pool-%s]\nnode = "%s"\nmetrics = "http://127.0.0.1:%s/%s"\n' "$site" "$site" "$exporter_port" "$site"
  printf 'signals = { labels = { name = "chat" }, score = { by = "queue-depth", capacity = 10 } }\n'
done)

has_depth() { # STATE_DIRECTORY SITE DEPTH
  python3 -S - "$B/$1/overlay.json" "$2" "$3" >"$OUT" 2>&1 <<'P'
import json, sys
rows = json.load(open(sys.argv[1]))["rows"]
assert [row["signals"]["queue_depth"].get("value") for row in rows if row["site"] == sys.argv[2]] == [int(sys.argv[3])], rows
P
}
load_crosses() { # ATLAS BOREALIS
  export_depths "$1" "$2"
  within 60 has_depth peer-state atlas "$1"
  within 60 has_depth state borealis "$2"
}
status_has() { daemon_is_ready && cp "$B/state/status.json" "$OUT" && grep -qF -- "$1" "$OUT"; }
status_lacks() { ! status_has "$1"; }
peer_start() {
  "$GRID" site run --config "$B/machines/borealis/current/services/site/site.toml" >"$B/peer.log" 2>&1 &
  peer=$!
}
declare_mode() { kube patch gridnetwork bed --type merge -p "{\"spec\": {\"$1\": {\"mode\": \"$2\"}}}" >/dev/null; }
network() { # NAME SPEC
  kube create -f - >/dev/null <<<"{\"apiVersion\": \"grid.praxis-proxy.io/v1alpha1\", \"kind\": \"GridNetwork\",
    \"metadata\": {\"name\": \"$1\"}, \"spec\": $2}"
}
certificate() { openssl x509 -in "$B/$1/identity.pem" -outform der | sha256sum | cut -c1-64; }
install_certificate() {
  kube -n grid-system create secret tls grid-bed-site --cert "$B/$1/identity.pem" --key "$B/$1/identity.key" \
    --dry-run=client -o json | kube replace -f - >/dev/null
}
denied() {
  ! kube --kubeconfig "$B/kube/site.config" -n grid-system "$@" >"$OUT" 2>&1 || fail "the service account may $*"
  says Forbidden
}

kube_mesh gossip pin "$services"
cp -rL "$B/machines/atlas/current/services/site" "$B/first"
grid 0 rotate --site atlas
grid 0 push --all
cp -rL "$B/machines/atlas/current/services/site" "$B/second"
[ "$(certificate first)" != "$(certificate second)" ] || fail "the certificate was not renewed"
kube_start
kube_install

# As in a pod: no kubeconfig, and the account's files at the standard path, in a private mount namespace.
mkdir "$B/account"
cp "$B/kube/token" "$B/account/token"
cp "$B/kube/certs/apiserver.crt" "$B/account/ca.crt"
printf grid-system >"$B/account/namespace"
# shellcheck disable=SC2016 # the inner shell expands it
DAEMON_WRAPPER=(env -u KUBECONFIG KUBERNETES_SERVICE_HOST=127.0.0.1 "KUBERNETES_SERVICE_PORT=$((PORT_BASE + 30))"
  unshare --mount sh -ec 'mount -t tmpfs tmpfs /var/run; mkdir -p /var/run/secrets/kubernetes.io
    ln -s "$0" /var/run/secrets/kubernetes.io/serviceaccount; exec "$@"' "$B/account")
daemon_start
DAEMON_WRAPPER=()
within 30 status_has 'the cluster has no GridNetwork'
network bed '{}'
within 30 status_has '"network":"bed"'
says '"mode":"gossip"'
kube delete gridnetwork bed >/dev/null
within 30 status_lacks '"network"'
seen "in-cluster: a network without signalTransport gossips, and creating or deleting it causes no exit"

network bed '{"signalTransport": {"mode": "poll"}}'
daemon_exits 75
daemon_spawn
daemon_exits 1
says 'has no spec.tls.siteSecretRef'
seen "a poll network created later exits 75, and the next start names its missing certificate"

kube_apply
# Only the seeds and SWIM can now tell atlas where borealis is.
kube patch gridsite borealis --type merge -p '{"spec": {"signalsEndpoint": {"address": "127.0.0.2:'"$SIGNALS_PORT"'"}}}' >/dev/null
RESYNC=1 daemon_start
peer_start
load_crosses 2 3
! site_curl atlas /v1/site/signals >"$OUT" 2>&1 || fail "there is a listener under gossip"
says 'curl: (7)'
seen "gossip: load crosses both ways with the key from the Secret, and there is no listener"

declare_mode peerTrust spiffe
install_certificate first
within 30 status_has "$(certificate first)"
declare_mode peerTrust pin
within 30 status_has '"trust":"pin"'
install_certificate second
within 30 status_has 'a new certificate is not reloaded'
says "$(certificate first)"
seen "gossip: trust changes without a restart, and a switch to pin stops certificate rotation"

network other '{"signalTransport": {"mode": "poll"}}'
within 30 status_has '2 GridNetworks'
declare_mode signalTransport poll
daemon_exits 75
daemon_spawn
daemon_exits 3
says '2 GridNetworks (bed, other)'
denied get secrets
denied get secret sh.helm.release.v1.grid-site.v1
denied patch gridnetwork bed --type merge -p '{"spec": {"region": "eu"}}'
denied patch gridnetwork other --subresource status --type merge -p '{"status": {}}'
denied delete gridsite borealis
kube delete gridnetwork other >/dev/null
seen "gossip to poll exits 75; two networks prevent a start; the account can neither read other Secrets nor change a spec"

kill "$peer"
wait "$peer"
kube_mesh poll pin "$services"
peer_start
daemon_start
load_crosses 4 5
seen "poll: load crosses both ways, and the peer is polled at its SWIM-advertised host"

declare_mode peerTrust spiffe
daemon_exits 75
says 'trust = \"spiffe\" is declared'
RESYNC=1 daemon_start
install_certificate first
within 30 status_has "$(certificate first)"
declare_mode peerTrust pin
daemon_exits 75
RESYNC=1 daemon_start
install_certificate second
daemon_exits 75
says 'new identity'
seen "poll: a trust change exits 75 both ways; a new certificate loads live with spiffe and exits 75 with pin"

RESYNC=1 daemon_start
kube patch clusterrole grid-site --type json -p '[{"op": "add", "path": "/rules/0/verbs", "value": ["get"]}]' >/dev/null
within 30 status_has 'returned 403'
load_crosses 6 7
declare_mode signalTransport gossip
kube patch clusterrole grid-site --type json -p '[{"op": "add", "path": "/rules/0/verbs", "value": ["list", "watch"]}]' >/dev/null
daemon_exits 75
says 'mode = \"gossip\" is declared'
seen "polling continues while access is denied; poll to gossip exits 75 once it is restored"

declare_mode signalTransport poll
RESYNC=1 daemon_start
server=$(cat "$B/kube-apiserver.pid")
kill -KILL "$server"
wait "$server" 2>/dev/null || :
rm "$B/kube-apiserver.pid"
within 30 status_has 'Connection refused'
load_crosses 8 9
daemon_stop
! grep -rq 'PRIVATE KEY' "$B/state" "$B/daemon.log" || fail "a key was written to disk"
seen "polling continues after the API server is gone"
