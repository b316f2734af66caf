# shellcheck shell=bash
# Machines that have only a minimal Debian, systemd and sshd (bare-machines.sh). Source it after bed.sh.
#
#   machines NAME…      boots them; `address NAME` prints one's address. The first is $BM_NET.11
#   preinstall PACKAGES NAME…   call it before `machines`. Those machines boot with PACKAGES and their dependencies,
#                       but without PostgreSQL, MariaDB and podman. Do not use it to test a first installation
#   at NAME CMD…        runs CMD on the machine, as root
#   get NAME PATH…      the body of an HTTP response; PATH may start with a port
#   bare VERB ARG…      see bare-machines.sh
#
# They are Debian 13, or Debian 12 in the variant debian-12. `BM_DIR=$TOOLS/bare-debian-12 machines NAME` selects it for one.

export BM_DIR=$TOOLS/bare BM_DISKS=$B/disks BM_PREFIX=bm$((PORT_BASE / 40))x
export BM_NET=10.$((160 + PORT_BASE / 40 / 250)).$((PORT_BASE / 40 % 250))
if [ "${BED_VARIANT-}" = debian-12 ]; then BM_DIR=$TOOLS/bare-debian-12 BED_VARIANT=; fi

bare() { "$BEDS/support/bare-machines.sh" "$@"; }
at() { bare at "$@"; }
address() { cat "$B/$1.address"; }
get() { curl --noproxy '*' -fsS --max-time 30 "${@:3}" "http://$(address "$1")${2:-/}"; }
logins() { at "$1" journalctl --unit ssh --grep 'Accepted publickey' --quiet | wc -l; }
declare -gA MACHINE_LAYERS=()
machines() {
  local name
  [ ${#MACHINES[@]} != 0 ] || install -m 600 "$BM_DIR/key" "$HOME/.ssh/id_ed25519"
  for name; do
    MACHINES+=("$name")
    BM_LAYER=${MACHINE_LAYERS[$name]-${BM_LAYER-}} bare up "$name" >"$B/$name.address"
    # Each system has its own key.
    cmp -s "$BM_DIR/key" "$HOME/.ssh/id_ed25519" ||
      ssh-keygen -yf "$HOME/.ssh/id_ed25519" | at "$name" tee /root/.ssh/authorized_keys >/dev/null
    echo "$(address "$name") $(at "$name" cut -d' ' -f1,2 /etc/ssh/ssh_host_ed25519_key.pub)" >>"$HOME/.ssh/known_hosts"
  done
}
# Sets $LAYER to a disk that COMMAND has prepared on the machine `template`. Beds and runs share it, until the command,
# INPUTS or the offered packages change.
cache_layer() { # INPUTS COMMAND...
  local digest
  digest=$({ echo "$* ${BM_LAYER-}" && declare -f "$2" && cat "$BM_DIR/repo/debs/Packages"; } | sha256sum)
  LAYER=$BM_DIR/layer-${digest:0:12}
  {
    flock --timeout 1200 9
    [ -d "$LAYER" ] || save_layer "${@:2}" 9>&-
  } 9>"$LAYER.lock"
}
save_layer() { # COMMAND...
  MACHINES+=(template)
  bare up template >/dev/null
  "$@"
  bare save template "$LAYER"
  bare down template
  unset 'MACHINES[-1]'
}
# ssl-cert is left out too, since every machine would get the template's key and host name from it.
install_dependencies() { # PACKAGE...
  at template sh -es "$@" >"$OUT" 2>&1 <<'END' || fail "failed to install the dependencies of $*"
apt-get -qq update
plan=$(apt-get --simulate install "$@")
echo "$plan" | awk '/^Inst/ && $2 !~ /^(postgresql|mariadb|podman|ssl-cert)/ { print $2 }' |
  DEBIAN_FRONTEND=noninteractive xargs apt-get -qq install --no-install-recommends
rm -f /var/lib/apt/lists/*_*
END
}
preinstall() {
  local name requested
  read -ra requested <<<"$1"
  cache_layer "" install_dependencies "${requested[@]}"
  for name in "${@:2}"; do MACHINE_LAYERS[$name]=$LAYER; done
}
bare_close() {
  local name
  for name in "${MACHINES[@]}"; do bare down "$name"; done
}
