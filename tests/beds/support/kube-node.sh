# shellcheck shell=bash
# A one-node cluster that runs real pods, on the bare machine `node`. Source it after bare.sh and kube.sh.
#
#   node_boot          boots the machine, with containerd and podman
#   node_import IMAGE  copies an image from podman to the cluster
#   node_start         starts the cluster, and has `kube` talk to it
#   node_balance SERVICE…   gives LoadBalancer Services the machine's address, as a cloud would
#
# The host's sysctls, firewall and cgroups stay unchanged, so resource limits are not enforced. There is no cluster DNS.

export BM_DIR=$TOOLS/bare-servers

node_boot() {
  machines node
  at node timeout 600 bash -es >"$OUT" 2>&1 <<'END' || fail "the machine could not be prepared"
mkdir -p /var/lib/{containerd,containers,kubelet} /etc/{containerd,containers,kube/cni}
# overlayfs cannot write to the machine's overlayfs.
for directory in containerd containers kubelet; do mount -t tmpfs tmpfs "/var/lib/$directory"; done
ln -s null /dev/kmsg
# Only net.*, which belongs to the machine's own namespace, becomes writable.
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,rw /proc/sys/net
# The kubelet insists on these global settings. It gets plain files instead.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done
cat >/etc/containerd/config.toml <<CONF
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_cgroup = true
disable_apparmor = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "/etc/kube/cni" }
CONF
cat >/etc/kube/cni/pods.conflist <<CONF
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isGateway": true, "ipMasq": true,
  "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
CONF
cat >/etc/kube/kubelet.yaml <<CONF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
address: 127.0.0.1
protectKernelDefaults: true
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
CONF
# Builds install packages from the machine's offline directory.
echo /repo/debs:/repo/debs >/etc/containers/mounts.conf
cat >/etc/containers/containers.conf <<CONF
[containers]
pids_limit = 0
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
[engine]
runtime = "runc"
CONF
apt-get -qq update
DEBIAN_FRONTEND=noninteractive apt-get -qq -o Dpkg::Options::=--force-confold install --no-install-recommends \
  busybox-static containerd containernetworking-plugins iproute2 iptables podman runc </dev/null >/dev/null
# For Services, as the machine has no default route.
ip route add 10.96.0.0/24 dev eth0
systemctl restart containerd
tar -C /bin -c --transform s/busybox/sleep/ busybox | podman import -c 'ENTRYPOINT ["/sleep", "inf"]' -c USER=65535 - localhost/pause:1
END
  node_import localhost/pause:1
}

node_import() {
  at node podman save --quiet "$1" | at node ctr -n k8s.io images import - >"$OUT" 2>&1 || fail "$1 was not imported"
}

node_unit() { at node systemd-run --quiet --unit "$1" -p Restart=always -p RestartSec=2 -p WorkingDirectory=/etc/kube "/usr/bin/$1" "${@:2}"; }
node_is_ready() { kube wait --for condition=Ready node/node --timeout 10s >"$OUT" 2>&1; }

node_start() {
  local ip token
  ip=$(address node) token=$(openssl rand -hex 16)
  mkdir -m 700 "$B/kube"
  openssl genrsa -out "$B/kube/accounts.key" 2048 2>/dev/null
  openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=kube -addext "subjectAltName=IP:$ip,IP:10.96.0.1" \
    -addext basicConstraints=critical,CA:FALSE -keyout "$B/kube/server.key" -out "$B/kube/server.pem" 2>/dev/null
  echo "$token,admin,admin,system:masters" >"$B/kube/tokens.csv"
  install -m 600 /dev/stdin "$B/kube/config" <<EOF
apiVersion: v1
kind: Config
clusters: [{name: bed, cluster: {server: "https://$ip:6443", certificate-authority: server.pem}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: bed, context: {cluster: bed, user: admin}}]
current-context: bed
EOF
  tar -C "$B/kube" -c . | at node tar -C /etc/kube -x
  tar -C "$TOOLS/kubernetes/bin" -ch etcd kube-{apiserver,controller-manager,scheduler,proxy} kubelet | at node tar -C /usr/bin -x

  node_unit etcd --data-dir /run/etcd --unsafe-no-fsync
  node_unit kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$ip" --service-cluster-ip-range 10.96.0.0/24 \
    --tls-cert-file server.pem --tls-private-key-file server.key --token-auth-file tokens.csv --authorization-mode RBAC \
    --service-account-issuer "https://$ip:6443" --service-account-key-file accounts.key \
    --service-account-signing-key-file accounts.key --kubelet-preferred-address-types Hostname
  within 300 kube_is_ready
  node_unit kube-controller-manager --kubeconfig config --leader-elect=false --secure-port 0 --root-ca-file server.pem \
    --service-account-private-key-file accounts.key
  node_unit kube-scheduler --kubeconfig config --leader-elect=false --secure-port 0
  node_unit kube-proxy --kubeconfig config --cluster-cidr 10.244.0.0/24 --conntrack-max-per-core 0
  node_unit kubelet --kubeconfig config --config kubelet.yaml --node-ip "$ip"
  within 300 node_is_ready
}

node_balance() {
  local service
  for service; do
    kube -n grid-system patch service "$service" --subresource status --type merge \
      -p "{\"status\": {\"loadBalancer\": {\"ingress\": [{\"ip\": \"$(address node)\"}]}}}" >/dev/null
  done
}
