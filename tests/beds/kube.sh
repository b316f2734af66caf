# shellcheck shell=bash
# A real Kubernetes API server, with an etcd of its own, for the beds. Source it after bed.sh.
#
#   kube_start        starts both, waits until it is ready, and has `kube` talk to it; bed_close ends them
#   kube ARGS…        kubectl against it, as an administrator

PATH=$TOOLS/kubernetes/bin:$PATH

kube_start() {
  local token port=$((PORT_BASE + 30))
  mkdir -p "$B/kube"
  openssl genrsa -out "$B/kube/sa.key" 2048 2>/dev/null
  token=$(openssl rand -hex 16)
  (umask 077 && printf '%s,admin,admin,"system:masters"\n' "$token" >"$B/kube/tokens.csv")
  etcd --unsafe-no-fsync --data-dir "$B/kube/etcd" --listen-client-urls "http://127.0.0.1:$((port + 1))" \
    --advertise-client-urls "http://127.0.0.1:$((port + 1))" --listen-peer-urls "http://127.0.0.1:$((port + 2))" \
    >"$B/kube/etcd.log" 2>&1 &
  echo $! >"$B/kube-etcd.pid"
  kube-apiserver --etcd-servers="http://127.0.0.1:$((port + 1))" --etcd-prefix=/k --bind-address=127.0.0.1 \
    --advertise-address=127.0.0.1 --secure-port="$port" --cert-dir="$B/kube/certs" --token-auth-file="$B/kube/tokens.csv" \
    --authorization-mode=RBAC --service-cluster-ip-range=10.99.0.0/24 --service-account-issuer=https://127.0.0.1 \
    --service-account-key-file="$B/kube/sa.key" --service-account-signing-key-file="$B/kube/sa.key" \
    --disable-admission-plugins=ServiceAccount --endpoint-reconciler-type=none >"$B/kube/apiserver.log" 2>&1 &
  echo $! >"$B/kube-apiserver.pid"
  (umask 077 && cat >"$B/kube/config") <<EOF
apiVersion: v1
kind: Config
clusters: [{name: bed, cluster: {server: "https://127.0.0.1:$port", certificate-authority: "$B/kube/certs/apiserver.crt"}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: bed, context: {cluster: bed, user: admin}}]
current-context: bed
EOF
  within 120 kube_is_ready
}
kube() { kubectl --kubeconfig "$B/kube/config" --cache-dir "$B/kube/cache" --request-timeout 30s "$@"; }
kube_is_ready() { [ "$(kube get --raw /readyz 2>/dev/null)" = ok ]; }
