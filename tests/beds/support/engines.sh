# shellcheck shell=bash
# The engine of an image bed, and small images to run on it. Source it after containers.sh.
# The variant is podman (the default) or docker from Debian, or from Debian testing: podman-testing, or containerd for
# Docker with the containerd image store.
#
#   install_engine MACHINE   installs $engine, whose images do not survive a reboot
#   build_on MACHINE         makes its engine the controller's
#   new_mesh NAME            writes $MESH for the machine box, with the input as its services and BusyBox in base/
#   inside SERVICE SCRIPT    the output of a script in a new container, on one line
#   scenarios FUNCTION…      runs them, or those in $SCENARIOS

engine=podman engine_packages="podman catatonit"
case ${BED_VARIANT-} in
docker*) engine=docker engine_packages=docker.io ;;
containerd) engine=docker engine_packages="docker.io docker-cli docker-buildx" ;;
# A RUN step needs nft, which this podman does not depend on.
podman-testing) engine_packages+=" nftables" ;;
esac
case ${BED_VARIANT-} in containerd | podman-testing) export BM_DIR=$TOOLS/bare-testing ;; esac

apt_install() { at "$1" sh -c "DEBIAN_FRONTEND=noninteractive apt-get -qq install ${*:2}" >/dev/null 2>&1; }
# overlayfs is much faster than vfs, but cannot write to the machine's own overlayfs.
store_images_in_memory() {
  local settings='{"storage-driver": "overlay2"}'
  [ "${BED_VARIANT-}" != containerd ] || settings='{"features": {"containerd-snapshotter": true}}'
  at "$1" sh -ec 'cat >/etc/docker/daemon.json; sed -i s/vfs/overlay/ /etc/containers/storage.conf; cd /var/lib
    echo containers containerd docker | xargs -n 1 mount --mkdir -t tmpfs tmpfs' <<<"$settings"
}
install_engine() {
  allow_containers "$1"
  store_images_in_memory "$1"
  apt_install "$1" "$engine_packages"
}
# The machine's /shared is the controller's temporary directory.
build_on() {
  at "$1" mkdir -p /shared
  export TMPDIR=$BM_DISKS/$1/upper/shared GRID_ENGINE=$B/engine
  install /dev/stdin "$GRID_ENGINE" <<END
#!/bin/bash
exec "$BEDS/support/bare-machines.sh" at $1 env \$(env | grep -E '^(BUILDAH_FORMAT|DOCKER_BUILDKIT)=') \\
  $engine "\${@/"$TMPDIR"//shared}"
END
}
busybox_layer() { # DIR
  local applet
  program_layer "$1" /bin/busybox
  for applet in $(busybox --list | grep -vx busybox); do ln -s busybox "$1/bin/$applet"; done
  mkdir -p "$1/etc"
  printf '%s\n' root:x:0:0::/:/bin/sh app:x:1000:1000::/:/bin/sh postgres:x:999:999::/:/bin/sh >"$1/etc/passwd"
  printf '%s\n' root:x:0: app:x:1000: postgres:x:999: >"$1/etc/group"
}
new_mesh() {
  [ -d "$B/fresh" ] || grid 0 init "$B/fresh"
  MESH=$B/meshes/$1
  busybox_layer "$MESH/base"
  printf '[mesh]\nname = "%s"\n[nodes]\nbox = { address = "%s", user = "root", firewall = false }\n' "$1" "$(address box)" |
    cat - /dev/fd/3 >"$MESH/mesh.toml"
} 3<&0
dockerfile() { printf '%s\n' 'FROM scratch AS base' 'COPY base /' 'ENV PATH=/bin:/usr/bin:/usr/sbin' "$@"; }
edit_mesh() { sed -i "$1" "$MESH/mesh.toml"; }
inside() { grid 0 exec --raw box --service "$1" -- sh -c "$2" && sed '/^note/d' "$OUT" | xargs; }
# The same in the running container of a unit, or of `docker run`.
in_container() { at box "$engine" exec "$1" sh -c "$2" | xargs; }
connects() { at "$1" timeout 10 bash -c "exec 3<>/dev/tcp/$2/$3" 2>/dev/null; } # MACHINE HOST PORT
remove_services() {
  local service
  for service; do grid 0 unassign "$service"; done
  grid 0 push --all
}
scenarios() {
  local scenario
  for scenario in ${SCENARIOS:-$*}; do "$scenario"; done
}
