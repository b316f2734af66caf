#!/usr/bin/env bash
# bed: grid accepts the kubeconfigs that kubectl does, and the daemon outlasts its credentials, deep objects and API versions
# needs: root conda:kubernetes conda:helm python3 openssl curl
# tier: all
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/kube.sh
. "$(dirname "$0")/../support/kube.sh"

K=$B/kube
mkdir -p "$K/ca"
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=clients -keyout "$K/ca/key" -out "$K/ca/crt" 2>/dev/null
openssl req -newkey rsa:2048 -nodes -subj /O=system:masters/CN=plugin -keyout "$K/client.key" -out "$K/ca/request" 2>/dev/null
cat >"$K/ca/config" <<EOF
[clients]
database = $K/ca/index
new_certs_dir = $K/ca
rand_serial = yes
unique_subject = no
default_md = sha256
policy = names
x509_extensions = usage
[names]
organizationName = supplied
commonName = supplied
[usage]
extendedKeyUsage = clientAuth
EOF
touch "$K/ca/index"
# A credential plugin. Its certificate lasts for the given seconds, and it does not say so.
cat >"$K/issue" <<EOF
#!/bin/sh -e
openssl ca -batch -notext -config "$K/ca/config" -name clients -cert "$K/ca/crt" -keyfile "$K/ca/key" -in "$K/ca/request" \\
  -enddate "\$(date -u -d "+\$1 seconds" +%y%m%d%H%M%SZ)" -out "$K/client.crt" 2>/dev/null
python3 -S -c 'import json; print(json.dumps({"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential",
  "status": {"clientCertificateData": open("$K/client.crt").read(), "clientKeyData": open("$K/client.key").read()}}))'
EOF
chmod +x "$K/issue"
plugin() { # COMMAND ARGUMENTS
  echo "exec: {apiVersion: client.authentication.k8s.io/v1, interactiveMode: IfAvailable, command: $1, args: [$2]}"
}
kubeconfig() { # USER_FIELDS [CLUSTER_FIELDS]
  cat >"$K/case" <<EOF
apiVersion: v1
kind: Config
clusters: [{name: bed, cluster: {server: "https://127.0.0.1:$((PORT_BASE + 30))", ${2:-certificate-authority: certs/apiserver.crt}}}]
users: [{name: user, user: {$1}}]
contexts: [{name: bed, context: {cluster: bed, user: user}}]
current-context: bed
EOF
}
failures=()
both() { # works|fails CASE [VARIABLE=VALUE…]
  local kubectl=works grid=works environment=(env "KUBECONFIG=$K/case" "${@:3}")
  "${environment[@]}" kubectl --context bed --cache-dir "$K/cache" get --raw /apis/apiextensions.k8s.io/v1/customresourcedefinitions \
    >"$OUT" 2>&1 </dev/null || kubectl=fails
  [ "$kubectl" = "$1" ] || fail "kubectl $kubectl with $2"
  "${environment[@]}" "$GRID" --mesh "$MESH" signals render --context bed >"$OUT" 2>&1 </dev/null || grid=fails
  [ "$grid" = "$1" ] || failures+=("grid $grid with $2")
  ! grep -qF -- "$token" "$OUT" || failures+=("grid prints the token with $2")
}
status_has() { daemon_is_ready && cp "$B/state/status.json" "$OUT" && grep -qF -- "$1" "$OUT"; }
site() { # NAME EXTRA
  kube create --validate=false -f - >/dev/null <<<"{\"apiVersion\": \"grid.praxis-proxy.io/v1alpha1\", \"kind\": \"GridSite\",
    \"metadata\": {\"name\": \"$1\"}, \"spec\": {\"gridNetworkRef\": \"bed\", \"extra\": $2}}"
}

kubeconfigs() {
  token=$(cut -d, -f1 "$K/tokens.csv")
  printf '%s\r\n' "$token" >"$K/token-file"
  printf 'current-context: ""\nkind: ""\n' >"$K/empty"
  kubeconfig "token: \"$token\""
  both works "a missing file" "KUBECONFIG=$K/missing:$K/case::$K/missing/too"
  both works "a file of empty fields" "KUBECONFIG=$K/empty:$K/case"
  both fails "only a missing file" "KUBECONFIG=$K/missing"
  both works "a proxy variable and a loopback server" NO_PROXY= no_proxy= "HTTPS_PROXY=http://127.0.0.1:$((PORT_BASE + 38))"
  both works "an empty entry in NO_PROXY" "NO_PROXY=127.0.0.1," "HTTPS_PROXY=http://127.0.0.1:$((PORT_BASE + 38))"
  both works "an invalid entry in NO_PROXY" "NO_PROXY=a b,<local>" "HTTPS_PROXY=http://127.0.0.1:$((PORT_BASE + 38))"
  kubeconfig "token: \"$token\"" "certificate-authority: ca/crt"
  both fails "another CA"
  kubeconfig "token: \"$token\"" "insecure-skip-tls-verify: true"
  both works "no verification"
  kubeconfig "token: \"$token\"" "certificate-authority: certs/apiserver.crt, tls-server-name: other.example.net"
  both fails "another server name"
  kubeconfig "tokenFile: token-file"
  both works "a token file that ends in a newline"
  kubeconfig "token: outdated, tokenFile: token-file"
  both works "a token and a token file"
  kubeconfig "token: \"$token\", tokenFile: missing"
  both works "a token and a missing token file"
  kubeconfig "token: '', tokenFile: token-file, username: '', password: '', client-key: '', client-certificate-data: '', as: ''" \
    "certificate-authority: certs/apiserver.crt, certificate-authority-data: '', tls-server-name: ''"
  both works "empty strings"
  kubeconfig "token: \"$token\"" "certificate-authority-data: \"$(base64 "$K/certs/apiserver.crt" | sed 's/$/\\n/' | tr -d '\n')\""
  both works "base64 in several lines"
  kubeconfig "$(plugin ./issue "'600'")"
  both works "a plugin at a relative path"
  kubeconfig "client-certificate: client.crt, client-key: client.key, $(plugin /bin/false '')"
  both works "a certificate and an unused plugin"
  kubeconfig "$(plugin sh "-c, 'echo $token; exit 1'")"
  both fails "a plugin that fails"
  kubeconfig "$(plugin sh "-c, 'echo Notice; echo {\"token\": \"$token\"}'")"
  both fails "a plugin that prints a notice"
  [ "${#failures[@]}" = 0 ] || fail "$(printf '%s; ' "${failures[@]}")"
  seen "grid and kubectl accept the same kubeconfigs, and no plugin output is printed"
}

expiry() {
  kubeconfig "$(plugin ./issue "'8'")"
  DAEMON_KUBECONFIG=$K/case daemon_start
  status_has '"peers":1'
  cp "$K/client.crt" "$K/first.crt"
  has_expired() { ! openssl x509 -checkend 0 -in "$K/first.crt" >/dev/null; }
  within 30 has_expired
  sleep 1
  # The daemon must stay with its cluster.
  sed -i 's/^current-context: bed/current-context: other/' "$K/case"
  kube delete gridsite borealis >/dev/null
  within 60 status_has '"peers":0'
  daemon_stop
  kube_apply
  seen "a site that is deleted after the plugin's certificate expired is removed"
}

nesting() {
  site deep "$(python3 -S -c 'print("{\"a\":" * 130 + "1" + "}" * 130)')"
  daemon_start
  within 30 status_has 'GridSite deep is invalid: a value is nested too deeply'
  says '"peers":1'
  # Without a resync, only a working watch reports this.
  sleep 2
  kube delete gridsite borealis >/dev/null
  within 30 status_has '"peers":0'
  daemon_stop
  kube_apply
  seen "a site nested 130 levels deep is skipped and named, and the others are still watched"
}

serve() { # RESOURCE VERSION…
  kube get crd "$1.grid.praxis-proxy.io" -o json | python3 -S -c 'import json, sys
definition = json.load(sys.stdin)
old = definition["spec"]["versions"][0]
definition["spec"]["versions"] = [
    dict(old, name=name, served=name in sys.argv, storage=name == sys.argv[1]) for name in ["v1alpha1", "v1beta1"]]
json.dump(definition, sys.stdout)' "${@:2}" | kube replace -f - >/dev/null
}
renders() { rendered render --context bed --site atlas 2>&1 | grep -B1 -x "kind: $1" | grep "/$2$" >/dev/null; }
overlay_has() { cp "$B/state/routing-overlay.json" "$OUT" && grep -qF -- "$1" "$OUT"; }

mixed_versions() {
  serve gridnetworks v1alpha1 v1beta1
  serve gridsites v1alpha1 v1beta1
  within 30 renders GridSite v1beta1
  renders InferenceProvider v1alpha1 || fail "the provider is not rendered in its own version"
  rm -rf "$K/cache"
  kube_apply
  RESYNC=1 daemon_start
  within 30 overlay_has '"name":"chat"'
  serve inferenceproviders v1beta1
  within 30 renders InferenceProvider v1beta1
  kube create --cache-dir "$K/mixed-cache" -f - >/dev/null <<<'{"apiVersion": "grid.praxis-proxy.io/v1beta1",
    "kind": "InferenceProvider", "metadata": {"name": "later"}, "spec": {"gridNetworkRef": "bed", "endpoint": "http://127.0.0.1"}}'
  within 60 overlay_has '"name":"later"'
  daemon_stop
  for kind in inferenceproviders gridsites gridnetworks; do serve "$kind" v1alpha1; done
  within 30 renders GridNetwork v1alpha1
  seen "each kind is rendered and read in a version that serves it, also after one kind moves"
}

versions() {
  local kind
  RESYNC=1 daemon_start
  for kind in inferenceproviders gridsites gridnetworks; do serve "$kind" v1beta1; done
  has_followed() { daemon_is_ready && grep -q 'grid.praxis-proxy.io/v1beta1' "$B/daemon.log"; }
  within 60 has_followed
  kube delete gridsites.v1beta1.grid.praxis-proxy.io borealis --cache-dir "$K/new-cache" >/dev/null
  within 60 status_has '"peers":0'
  daemon_stop
  seen "the daemon follows the definitions to a new API version"
}

kube_mesh gossip pin "[services.chat]
node = \"atlas\"
metrics = \"http://127.0.0.1:$METRICS_PORT/metrics\""
kube_start --client-ca-file="$K/ca/crt"
kube_install
kube_apply
for part in ${BED_VARIANT:-kubeconfigs expiry nesting mixed-versions versions}; do
  case $part in
    kubeconfigs) kubeconfigs ;;
    expiry) expiry ;;
    nesting) nesting ;;
    mixed-versions) mixed_versions ;;
    versions) versions ;;
    *) fail "unknown variant $part" ;;
  esac
done
