# shellcheck shell=bash
# Container engines on bare machines, and images without a registry. Source it after bare.sh.
#
#   allow_containers MACHINE   before an engine is installed. Resource limits are not enforced
#   program_layer DIR FILE…    copies programs and their libraries into DIR
#   oci_layout OUT CONFIG DIR… writes an OCI directory with one layer for each DIR; CONFIG is JSON

allow_containers() {
  at "$1" bash -e <<'END'
mkdir -p /etc/containers/containers.conf.d /etc/docker
# crun insists on cgroup controllers and on raising limits.
apt-get -qq update
DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends runc >/dev/null 2>&1
printf '[containers]\npids_limit = 0\ndefault_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
[engine]\nruntime = "runc"\n' >/etc/containers/containers.conf.d/bare.conf
# overlayfs cannot write to the machine's own overlayfs.
printf '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\ngraphroot = "/var/lib/containers/storage"\n' \
  >/etc/containers/storage.conf
echo '{"storage-driver": "vfs"}' >/etc/docker/daemon.json
printf '%s\n' '[Unit]' DefaultDependencies=no Before=sysinit.target '[Service]' Type=oneshot RemainAfterExit=yes \
  'ExecStart=mount --bind /proc/sys/net /proc/sys/net' 'ExecStart=mount -o remount,bind,rw /proc/sys/net' \
  '[Install]' WantedBy=sysinit.target >/etc/systemd/system/writable-net.service
systemctl enable --quiet --now writable-net
END
}
program_layer() {
  local file
  for file in "${@:2}" $(ldd "${@:2}" | grep -o '/[^ :]* (' | tr -d ' ('); do install -D "$file" "$1$file"; done
}
oci_layout() {
  local out=$1 directory layers="" ids="" descriptor digest
  store_blob() { # MEDIA_TYPE
    cat >"$out/blob"
    digest=$(sha256sum <"$out/blob" | cut -c-64)
    descriptor="{\"mediaType\":\"application/vnd.oci.image.$1\",\"digest\":\"sha256:$digest\",
      \"size\":$(stat -c %s "$out/blob")}"
    mv "$out/blob" "$out/blobs/sha256/$digest"
  }
  rm -rf "$out" && mkdir -p "$out/blobs/sha256"
  for directory in "${@:3}"; do
    store_blob layer.v1.tar < <(tar -C "$directory" --sort=name --mtime=@0 --numeric-owner -c .)
    layers+=",$descriptor" ids+=",\"sha256:$digest\""
  done
  store_blob config.v1+json <<<"{\"os\":\"linux\",\"architecture\":\"${ARCHITECTURE:-$(dpkg --print-architecture)}\",
    \"config\":$2,\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[${ids#,}]}}"
  store_blob manifest.v1+json <<<"{\"schemaVersion\":2,\"mediaType\":\"application/vnd.oci.image.manifest.v1+json\",
    \"config\":$descriptor,\"layers\":[${layers#,}]}"
  echo "{\"schemaVersion\":2,\"manifests\":[$descriptor]}" >"$out/index.json"
  echo '{"imageLayoutVersion":"1.0.0"}' >"$out/oci-layout"
}
