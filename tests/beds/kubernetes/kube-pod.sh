#!/usr/bin/env bash
# bed: podman builds the image, and the chart's pod reports its readiness and exchanges load with a machine in both modes
# needs: root cgroup2 bare-servers conda:kubernetes conda:helm git python3 openssl
# tier: all
# slow
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/kube.sh
. "$BEDS/support/kube.sh"
# shellcheck source=tests/beds/support/kube-node.sh
. "$BEDS/support/kube-node.sh"

host=$BM_NET.1 exporter_port=$((PORT_BASE + 37))
image=localhost/grid:$("$GRID" --version | cut -d' ' -f2)
podman() { at node timeout 900 podman "$@"; }

# No registry is reachable, so the machines' Debian stands in for both base images. Its `cargo` delivers $GRID.
build_image() {
  local base
  mkdir -p "$B"/{checkout/{.grid,examples/try/.grid},toolchain/usr/bin}
  git -C "$REPOSITORY" -c 'safe.directory=*' ls-files -z | tar -C "$REPOSITORY" --null -T - -c | tar -C "$B/checkout" -x
  touch "$B"/checkout/{.grid/secret,examples/try/.grid/secret,secret}
  cp "$GRID" "$B/toolchain/built"
  install -m 755 /dev/stdin "$B/toolchain/usr/bin/cargo" <<'END'
#!/bin/sh -e
echo "$*" >/arguments
install -D /built target/dist/grid
END
  tar -C "$B" -c checkout | at node tar -C /root -x
  read -ra base <<<"$(sed -n 's/^ARG .*_IMAGE=//p' "$B/checkout/packaging/Containerfile" | xargs)"
  [[ ${base[0]} = *.*/* && ${base[1]} = *.*/* ]] || fail "a base image has a short name"
  tar -C "$BM_DIR/base" -c . -C "$B/toolchain" ./built ./usr/bin/cargo | podman import --quiet - "${base[0]}" >/dev/null
  tar -C "$BM_DIR/base" -c . | podman import --quiet - "${base[1]}" >/dev/null
  set -- build --network host --file /root/checkout/packaging/Containerfile
  podman "$@" --tag "$image" /root/checkout >"$OUT" 2>&1 || fail "the image was not built"
  podman "$@" --target build --tag localhost/sources /root/checkout >"$OUT" 2>&1 || fail "the first stage was not built"
}
# Every file that the program includes outside its unit tests.
included_files() {
  grep -rnoP --include '*.rs' --exclude tests.rs 'include_(str|bytes)!\(\s*"\K[^"]+' "$1/src" |
    while IFS=: read -r file _ path; do echo "${file%/*}/$path"; done
}

node_boot
build_image
mkdir "$B/stage"
podman run --rm --network none localhost/sources tar -c --exclude target -C / src arguments | tar -C "$B/stage" -x
expect '' find "$B/stage" -name secret
grep -qF "cargo $(cat "$B/stage/arguments")" "$REPOSITORY/packaging/build" || fail "the image and the packages differ in their profile"
included_files "$B/stage/src" | xargs ls >"$OUT" 2>&1 || fail "the build lacks an included file"
says mesh.toml
(cd "$REPOSITORY" && HOME=~root cargo metadata --offline --no-deps --format-version 1 --manifest-path "$B/stage/src/Cargo.toml") \
  >"$OUT" 2>&1 || fail "the build lacks a target of Cargo.toml"
node_import "$image"
seen "podman builds the image with the packages' profile, from the sources and no store"

mkdir "$B/exported"
python3 -m http.server "$exporter_port" --bind "$host" --directory "$B/exported" >/dev/null 2>&1 &
push_mesh() { # MODE
  cat >"$MESH/mesh.toml" <<EOF
[mesh]
name = "bed"
[signals]
mode = "$1"
check = ["true"]
port = $SIGNALS_PORT
metrics_port = $METRICS_PORT
state = "$B/peer-state"
swim = { port = $SWIM_PORT, probe_interval_ms = 500 }
[signals.settings]
listen = "$host"
$(site_settings)
[defaults]
courier = "local"
EOF
  for site in "atlas $(address node)" "borealis $host"; do
    printf '[nodes.%s]\naddress = "%s"\nroot = "%s"\n' "${site% *}" "${site#* }" "$B/machines/${site% *}"
    printf '[services.pool-%s]\nnode = "%s"\nmetrics = "%s"\n' "${site% *}" "${site% *}" "http://$host:$exporter_port/${site% *}"
  done >>"$MESH/mesh.toml"
  grid 0 push --all
  kube_apply
}
peer_start() {
  "$GRID" site run --config "$B/machines/borealis/current/services/site/site.toml" >"$B/peer.log" 2>&1 &
  peer=$!
}
chart() { # SITE TIMEOUT
  helm upgrade --install grid-site "$REPOSITORY/packaging/helm/grid-site" --kubeconfig "$B/kube/config" --namespace grid-system \
    --set "network=bed,site=$1,image.repository=localhost/grid,service.type=LoadBalancer,swim.probe_interval_ms=500" \
    --set "ports.signals=$SIGNALS_PORT,ports.swim=$SWIM_PORT" --set-file "config=$B/extra.toml" --wait --timeout "$2" >"$OUT" 2>&1
}
pod() { kube -n grid-system get pod grid-site-0 -o "jsonpath={$1}"; }
in_pod() { kube -n grid-system exec grid-site-0 -- "$@"; }
pod_logs() { kube -n grid-system logs grid-site-0 "${@:2}" >"$OUT" 2>&1 && grep -qF -- "$1" "$OUT"; }
has_services() { kube -n grid-system get service grid-site grid-site-swim >/dev/null 2>&1; }
has_depth() { # SITE DEPTH COMMAND…
  "${@:3}" 2>"$OUT" | python3 -S -c 'import json, sys
rows = json.load(sys.stdin)["rows"]
assert [row["signals"]["queue_depth"].get("value") for row in rows if row["site"] == sys.argv[1]] == [int(sys.argv[2])], rows
' "$1" "$2" 2>>"$OUT"
}
load_crosses() { # ATLAS BOREALIS
  echo "vllm:num_requests_waiting $1" >"$B/exported/atlas"
  echo "vllm:num_requests_waiting $2" >"$B/exported/borealis"
  within 180 has_depth atlas "$1" cat "$B/peer-state/overlay.json"
  within 180 has_depth borealis "$2" in_pod cat /var/lib/grid-site/overlay.json
}
survives_deletion() { # ATLAS BOREALIS
  local before
  before=$(pod .metadata.uid)
  kube -n grid-system delete pod grid-site-0 --timeout 60s >"$OUT" 2>&1 || fail "the pod did not stop"
  load_crosses "$@"
  [ "$(pod .metadata.uid)" != "$before" ] || fail "the pod was not replaced"
  within 60 is true pod '.status.containerStatuses[0].ready'
}

node_start
kube create namespace grid-system >/dev/null
kube label namespace grid-system pod-security.kubernetes.io/enforce=restricted >/dev/null
"$GRID" signals crd | kube apply -f - >/dev/null
kube wait --for condition=established --timeout 60s crd --all >/dev/null
grid 0 init "$B/fresh"
push_mesh gossip
printf '[settings]\n%s\n' "$(site_settings)" >"$B/extra.toml"

# Helm also waits for the load balancers.
{ within 60 has_services && node_balance grid-site grid-site-swim; } &
! chart atlsa 45s || fail "a site that does not exist was installed"
wait $!
within 120 pod_logs 'the site is not ready'
says 'GridNetwork bed has no GridSite atlsa'
within 60 is true pod '.status.containerStatuses[0].started'
expect false pod '.status.containerStatuses[0].ready'
expect true kube -n grid-system get endpointslices -l kubernetes.io/service-name=grid-site -o 'jsonpath={..conditions.ready}'
chart atlas 300s || fail "the corrected release did not become ready"
expect 'uid=65532 gid=65532 groups=65532' in_pod id
seen "a mistyped site fails helm --wait; the corrected one is ready before its peer runs, and is not in group 0"

proxied() { HTTPS_PROXY=http://127.0.0.1:$((PORT_BASE + 38)) NO_PROXY=$2 KUBECONFIG=$B/kube/config grid "$1" signals render --context bed; }
proxied 0 "$(address node),"
proxied 0 "a b,$BM_NET.0/24"
proxied 1 127.0.0.1,
says 'Connection refused'
seen "NO_PROXY decides whether the API server is reached through the proxy"

peer_start
load_crosses 2 3
survives_deletion 4 5
seen "gossip: load crosses both ways through the load balancer, also after the pod is deleted"

kill "$peer"
wait "$peer"
push_mesh poll
within 120 is 75 pod '.status.containerStatuses[0].lastState.terminated.exitCode'
within 120 pod_logs '"mode":"poll"'
within 120 is true pod '.status.containerStatuses[0].ready'
peer_start
load_crosses 6 7
survives_deletion 8 9
seen "poll: the kubelet restarts the daemon after exit 75, and load crosses both ways, also after the pod is deleted"
