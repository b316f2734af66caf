#!/usr/bin/env bash
# Compares a mesh with and without `encrypt`: a connection between two bare machines, and commands on large meshes.
#
#   GRID=PROGRAM benches/encrypt.sh [MACHINES...]     by default 30 and 300
#
# Needs root and `tests/setup all`.
# shellcheck disable=SC2016 # Perl's variables
. "$(dirname "$0")/../tests/beds/support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/tunnels.sh
. "$BEDS/support/tunnels.sh"

declare_mesh() { # SETTING ADDRESS...
  local address
  echo "mesh = { name = 'bench', encrypt = $1 }"
  for address in "${@:2}"; do echo "nodes.m${address//./-} = { address = '$address', user = 'root' }"; done
} >"$MESH/mesh.toml"
median() { for _ in 1 2 3; do "$@"; done | sort -n | sed -n 2p; }
report() { # LABEL WITHOUT WITH
  awk -v label="$1" -v off="$2" -v on="$3" 'BEGIN { printf "%-28s without %7d   with %7d   ratio %.2f\n", label, off, on, on / off }'
}
client() { inside a perl -MIO::Socket::INET -MTime::HiRes=time -e "\$peer = IO::Socket::INET->new('$(address b):7000') or die; $1"; }
round_trip() {
  client 'for (1 .. 2000) { $start = time; syswrite $peer, "?"; sysread $peer, $answer, 1 or die; push @times, time - $start }
    printf "%d\n", 1e6 * (sort { $a <=> $b } @times)[1000]'
}
throughput() {
  client '($start, $block) = (time, "x" x 65536); $bytes += syswrite $peer, $block while time < $start + 2;
    syswrite $peer, "?"; sysread $peer, $answer, 1 or die; printf "%d\n", 8e-6 * $bytes / (time - $start)'
}
milliseconds() {
  local started=${EPOCHREALTIME/./}
  grid 0 "$@"
  echo $(((${EPOCHREALTIME/./} - started) / 1000))
}

grid 0 init "$B/fresh"
[ $# != 0 ] || set -- 30 300
for count; do
  addresses=() statuses=() plans=()
  for ((index = 0; index < count; index++)); do addresses+=("198.18.$((index / 250)).$((1 + index % 250))"); done
  for setting in false true; do
    declare_mesh $setting "${addresses[@]}"
    statuses+=("$(median milliseconds status)") plans+=("$(milliseconds plan)")
  done
  report "status, $count machines, ms" "${statuses[@]}"
  report "plan, $count machines, ms" "${plans[@]}"
done

tunnel_machines a b
at b systemd-run --quiet perl -MIO::Socket::INET -e 'my $server = IO::Socket::INET->new(LocalPort => 7000, Listen => 9);
  while ($peer = $server->accept) { while (sysread $peer, $data, 1 << 20) { syswrite $peer, "!" if substr($data, -1) eq "?" } }'
round_trips=() rates=()
for setting in false true; do
  declare_mesh $setting "$(address a)" "$(address b)"
  grid 0 push --all
  round_trips+=("$(median round_trip)") rates+=("$(median throughput)")
done
report "round trip, microseconds" "${round_trips[@]}"
report "throughput, Mbit/s" "${rates[@]}"
if [ -d /sys/module/wireguard ]; then echo "WireGuard: the kernel's"; else echo "WireGuard: wireguard-go"; fi
