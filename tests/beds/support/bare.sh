# shellcheck shell=bash
# Machines that have only a minimal Debian, systemd and sshd (bare-machines.sh). Source it after bed.sh.
#
#   machines NAME…      boots them; `address NAME` prints one's address. The first is $BM_NET.11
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
machines() {
  local name
  [ ${#MACHINES[@]} != 0 ] || install -m 600 "$BM_DIR/key" "$HOME/.ssh/id_ed25519"
  for name; do
    MACHINES+=("$name")
    bare up "$name" >"$B/$name.address"
    # Each system has its own key.
    cmp -s "$BM_DIR/key" "$HOME/.ssh/id_ed25519" ||
      ssh-keygen -yf "$HOME/.ssh/id_ed25519" | at "$name" tee /root/.ssh/authorized_keys >/dev/null
    echo "$(address "$name") $(at "$name" cut -d' ' -f1,2 /etc/ssh/ssh_host_ed25519_key.pub)" >>"$HOME/.ssh/known_hosts"
  done
}
bare_close() {
  local name
  for name in "${MACHINES[@]}"; do bare down "$name"; done
}
