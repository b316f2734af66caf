# shellcheck shell=sh disable=SC2154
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
