#!/usr/bin/env bash
# bed: a real API server accepts the CRDs and resources for each group, version and field layout
# needs: conda:kubernetes python3 openssl
# tier: all
# slow
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/kube.sh
. "$(dirname "$0")/../support/kube.sh"

grid 0 init "$B/fresh"
cat >"$MESH/mesh.toml" <<EOF
[mesh]
name = "bed"
[signals]
mode = "poll"
check = ["true"]
gridId = "e10"
region = "eu"
zone = "no"
seeds = ["seed.example.net", "[2001:db8::1]:7000"]
[defaults]
courier = "local"
[nodes.atlas]
address = "10.0.0.1"
root = "$B/machines/atlas"
gateway = { address = "gateway.example.net", tls = "mutual", serverName = "atlas.grid.internal" }
[nodes.no]
address = "10.0.0.2"
root = "$B/machines/no"
region = "us"
gateway = { address = "[2001:db8::2]:8443", tls = "plaintext" }
[services.chat]
node = "atlas"
metrics = "http://127.0.0.1:8000/metrics"
signals = { score = { by = "kv-cache-pressure" } }
EOF
grid 0 push --all
kube_start
kube create namespace grid-system >/dev/null
seen "kube-apiserver $(kube get --raw /version | sed -n 's/.*"gitVersion": "\(.*\)",/\1/p'), $(kubectl version --client 2>/dev/null | sed -n 1p)"

# The same objects as the server has them and as they were rendered: everything that we said, and nothing of a spec besides.
same() { # FILE GROUP
  kube create --dry-run=client --validate=false -o json -f "$1" >"$B/said.json" 2>"$OUT" || fail "kubectl does not read what was rendered"
  kube get "gridnetworks.$2,gridsites.$2" -o json >"$B/held.json" 2>"$OUT" || fail "the server does not give it back"
  python3 - "$B/said.json" "$B/held.json" <<'P' >"$OUT" 2>&1 || fail "what is read back is not what was rendered"
import json, sys

def objects(path):
    text, found = open(path).read(), []
    while text.strip():
        value, end = json.JSONDecoder().raw_decode(text.lstrip())
        text = text.lstrip()[end:]
        found += value["items"] if value["kind"] == "List" else [value]
    return {(o["apiVersion"], o["kind"], o["metadata"]["name"]): (o["spec"], o["metadata"]["labels"]) for o in found}

said, held = map(objects, sys.argv[1:])
assert len(said) == 3, said
assert said == held, (said, held)
P
}
refused() { # WHAT FILE TEXT
  if kube apply -f "$2" >"$OUT" 2>&1; then fail "taken: $1"; fi
  matches "$3"
}

taken() { kube apply -f "$1" >"$OUT" 2>&1; }
site_is_taken() { rendered render --site atlas --secrets 2>/dev/null | kube apply -f - >"$OUT" 2>&1; }

for group in grid.praxis-proxy.io grid.praxis.fast; do
  for version in v1alpha1 v1beta1; do
    for names in old new; do
      api=(--group "$group" --version "$version" --field-names "$names")
      rendered crd "${api[@]}" >"$B/crd.yaml"
      rendered render "${api[@]}" >"$B/mesh.yaml"
      kube apply -f "$B/crd.yaml" >"$OUT" 2>&1 || fail "the definitions are not taken"
      kube wait --for condition=established --timeout 30s "crd/gridnetworks.$group" "crd/gridsites.$group" >"$OUT" 2>&1 ||
        fail "the definitions are not in force"
      kube get crd "gridnetworks.$group" "gridsites.$group" -o json >"$OUT"
      silent NonStructuralSchema
      within 20 taken "$B/mesh.yaml"
      same "$B/mesh.yaml" "$group"
      rendered render --context bed >"$OUT"
      says "apiVersion: $group/$version"
      if [ "$names" = old ]; then says swimKeyRef: && says egress:; else says swimKeySecretRef: && says gatewayEndpoint:; fi
      sed 's/mode: poll/mode: swim/' "$B/mesh.yaml" >"$B/wrong.yaml"
      refused "a mode that there is not" "$B/wrong.yaml" 'Unsupported value: "swim"'
      sed 's/^spec:/sepc:/' "$B/mesh.yaml" >"$B/wrong.yaml"
      refused "a misspelt spec" "$B/wrong.yaml" 'spec: Required value'
      sed 's/^\( *\)- "\{0,1\}\([0-9a-f]\{64\}\)"\{0,1\}$/\1- "AB\2"/' "$B/mesh.yaml" >"$B/wrong.yaml"
      refused "a pin that is none" "$B/wrong.yaml" 'canonicalFingerprints.*should match|should match'
      seen "$group/$version with $names names: taken, read back as rendered; a wrong mode, field and pin are refused"
    done
    kube delete -f "$B/crd.yaml" --timeout 30s >"$OUT" 2>&1 || fail "the definitions cannot be taken away"
  done
done

rendered crd | kube apply -f - >"$OUT" 2>&1 || fail "the definitions are not taken"
kube wait --for condition=established --timeout 30s crd --all >"$OUT" 2>&1 || fail "the definitions are not in force"
within 20 site_is_taken
held() { kube get secret -n grid-system "$1" -o "go-template={{index .data \"$2\"}}" | base64 -d; }
site=$B/machines/atlas/current/services/site
held grid-bed-site tls.key | cmp - "$site/identity.key" || fail "the key in the cluster is not the site's"
held grid-bed-site tls.crt | cmp - "$site/identity.pem" || fail "the certificate in the cluster is not the site's"
held grid-bed-ca ca.crt | cmp - "$site/authorities.pem" || fail "the authorities in the cluster are not the mesh's"
[ "$(kube get secret -n grid-system grid-bed-site -o 'go-template={{.type}}')" = kubernetes.io/tls ] || fail "no TLS secret"
seen "--site atlas --secrets: the authorities and the site's own identity lie in the cluster, byte for byte"

# A cluster where nothing that was rendered stands any more: what is pruned by our label is ours alone.
kube create secret generic -n grid-system theirs --from-literal a=b >/dev/null
kube delete secret -n grid-system -l app.kubernetes.io/managed-by=grid >"$OUT"
says grid-bed-ca
kube get secret -n grid-system theirs >/dev/null || fail "what is theirs went too"
seen "the label picks what grid rendered, and nothing else"

export KUBECONFIG=$B/kube/config
network_field() { kube get gridnetwork bed -o "jsonpath={.spec.$1}"; }
# Imitates another operator's definitions, which prune unknown fields. The statement edits the network's `spec`.
strict_definitions() { # PYTHON_STATEMENT CRD_ARGS…
  rendered crd --json "${@:2}" | python3 -c '
import json, sys
crds = json.load(sys.stdin, object_hook=lambda o: {k: v for k, v in o.items() if "preserve-unknown" not in k})
spec = crds["items"][0]["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]
exec(sys.argv[1])
json.dump(crds, sys.stdout)' "$1" | kube apply -f - >"$OUT" 2>&1 || fail "the strict definitions were rejected"
}
apply_for_cluster() {
  rendered render --context bed --site atlas >"$B/mesh.yaml"
  within 20 taken "$B/mesh.yaml"
}

strict_definitions 'spec["peerTrust"]["properties"]["signedState"] = {"type": "string"}' --layout 0.3 --field-names old
apply_for_cluster
says inferenceprovider.grid.praxis-proxy.io/chat
[ "$(network_field 'membership.swim.seeds[0]') $(network_field scoringPolicy.strategy) $(network_field gridId)" = \
  "seed.example.net:7946 kvCachePressure e10" ] || fail "the 0.3 fields are missing"
seen "--context renders the 0.3 layout with old names, and strict definitions accept every field"

mkdir "$MESH/env"
printf 'nodes.%s.root = "%s"\n' atlas "$B/staging/atlas" no "$B/staging/no" >"$MESH/env/staging.toml"
echo 'mesh.name = "other"' >"$MESH/env/other.toml"
grid 0 --env staging push --all
grid 1 --env staging signals render --context bed --site atlas --secrets
says 'GridNetwork bed belongs to a base declaration, with the store'
silent apiVersion
sed -i 's/^mode = "poll"/&\ntrust = "spiffe"/' "$MESH/mesh.toml"
grid 1 --env other signals render --context bed
says 'belongs to the GridNetwork bed'
sed -i '/^trust = /d' "$MESH/mesh.toml"
for member in gridsite/no inferenceprovider/chat; do
  kube patch "$member" --type merge -p '{"spec": {"gridNetworkRef": "other"}}' >/dev/null
  grid 1 signals render --context bed --site atlas
  says "${member#*/} belongs to the GridNetwork other"
  kube delete "$member" >/dev/null
done
kube delete gridnetwork bed >/dev/null
GRID_ENV=staging apply_for_cluster
grid 1 signals render --context bed
says 'belongs to the environment staging'
kube delete gridnetwork bed >/dev/null
apply_for_cluster
seen "another mesh or environment is refused and the owner is named, until the owner's object is deleted"

kube patch gridnetwork bed --type merge -p '{"spec": {"peerTrust": {"mode": "pin", "signedState": "enforce"}}}' >/dev/null
rendered crd | kube apply -f - >/dev/null
accepts_unknown_field() {
  kube patch gridnetwork bed --type merge -p '{"spec": {"later": "kept"}}' >"$OUT" 2>&1 && [ "$(network_field later)" = kept ]
}
within 20 accepts_unknown_field
[ "$(network_field tls.swimKeyRef.name) $(network_field peerTrust.signedState)" = "grid-bed-swim enforce" ] ||
  fail "replacing the definition dropped a field"
seen "swimKeyRef and signedState survive when our definitions replace another operator's"

rendered crd --json --field-names old | python3 -c 'import json, sys; json.dump(json.load(sys.stdin)["items"][2], sys.stdout)' |
  kube apply -f - >/dev/null
rendered render --context bed --site atlas >"$OUT"
says 'gatewayEndpoint:'
says 'routingClusterRef:'
seen "each kind gets the field names of its own definition"

strict_definitions 'del spec["signalTransport"], spec["scoringPolicy"]'
kube delete crd inferenceproviders.grid.praxis-proxy.io >/dev/null
grid 1 signals render --context bed --site atlas
says 'cannot hold GridNetwork spec.signalTransport'
silent apiVersion
sed -i 's/mode = "poll"/mode = "gossip"/' "$MESH/mesh.toml"
grid 0 signals render --context bed --site atlas
says 'GridNetwork spec.scoringPolicy is omitted'
says 'InferenceProvider is omitted'
apply_for_cluster 2>/dev/null
seen "a definition without signalTransport is an error for poll; optional fields are named and omitted"

rendered crd --group grid.praxis.fast | kube apply -f - >/dev/null
renders_new_group() { rendered render --context bed --group grid.praxis.fast >"$OUT" 2>&1; }
within 20 renders_new_group
grid 1 signals render --context bed
says 'choose one with --group'
seen "two installed groups require --group"
