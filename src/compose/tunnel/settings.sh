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

has_text() { [ -f "$1" ] && [ "$(cat "$1")" = "$2" ]; }
write_file() {
	has_text "$1" "$2" && return
	{ mkdir -p "${1%/*}" && printf '%s\n' "$2" >"$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}"; } ||
		fail "failed to write $1"
}
routed_peers() { echo "$peers" | awk '$1 == "route" { print $2 }'; }
# Prints the interface that has the address $1, other than a tunnel.
uplink_of() { ip -4 -o address show to "$1/32" | awk '$2 !~ /^grid-wg/ { print $2; exit }'; }
owns() {
	if installed ip; then
		[ "$(uplink_of "$1")" ]
	else
		awk -v wanted="$1" '$1 == "|--" { last = $2 } /32 host LOCAL/ && last == wanted { found = 1 } END { exit !found }' /proc/net/fib_trie
	fi
}
