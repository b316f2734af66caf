# shellcheck shell=sh disable=SC2154
# Keeps TCP to the routed peers off every other interface. Routing and nftables each do so alone, so either may be flushed.
# systemd-networkd deletes foreign rules and routes, unless they have `protocol kernel`.

# Prints "ADDRESS PORT" for each routed peer that has SSH on another port than 22.
unusual_ssh_ports() { echo "$peers" | awk '$1 == "route" && $4 != 22 { print $2, $4 }'; }

# The exceptions come first, so that SSH works after each line.
print_rules() {
	last=$((priority + 4))
	echo "priority $last nop"
	echo "priority $priority ipproto 6 sport 22 goto $last"
	echo "priority $priority ipproto 6 dport 22 goto $last"
	[ "$ssh_port" = 22 ] || echo "priority $priority ipproto 6 sport $ssh_port goto $last"
	unusual_ssh_ports | while read -r peer number; do echo "priority $priority to $peer ipproto 6 dport $number goto $last"; done
	# A peer would drop packets from the machine's other addresses.
	echo "priority $((priority + 2)) iif lo goto $last"
	for source in "$address" 0.0.0.0/32; do echo "priority $((priority + 1)) from $source ipproto 6 lookup $table"; done
	# Containers have private addresses. A machine that is its peers' gateway also forwards packets from public ones.
	for source in 10.0.0.0/8 100.64.0.0/10 172.16.0.0/12 192.168.0.0/16; do
		echo "priority $((priority + 3)) from $source ipproto 6 lookup $table"
	done
}
# Adds or deletes the rules of the input. Some may be in that state already.
change_rules() { sed "s/.*/rule $1 & protocol kernel/" | ip -4 -force -batch - 2>/dev/null; }
has_rules() {
	count=$(ip -4 -details rule show | awk -F: -v first="$priority" '$1 >= first && $1 <= first + 4 && /proto (kernel|2)/' | wc -l)
	[ "$count" -ge "$(print_rules | wc -l)" ]
}
load_rules() {
	[ ! -f "$state/rules" ] || grep -vxF "$(print_rules)" "$state/rules" | change_rules delete
	write_file "$state/rules" "$(print_rules)"
	print_rules | change_rules add
	has_rules || fail "failed to add the routing rules, which need Linux 4.17 and iproute2 4.17"
}

list_routes() { ip -4 route show table "$table" "$@" 2>/dev/null; }
add_routes() {
	{
		! is_up || routed_peers | sed "s/.*/& dev $interface/"
		routed_peers | sed 's/.*/unreachable & metric 1/'
	} | sed "s/.*/route replace & table $table protocol kernel/" | ip -4 -batch - || fail "failed to add the routes of table $table"
}
# The fallback goes first, or it would refuse connections for a moment.
delete_other_routes() {
	for type in unreachable unicast; do
		list_routes type $type | sed 's/^unreachable //; s/ .*//' | grep -vxF "$(routed_peers)" |
			sed "s/.*/route delete $type & table $table/"
	done | ip -4 -batch - || fail "failed to delete routes of table $table"
}

print_chain() {
	# After source NAT, the packets of containers have the machine's address.
	echo 'type filter hook postrouting priority 200; policy accept;'
	[ "$(routed_peers)" ] || return 0
	echo "oifname \"$interface\" accept"
	echo "ip saddr != $address accept"
	echo "ip daddr != { $(routed_peers | paste -sd, -) } accept"
	printf 'tcp %s accept\n' "dport 22" "sport 22" "sport $ssh_port"
	unusual_ssh_ports | awk '{ print "ip daddr", $1, "tcp dport", $2, "accept" }'
	echo 'meta l4proto 6 drop'
	# An ICMP error quotes its packet. A longer one than that for a SYN would reveal decrypted data.
	echo 'icmp type { destination-unreachable, redirect, time-exceeded } @th,136,8 6 ip length > 88 drop'
}
# The names of protocols would change with /etc/protocols, which a later package may bring.
list_filter() { nft --numeric list table ip "$interface"; }
load_filter() {
	nft -f - <<-END || fail "failed to load the nftables table ip $interface"
		table ip $interface
		delete table ip $interface
		table ip $interface {
			chain postrouting {
				$(print_chain)
			}
		}
	END
	list_filter >"$runtime/$interface"
}

# In this order, no packet of a pair that switches is dropped. A failure of routing must not skip the filter.
load_guard() {
	(add_routes && load_rules)
	routing_status=$?
	load_filter && delete_other_routes && return $routing_status
}
check_guard() {
	filter=$(list_filter 2>/dev/null) || fail "the nftables table ip $interface, which drops clear text, is missing"
	has_text "$runtime/$interface" "$filter" || fail "the nftables table ip $interface, which drops clear text, was changed"
	has_rules || fail "the routing rules of the tunnel are missing"
	[ "$(list_routes type unreachable | wc -l)" = "$(routed_peers | wc -l)" ] || fail "routes of table $table are missing"
}
# Asks the kernel, since another program's rule may come first.
check_routes() {
	found=$(routed_peers | sed "s/.*/route get & from $address ipproto 6 dport 1/" | ip -4 -force -batch - 2>/dev/null)
	missing=$(routed_peers | grep -vxF "$(echo "$found" | sed -n "s/ .* dev $interface .*//p")" | head -n 1)
	[ -z "$missing" ] || fail "TCP to $missing is not routed through $interface"
}
remove_guard() {
	! installed nft || nft "add table ip $interface; delete table ip $interface" || exit
	[ ! -f "$state/rules" ] || tac "$state/rules" | change_rules delete
	ip -4 route flush table "$table" 2>/dev/null
	rm -f "$runtime/$interface"
}
