# shellcheck shell=bash
# A real Kubernetes API server, with an etcd of its own, for the beds. Source it after bed.sh.
#
#   kube_start [FLAGS…]   starts both, waits until it is ready, and has `kube` talk to it; bed_close ends them
#   kube ARGS…        kubectl against it, as an administrator
#   kube_mesh MODE TRUST [TOML]   declares and pushes the sites atlas (127.0.0.2) and borealis (127.0.0.3)
#   kube_install      installs the definitions and the chart, and writes a kubeconfig for the chart's service account
#   kube_apply        applies the resources and Secrets of atlas
#   daemon_start      runs atlas with the chart's arguments, configuration and account, and waits until it is ready
#   daemon_stop / daemon_exits CODE
#   site_curl SITE PATH [ARGS…]   a request to atlas with the identity of SITE

PATH=$TOOLS/kubernetes/bin:$TOOLS/helm/bin:$PATH
SIGNALS_PORT=$((PORT_BASE + 33))
METRICS_PORT=$((PORT_BASE + 34))
SWIM_PORT=$((PORT_BASE + 35))

# shellcheck disable=SC2120 # the flags are optional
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
    --disable-admission-plugins=ServiceAccount --endpoint-reconciler-type=none "$@" >"$B/kube/apiserver.log" 2>&1 &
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

site_settings() {
  printf '%s\n' 'special_addresses = true' 'reread_ms = 100' 'scrape_interval_ms = 500' 'scrape_timeout_ms = 400' \
    'poll_interval_ms = 500'
}
kube_mesh() {
  [ -e "$B/fresh" ] || grid 0 init "$B/fresh"
  cat >"$MESH/mesh.toml" <<EOF
[mesh]
name = "bed"
[signals]
mode = "$1"
trust = "$2"
check = ["true"]
port = $SIGNALS_PORT
metrics_port = $((PORT_BASE + 36))
state = "$B/peer-state"
swim = { port = $SWIM_PORT, probe_interval_ms = 500 }
[signals.settings]
listen = "127.0.0.3" # Only borealis runs from the pushed files.
$(site_settings)
[defaults]
courier = "local"
[nodes.atlas]
address = "127.0.0.2"
root = "$B/machines/atlas"
[nodes.borealis]
address = "127.0.0.3"
root = "$B/machines/borealis"
${3:-}
EOF
  grid 0 push --all
}
rendered() { KUBECONFIG=$B/kube/config "$GRID" --mesh "$MESH" signals "$@" </dev/null; }
kube_install() {
  rendered crd | kube apply -f - >"$OUT" 2>&1 || fail "the definitions were rejected"
  kube create namespace grid-system >/dev/null
  kube label namespace grid-system pod-security.kubernetes.io/warn=restricted >/dev/null
  printf 'state = "%s"\n[settings]\nlisten = "127.0.0.2"\n%s\n' "$B/state" "$(site_settings)" >"$B/kube/extra.toml"
  helm install grid-site "$REPOSITORY/packaging/helm/grid-site" --kubeconfig "$B/kube/config" --namespace grid-system \
    --set network=bed,site=atlas,image.repository=grid,advertise=127.0.0.2,swim.probe_interval_ms=500 \
    --set "ports.signals=$SIGNALS_PORT,ports.swim=$SWIM_PORT,ports.metrics=$METRICS_PORT" \
    --set-file "config=$B/kube/extra.toml" >"$OUT" 2>&1 || fail "the chart was rejected"
  silent PodSecurity
  kube -n grid-system get configmap grid-site -o 'jsonpath={.data.daemon\.toml}' >"$B/daemon.toml"
  read -ra DAEMON_ARGUMENTS <<<"$(kube -n grid-system get statefulset grid-site -o 'jsonpath={..containers[0].args[*]}')"
  (umask 077 && kube -n grid-system create token grid-site >"$B/kube/token")
  sed "s|token: \"[^\"]*\"|tokenFile: \"$B/kube/token\"|" "$B/kube/config" >"$B/kube/site.config"
  kube wait --for condition=established --timeout 30s crd --all >"$OUT" 2>&1 || fail "the definitions are not established"
}
kube_apply() {
  rendered render --context bed --site atlas --secrets | kube apply -f - >"$OUT" 2>&1 || fail "the resources were rejected"
}

# A command that runs the daemon, such as one that imitates a pod.
DAEMON_WRAPPER=()
daemon_spawn() {
  rm -f "$B"/state/{status,overlay}.json
  KUBECONFIG=${DAEMON_KUBECONFIG:-$B/kube/site.config} "${DAEMON_WRAPPER[@]}" \
    "$GRID" "${DAEMON_ARGUMENTS[@]/\/etc\/grid/$B}" --resync "${RESYNC:-3600}" >"$B/daemon.log" 2>&1 &
  echo $! >"$B/daemon.pid"
}
daemon_is_gone() { ! kill -0 "$(cat "$B/daemon.pid")" 2>/dev/null; }
daemon_is_ready() {
  ! daemon_is_gone || fail "the daemon exited: $(cat "$B/daemon.log")"
  [ -e "$B/state/status.json" ]
}
daemon_start() {
  daemon_spawn
  within 60 daemon_is_ready
}
daemon_exits() { # CODE; the log is in $OUT afterwards
  local code=0
  within 60 daemon_is_gone
  wait "$(cat "$B/daemon.pid")" || code=$?
  rm "$B/daemon.pid"
  cp "$B/daemon.log" "$OUT"
  [ "$code" = "$1" ] || fail "the daemon exited with $code, not $1"
}
daemon_stop() {
  kill "$(cat "$B/daemon.pid")"
  daemon_exits 0
}
site_curl() {
  local files=$B/machines/$1/current/services/site
  curl -sS --max-time 15 --cacert "$files/authorities.pem" --cert "$files/identity.pem" --key "$files/identity.key" \
    --resolve "atlas.grid.internal:$SIGNALS_PORT:127.0.0.2" "https://atlas.grid.internal:$SIGNALS_PORT$2" "${@:3}"
}
