# shellcheck shell=sh disable=SC2034,SC2154
# $peers has a line for each peer: STAGE ADDRESS PUBLIC_KEY SSH_PORT. The directory $state is in /etc, because it is
# needed before /var and the network. It has:
#
#   tunnel, key   this script and the private key
#   end, peers    $end and $peers, which other meshes read
#   slot          a number that no other mesh has here. It selects the interface, the tables and the rules' priorities
#   rules         the routing rules that were added last
PATH=$PATH:/usr/sbin:/sbin
export LC_ALL=C
states=/etc/grid-tunnel runtime=/run/grid-tunnel
state=$states/$mesh end="$address $port $public_key $root"
