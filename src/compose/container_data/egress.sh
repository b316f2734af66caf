# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154,SC3043
# The connections from a service's private network to other hosts. They need the engine's rule for NAT, which
# `nft flush ruleset` deletes, as every start of nftables.service does. network.sh describes the sandbox.

print_key() { sed -n "s/^key='\(.*\)'\$/\1/p" "$running/services/$service/.container" | head -n 1; }
# Sets $key to MESH.SERVICE, and $network to the engine's name for it. Fails without a private network.
select_network() {
	grep -qsx "is_private='1'" "$running/services/$service/.container" && read -r engine <"$root/engine" || return 1
	key=$(print_key)
	network=grid.$key
}
# Sets $sandbox, $sandbox_address and $subnet. Fails unless the main sandbox is running.
select_subnet() {
	local pid namespace
	sandbox=grid-network.$key.main
	{ read -r pid namespace sandbox_address <"/run/grid-networks/$key/$sandbox"; } 2>/dev/null &&
		[ "$(readlink "/proc/$pid/ns/net")" = "$namespace" ] || return 1
	subnet=$(awk '/link UNICAST/ { print leaf $1; exit } { leaf = $2 }' "/proc/$pid/net/fib_trie")
	[ "$subnet" ] || fail "$sandbox has no route"
}
# CNI has a rule for each address, and the other back ends one for the subnet.
has_nat_rule() {
	local rule="(saddr|-s) ($subnet|$sandbox_address(/32)?) .*(jump|goto|masquerade|-j (CNI|NETAVARK))"
	nft list ruleset 2>/dev/null | grep -Eiq "$rule" && return
	# Listing a legacy table would create it.
	grep -qsx nat /proc/net/ip_tables_names && iptables-legacy-save -t nat | grep -Eiq "$rule"
}
# Docker restores its rules only in a restart, which would stop every container.
add_nat_rule() {
	if is_podman; then
		$engine network reload "$sandbox"
	else
		nft "table ip grid-containers { chain postrouting {
			type nat hook postrouting priority 100; ip saddr $subnet ip daddr != $subnet masquerade; }; }"
	fi
}
# Ubuntu 22.04's podman writes a version that its CNI plugins reject.
create_cni_network() {
	case $($engine --version) in "podman version 3."*) ;; *) return 0 ;; esac
	$engine network inspect "$network" >/dev/null 2>&1 ||
		{ true >"$records/.network" && $engine network create --disable-dns "$network" >/dev/null; } || exit
	$engine network ls 2>&1 | grep -F "/$network.conflist" | grep -q 'does not support config version' || return 0
	sed -i 's/"cniVersion": *"1.0.0"/"cniVersion": "0.4.0"/' "/etc/cni/net.d/$network.conflist"
}

connect_network() {
	select_network || return 0
	select_subnet || { create_cni_network; return; }
	! has_nat_rule || return 0
	output=$(add_nat_rule 2>&1) && has_nat_rule ||
		{ say "grid-note: failed to restore the NAT rule for $subnet: ${output##*"$nl"}" && return; }
	say "grid-note: restored the NAT rule for $subnet, without which its containers reached no other host"
}
# netavark's own table cannot overrule a drop in that of ufw.
is_dropped_by_ufw() {
	local status
	installed ufw && nft list table inet netavark >/dev/null 2>&1 && status=$(LC_ALL=C ufw status verbose) || return 1
	say "$status" | grep -Eq '(deny|reject) \(routed\)' &&
		! say "$status" | grep -Eq "ALLOW FWD +(Anywhere|$subnet|10\.88\.0\.0/15|10\.89\.0\.0/16)"
}
check_network() {
	select_network && select_subnet || return 0
	! is_dropped_by_ufw ||
		say "grid-note: ufw keeps its containers from other hosts;${tab}run \`ufw route allow from $subnet\`"
	has_nat_rule || fail "its containers reach no other host, because the NAT rule for $subnet is missing"
}
