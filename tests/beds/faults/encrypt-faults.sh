#!/usr/bin/env bash
# bed: `encrypt` refuses unfit machines, fails closed, leaves SSH alone, and covers containers
# needs: root ip nsenter cgroup2 curl python3 bare
# tier: all
# slow
# all: debian-12
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/tunnels.sh
. "$BEDS/support/tunnels.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"

tunnel_machines a b
A=$(address a) B_ADDRESS=$(address b)
encrypt=true mesh=shop first=$A second="address = '$B_ADDRESS', port = 2222"
push() { # EXIT [ARGUMENT...]
  mkdir -p "$MESH"
  cat >"$MESH/mesh.toml" <<END
mesh = { name = "$mesh", encrypt = $encrypt }
defaults = { user = "root", firewall = false }
nodes = { a.address = "$first", b = { $second } }
END
  grid "$1" push "${2:---all}" "${@:3}"
}
refuses() {
  push 4
  says "$1"
  expect "" at a find /etc /var/lib -name 'grid*'
}
trust() { echo "$2 $(at "$1" cut -d' ' -f1,2 /etc/ssh/ssh_host_ed25519_key.pub)" >>"$HOME/.ssh/known_hosts"; }
# shellcheck disable=SC2016 # the inner shell expands them
EXCHANGE='exec 3<>"/dev/tcp/$0/$1" && echo "$2" >&3 && read -r line <&3 && echo "$line"'
echoes() { is marker inside "${1:-a}" timeout 3 bash -c "$EXCHANGE" "$B_ADDRESS" 7000 marker; }
has_ssh() { [[ $(inside "$1" timeout 10 bash -c "$EXCHANGE" "$2" "$3" SSH-2.0-bed) == SSH-* ]]; }
is_encrypted() { # WHEN [CLIENT]
  within 30 echoes "${2:-a}"
  test -s "$B/capture"
  ! grep -aq marker "$B/capture" || fail "clear text $1"
  seen "encrypted $1"
}

grid 0 init "$B/fresh"
at b sh -c 'printf "Port 22\nPort 2222\n" >/etc/ssh/sshd_config.d/ports.conf && systemctl restart ssh'
trust b "[$B_ADDRESS]:2222"
# shellcheck disable=SC2016 # Perl's variables
at b systemd-run --quiet perl -MIO::Socket::INET -e 'my $server = IO::Socket::INET->new(LocalPort => 7000, Listen => 9);
  while ($client = $server->accept) { next if fork; print $client scalar <$client>; exit }'
start_capture

set_rp_filter b 1
refuses "rp_filter is strict"
set_rp_filter b 2
printf 'Host %s\nHostName %s\n' "$BM_NET.77" "$B_ADDRESS" >"$HOME/.ssh/config"
second="address = '$BM_NET.77'" refuses "$BM_NET.77 is not an address of the machine itself"
printf 'Host %s\nPort 2222\n' "$B_ADDRESS" >"$HOME/.ssh/config"
second="address = '$B_ADDRESS'" refuses "port = 2222"
rm "$HOME/.ssh/config"
at b sh -c 'apt-get -qq update && apt-get -qq install nftables iproute2' >"$OUT" 2>&1
own_rule() { at b nft "table ip own; flush table ip own; table ip own { chain input { type filter hook input priority 0; $1; }; }"; }
seen "unfit machines are refused before anything changes"

own_rule 'udp dport 51820 drop'
push 4
says "no handshake with b on UDP port 51820"
echoes || fail "a closed UDP port has stopped the traffic"
within 5 grep -aq marker "$B/capture"
grid 6 status --probe --exit-code
says "still in clear: a <-> b"
says "no handshake"
own_rule 'iifname != { eth0, lo } drop'
push 4
says "but blocked in the tunnel"
echoes || fail "a rule for interfaces has stopped the traffic"
own_rule 'udp dport 51820 drop'
encrypt='{ port = 4500 }'
push 0 --behind
: >"$B/capture"
is_encrypted "on another port"
expect "" at a sh -c 'dpkg --get-selections | grep linux-image'
key=$(at a cat /etc/grid-tunnel/shop/key)
! at b grep -rqF -- "$key" /etc/grid-tunnel /var/lib/grid || fail "b has the key of a"
grid 0 compose a --out "$B/composed"
! grep -rqF -- "$key" "$B/composed" "$OUT" || fail "compose shows the key"
grid 2 rotate --secret grid-tunnel
says "encrypt = false"
MESH=$B/other mesh=other encrypt=true push 4
says "the mesh shop already encrypts"
encrypt=true push 4
says "in use on UDP port 4500"
silent "in clear"
own_rule 'udp dport 4500 drop'
push 4 b
says "no handshake with a on UDP port 4500"
own_rule 'tcp dport 9 drop'
push 0 a
own_rule accept
is_encrypted "across a UDP port that was closed while in use"

while IFS='|' read -r -u 3 fault message; do
  at a sh -c "$fault"
  ! echoes || [ "$fault" = "nft flush ruleset" ] || fail "a connection succeeded after $fault"
  { has_ssh a "$B_ADDRESS" 2222 && has_ssh b "$A" 22; } || fail "SSH depends on the tunnel"
  grid 6 status --probe --exit-code
  says "$message"
  push 0 a
  is_encrypted "across $fault"
done 3<<'END'
systemctl stop grid-tunnel@shop|the tunnel is stopped
nft flush ruleset|which drops clear text
ip route flush table 7470|routes of table 7470
ip rule delete priority 41; ip rule delete priority 41|routing rules
END
at a systemctl restart nftables
at a pkill --exact wireguard-go || at a ip link delete grid-wg0
is_encrypted "after a crash of the interface"
grid 0 status --probe --exit-code
at a systemctl disable --quiet grid-tunnel@shop
cold_reboot a
! echoes || fail "a connection succeeded before the tunnel had started"
push 0
cold_reboot a
is_encrypted "across reboots"

allow_containers a
program_layer "$B/shell" /usr/bin/bash
tar -cC "$B/shell" . | at a sh -ec 'apt-get install -qq --no-install-recommends podman netavark iptables </dev/null
  podman import - shell' >"$OUT" 2>&1 || fail "podman did not start"
is marker at a podman run --rm --timeout 20 shell /usr/bin/bash -c "$EXCHANGE" "$B_ADDRESS" 7000 marker || fail "a container is cut off"
is_encrypted "from a container"

rm -r "$MESH/.grid"
push 4 a --take-over --yes
says "take over all machines"
push 0 --all --take-over --yes
is_encrypted "after the loss of the store"

first=$BM_NET.78
inside a ip address add "$first/24" dev eth0
trust a "$first"
push 4
says "tunnel is in use at $A"
is_encrypted "after a second address was refused"
key=$(at b cat /etc/grid-tunnel/shop/key)
encrypt=false push 0
echoes || fail "the traffic has stopped without the setting"
expect "" at b sh -c 'find /etc -name "grid-tunnel*"; ip rule | grep "^4"; { ip link; nft list tables; } | grep grid-wg'
grid 0 rotate --secret grid-tunnel
push 0
! is "$key" at b cat /etc/grid-tunnel/shop/key || fail "the rotation has kept the key"
: >"$B/capture"
is_encrypted "with a new address and new keys"

MACHINES+=(clone)
bare clone a clone >"$B/clone.address"
expect "" at clone wg show interfaces
! echoes clone || fail "the clone reaches the peer"
is_encrypted "beside a clone"

first=$(address clone)
trust clone "$first"
own_rule 'udp dport 4500 drop'
push 4
! echoes clone || fail "a clone that replaces its original connects without a handshake"
at b nft delete table ip own
push 0
is_encrypted "from a clone that has replaced its original" clone

sed -i 's/, b = {.*} }$/ }/' "$MESH/mesh.toml"
grid 0 forget b --yes
says "sh /etc/grid-tunnel/shop/tunnel remove"
at b sh /etc/grid-tunnel/shop/tunnel remove
grid 0 push --all
echoes clone || fail "a retired machine stays cut off"
