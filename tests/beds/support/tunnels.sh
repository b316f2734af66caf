# shellcheck shell=bash
# Bare machines that can run wireguard-go. Source it after bare.sh.
#
#   tunnel_machines NAME…    like `machines`
#   inside NAME CMD…         runs a program of this host in the machine's network
#   start_capture            appends the packets between machines to $B/capture
#   cold_reboot NAME         a reboot that also loses the routes and the nftables tables

tunnel_machines() {
  local name
  machines "$@"
  for name; do
    at "$name" sh -c 'printf "d /dev/net 0755\nc /dev/net/tun 0600 - - - 10:200\n" >/etc/tmpfiles.d/tun.conf
      systemd-tmpfiles --create tun.conf'
    set_rp_filter "$name" 2
  done
}
inside() { ip netns exec "$BM_PREFIX-$1" "${@:2}"; }
set_rp_filter() { inside "$1" sh -c "echo $2 | tee /proc/sys/net/ipv4/conf/*/rp_filter >/dev/null"; }
start_capture() {
  ip link set "${BM_PREFIX}0" promisc on
  python3 "$BEDS/support/capture.py" "${BM_PREFIX}0" "$BM_NET.1" >>"$B/capture" &
}
cold_reboot() {
  bare snapshot "$1" "$B/snapshot"
  bare revert "$1" "$B/snapshot"
  rm -rf "$B/snapshot"
}
