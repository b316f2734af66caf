#!/usr/bin/env bash
# Bare Debian machines with their own systemd, sshd, address and disk, and no route out.
# Needs root, cgroup v2, overlayfs, debootstrap, dpkg-dev, iproute2, util-linux, ssh-keygen and pip.
#
#   BM_DIR=DIR [BM_DISKS=DIR] [BM_PREFIX=NAME] [BM_NET=A.B.C] [BM_SUITE=NAME] bare-machines.sh VERB
#
# BM_DIR holds the system and the packages, which beds share. The other variables keep parallel beds apart.
# A new system is Debian 13, unless BM_SUITE names another release, and keeps its release.
# BM_LAYER=DIR adds a saved disk to a new machine's system. BM_DISK_SIZE=SIZE makes a new disk an ext4 image in memory.
#
#   base [PACKAGE...]   install the system that all machines share; put PACKAGEs in the offline directory,
#                       with the packages that they recommend, which apt installs on a real server
#   upgrades OLD_DIR    put the system's own packages in repo/system, for the upgrade of a machine from OLD_DIR
#   wheels ARG...       put `pip download ARG...` there too; needs python3-venv among the PACKAGEs
#   up NAME [NUMBER]    start a machine and print its address, which ends in NUMBER; root accepts the key DIR/key
#   at NAME COMMAND...  run a command on it, without SSH
#   reboot NAME         shut it down and start it on the same disk
#   cut NAME            cut its power, which loses the writes that are not synced; needs BM_DISK_SIZE
#   boot NAME           start it after a cut
#   snapshot NAME DIR   copy its disk while it runs, with all writes
#   revert NAME DIR     kill it and start it on that snapshot, at the same address
#   clone NAME NEW [NUMBER]   start NEW on a snapshot of NAME, with the same host key, and print its address
#   save NAME DIR       stop it and copy its disk, without its identity, for BM_LAYER
#   down NAME           kill it and delete its disk; the last one removes the bridge
set -euo pipefail
dir=$(realpath -m "${BM_DIR:?name a directory for the machines}")
prefix=${BM_PREFIX:-bm} net=${BM_NET:-10.93.0}
verb=${1:-} name=${2:-}
disks=${BM_DISKS:-$dir/machines}
# A machine keeps the system that it was made from, so that one bed can have several.
[ ! -f "$disks/$name/system" ] || read -r dir <"$disks/$name/system"
base=$dir/base repo=$dir/repo disk=$disks/$name netns=$prefix-$name
files=$disk
[ ! -f "$disk/image" ] || files=$disk/ext4

fail() { echo "bare-machines: $*" >&2; exit 1; }
cgroup=$(findmnt -nf -t cgroup2 -o TARGET)/$prefix-$name || fail "cgroup v2 is not mounted"
within() { # SECONDS COMMAND...
  local end=$((SECONDS + $1))
  until "${@:2}" >/dev/null 2>&1; do [ "$SECONDS" -lt "$end" ] || return 1; sleep 0.1; done
}

# Decompressing is half the work of an installation, and most beds install the same packages.
offer_uncompressed() { # PACKAGE_FILE
  local offered=$repo/debs/${1##*/} parts
  [ ! -f "$offered" ] || return 0
  parts=$(mktemp -d -p "$dir")
  echo 2.0 >"$parts/debian-binary"
  dpkg-deb --ctrl-tarfile "$1" >"$parts/control.tar"
  dpkg-deb --fsys-tarfile "$1" >"$parts/data.tar"
  ar rcS "$parts/package" "$parts"/{debian-binary,control.tar,data.tar}
  mv "$parts/package" "$offered"
  rm -r "$parts"
}

# Resolves against a system's packages, with lists of our own.
apt_for() { # SYSTEM DOWNLOADS ARG...
  apt-get -qq -o "Dir::Etc::SourceList=$dir/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$dir/lists" \
    -o "Dir::State::Status=$1/var/lib/dpkg/status" -o "Dir::Cache=$dir/lists" -o "Dir::Cache::Archives=$2" "${@:3}"
}

base() {
  local suite mirror package
  suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
  # shellcheck disable=SC2016 # apt expands these
  mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' "Release: $suite" 'Component: main' | sed -n 1p)
  [ -n "$mirror" ] || fail "apt has no source for $suite"
  suite=${BM_SUITE:-trixie}
  [ ! -f "$dir/key" ] || read -r _ _ suite _ <"$dir/sources.list"
  mkdir -p "$repo"/{debs,wheels} "$dir"/{downloads,lists}/partial
  echo "deb $mirror $suite main" >"$dir/sources.list"
  if [ ! -f "$dir/key" ]; then # the key is made last, so it marks a finished base
    rm -rf "$base"
    # A mount namespace keeps debootstrap's mounts off the host.
    unshare -m debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,openssh-server,sudo,procps "$suite" "$base" "$mirror"
    rm -f "$base"/var/cache/apt/archives/*.deb "$base"/var/lib/apt/lists/*_* "$base"/etc/ssh/ssh_host_*
    : >"$base/etc/machine-id"
    : >"$base/etc/resolv.conf"
    # These units would change the host's kernel, or start work that nobody asked for.
    for unit in systemd-{sysctl,binfmt,modules-load,pstore,random-seed,remount-fs}.service systemd-journald-audit.socket \
      proc-sys-fs-binfmt_misc.automount sys-{kernel-{config,debug,tracing},fs-fuse-connections}.mount \
      systemd-{hibernate-clear,tpm2-setup,tpm2-setup-early}.service {apparmor,e2scrub_reap}.service \
      getty.target console-getty.service {apt-daily,apt-daily-upgrade,dpkg-db-backup,e2scrub_all,fstrim}.timer; do
      ln -sf /dev/null "$base/etc/systemd/system/$unit"
    done
    # This generator may offer SSH on a vsock, which no network namespace confines.
    mkdir -p "$base/etc/systemd/system-generators"
    ln -sf /dev/null "$base/etc/systemd/system-generators/systemd-ssh-generator"
    echo 'deb [trusted=yes] file:/repo/debs ./' >"$base/etc/apt/sources.list"
    printf '[global]\nno-index = true\nfind-links = /repo/wheels\n' >"$base/etc/pip.conf"
    echo force-unsafe-io >"$base/etc/dpkg/dpkg.cfg.d/unsafe-io"
    ssh-keygen -q -t ed25519 -N '' -f "$dir/key"
  fi
  apt_for "$base" "$dir/downloads" update
  apt_for "$base" "$dir/downloads" install --download-only --install-recommends "$@"
  shopt -s nullglob
  for package in "$dir"/downloads/*.deb; do offer_uncompressed "$package"; done
  (cd "$repo/debs" && dpkg-scanpackages --hash sha256 . >Packages.new && mv Packages.new Packages)
}

upgrades() { # OLD_DIR
  local packages
  mkdir -p "$repo/system/partial"
  mapfile -t packages < <(sed -n 's/^Package: //p' "$base/var/lib/dpkg/status")
  apt_for "$base" "$repo/system" install --download-only --reinstall "${packages[@]}"
  apt_for "$1/base" "$repo/system" dist-upgrade --download-only
  (cd "$repo/system" && dpkg-scanpackages --hash sha256 . >Packages.new && mv Packages.new Packages)
}

# Resolves for the machines' Python: even a newer patch release on the host picks wheels that they refuse.
wheels() {
  local version
  version=$(dpkg-deb --field "$repo"/debs/python3_*.deb Version)
  python3 -m pip download --quiet --only-binary :all: --python-version "${version%%-*}" --dest "$repo/wheels" "$@"
}

# Runs as process 1 of the new namespaces.
init() {
  local root=$disk/root device layer
  read -r layer <"$disk/layer"
  mount --make-rprivate /
  mount -t overlay overlay -o "lowerdir=${layer:+$layer:}$base,upperdir=$files/upper,workdir=$files/work" "$root"
  cd "$root"
  mkdir -p repo
  mount --bind -o ro "$repo" repo
  mount -t proc proc proc
  mount --bind -o ro proc/sys proc/sys
  cat proc/sys/kernel/random/uuid >"$disk/boot_id" # or every boot has the host's
  mount --bind -o ro "$disk/boot_id" proc/sys/kernel/random/boot_id
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup2 sys/fs/cgroup
  mount -t tmpfs -o mode=755 tmpfs dev
  for device in null zero full random urandom tty; do cp -a "/dev/$device" dev/; done
  mkdir dev/pts
  mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
  ln -s pts/ptmx dev/ptmx
  if [ ! -f root/.ssh/authorized_keys ]; then # first boot
    echo "$name" >etc/hostname
    printf '127.0.0.1 localhost %s\n' "$name" >etc/hosts
    install -D -m 600 "$dir/key.pub" root/.ssh/authorized_keys
    ssh-keygen -q -t ed25519 -N '' -f etc/ssh/ssh_host_ed25519_key
  fi
  pivot_root . mnt
  hash -r
  export PATH=/usr/sbin:/usr/bin
  umount -l /mnt
  mount --make-rshared / # as on a real machine, now that no mount of the host is left
  exec setpriv --bounding-set -sys_module,-sys_time,-sys_rawio,-sys_boot env -i container=bare /lib/systemd/systemd
}

pid() {
  local parent children
  read -r parent <"$disk/pid"
  children=$(<"/proc/$parent/task/$parent/children")
  echo "${children% }"
}
at() { nsenter -t "$(pid)" --all --root --wd env -i HOME=/root PATH=/usr/sbin:/usr/bin "$@"; }
booted() { [[ $(at systemctl is-system-running) =~ ^(running|degraded)$ ]]; }
settled() { booted || ! kill -0 "$1"; }
empty() { grep -q 'populated 0' "$cgroup/cgroup.events"; }
frozen() { grep -q 'frozen 1' "$cgroup/cgroup.events"; }

start() {
  mkdir "$cgroup"
  (
    echo "$BASHPID" >"$cgroup/cgroup.procs"
    echo "$BASHPID" >"$disk/pid"
    BM_DIR=$dir exec setsid nsenter "--net=/run/netns/$netns" unshare -pfmuiC --kill-child bash "$(realpath "$0")" init "$name"
  ) >"$disk/console" 2>&1 </dev/null &
  { within 90 settled $! && booted; } || fail "$name did not start: $(cat "$disk/console")"
}

stop() {
  [ -d "$cgroup" ] || return 0
  at systemctl poweroff 2>/dev/null || :
  within 30 empty || :
  kill_processes
}

kill_processes() {
  [ -d "$cgroup" ] || return 0
  echo 1 >"$cgroup/cgroup.kill"
  within 60 empty
  find "$cgroup" -depth -type d -delete
}

reboot() {
  stop
  start
}

up() { # [NUMBER [SNAPSHOT]]
  local number=${1:-11}
  [ -f "$dir/key" ] || fail "run base first"
  [ ! -d "$disk" ] || fail "$name exists"
  [ -z "${BM_DISK_SIZE:-}" ] || make_image
  mkdir -p "$files"/{upper,work} "$disk/root"
  echo "$dir" >"$disk/system"
  if [ "${2:-}" ]; then cp -a "$2/upper" "$files" && cp "$2/layer" "$disk"; else echo "${BM_LAYER:-}" >"$disk/layer"; fi
  # Fixed hardware addresses keep ARP caches right when machines come and go.
  if [ ! -d "/sys/class/net/${prefix}0" ]; then
    ip link add "${prefix}0" address 02:00:00:00:00:01 up type bridge
    ip address add "$net.1/24" dev "${prefix}0"
  fi
  while [ -d "/sys/class/net/$prefix$number" ]; do number=$((number + 1)); done
  echo "$prefix$number" >"$disk/cable"
  boot
  [ "$files" = "$disk" ] || sync -f "$files"
  echo "$net.$number"
}

make_image() {
  files=$disk/ext4
  mount --mkdir -t tmpfs -o mode=755 tmpfs "$disk"
  mkfs.ext4 -q -m 0 -E lazy_journal_init "$disk/image" "$BM_DISK_SIZE" >/dev/null
  mount_image
}
mount_image() { mount --mkdir -o loop,noinit_itable "$disk/image" "$files"; }

boot() {
  local number
  read -r number <"$disk/cable"
  number=${number#"$prefix"}
  ip netns add "$netns"
  ip link add "$prefix$number" master "${prefix}0" up type veth peer name eth0 address "02:00:00:00:00:$number" netns "$netns"
  printf '%s\n' 'link set lo up' 'link set eth0 up' "address add $net.$number/24 dev eth0" | ip -n "$netns" -batch -
  # systemd sets this itself where /proc/sys is writable. With the default of 10, a busy journal loses its messages.
  ip netns exec "$netns" sh -c 'echo 512 >/proc/sys/net/unix/max_dgram_qlen'
  start
}

disconnect() {
  ip link delete "$(cat "$disk/cable")" || :
  ip netns delete "$netns" || :
}

cut() {
  [ -f "$disk/image" ] || fail "$name was started without BM_DISK_SIZE"
  echo 1 >"$cgroup/cgroup.freeze"
  within 30 frozen
  python3 "$(dirname "$0")/cut_disk.py" "$files" "$disk/image"
  kill_processes
  disconnect
  umount -l "$files"
  # Another mount namespace may still have the stopped file system, which a mount of the same file would get too.
  cp --sparse=always "$disk/image" "$disk/image.new"
  mv "$disk/image.new" "$disk/image"
  mount_image
}

snapshot() { # DIR
  local code=0
  mkdir "$1"
  echo 1 >"$cgroup/cgroup.freeze"
  within 30 frozen && cp -a "$files/upper" "$disk/layer" "$1" || code=$?
  echo 0 >"$cgroup/cgroup.freeze"
  [ "$code" = 0 ] || fail "failed to take a snapshot of $name"
}

# The network namespace is replaced too, since it holds the firewall's rules.
revert() { # DIR
  local cable
  [ -d "$1/upper" ] || fail "$1 is not a snapshot"
  read -r cable <"$disk/cable"
  down
  up "${cable#"$prefix"}" "$1" >/dev/null
}

clone() { # NEW [NUMBER]
  local copy=$disks/$name.clone
  trap 'rm -rf "$disks/$name.clone"' EXIT
  snapshot "$copy"
  BM_DIR=$dir bash "$0" up "$1" "${2:-}" "$copy"
}

save() {
  stop
  rm -rf "$1.new" "$files"/upper/{etc/machine-id,etc/ssh/ssh_host_*,root/.ssh,var/lib/dbus,var/log/journal}
  cp -a "$files/upper" "$1.new"
  mv -T "$1.new" "$1"
}

down() {
  kill_processes
  disconnect
  ! mountpoint -q "$disk" || umount -l "$disk"
  rm -rf "$disk"
  if rmdir "$disks" 2>/dev/null; then ip link delete "${prefix}0"; fi
}

case $verb in
  up | at | init | reboot | cut | boot | snapshot | revert | clone | save | down)
    [[ $name =~ ^[a-z0-9-]+$ ]] || fail "$verb needs a name"
    [ "$verb" = up ] || [ -d "$disk" ] || fail "no machine $name"
    "$verb" "${@:3}"
    ;;
  base | upgrades | wheels) "$verb" "${@:2}" ;;
  *) fail "verbs: base, upgrades, wheels, up, at, reboot, cut, boot, snapshot, revert, clone, save, down" ;;
esac
