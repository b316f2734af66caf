# shellcheck shell=sh
# The table `inet grid` is always the union of the files $state/*.rules, one for each mesh. Their lines are:
#
#   close PORT           reject new connections to the port
#   admit PORT NETWORK   except from this network
#   hba PORT FILE        and from the networks that any mesh has put in this pg_hba.conf
#   uplink INTERFACE     not a container bridge, despite its name
#
# The files are in /etc and have no host names, because they are loaded before /var and the network.
PATH=$PATH:/usr/sbin:/sbin
export LC_ALL=C
state=/etc/grid-firewall runtime=/run/grid-firewall

lock() {
	(umask 077 && mkdir -p $runtime) && exec 9>$runtime/lock
	flock -w 30 9 || fail "another process holds $runtime/lock"
}
all_rules() { cat $state/*.rules 2>/dev/null; }
# Prints the lines of the input that start with the word $1, without it.
select_lines() { sed -n "s/^$1 //p" | sort -u; }
family() { case $1 in *:*) echo ip6 ;; *) echo ip ;; esac }

# Prints the networks in grid's blocks of the pg_hba.conf $1. A malformed one must not keep the table from loading.
hba_networks() {
	[ -f "$1" ] || return 0
	sed -n '/^# begin grid\./,/^# end grid\./s|^host[sl]* all all \([0-9a-f:.]*/[0-9]*\) .*|\1|p' "$1" | sort -u |
		while read -r network; do
			rule="table inet grid { chain test { $(family "$network") saddr $network; }; }"
			if nft --check "$rule" 2>/dev/null; then echo "$network"; fi
		done
}
# Prints "PORT NETWORK" for each admission of the rules $1.
admissions() {
	echo "$1" | select_lines admit
	echo "$1" | select_lines hba | while read -r port file; do hba_networks "$file" | sed "s/^/$port /"; done
}
print_chain() {
	echo 'type filter hook input priority -10; policy accept;'
	ports=$(echo "$1" | select_lines close | paste -sd, -)
	[ "$ports" ] || return 0
	echo 'meta l4proto != tcp accept'
	echo "tcp dport != { $ports } accept"
	# Connection tracking would take a connection that is older than the table for a new one.
	echo 'tcp flags & (syn | ack) != syn accept'
	for name in lo docker0 docker_gwbridge 'podman*' 'cni*' 'lxcbr*' 'lxdbr*' 'incusbr*'; do
		echo "iifname \"$name\" accept"
	done
	echo "iifname \"br-*\" $(echo "$1" | select_lines uplink | sed 's/.*/iifname != "&"/' | tr '\n' ' ') accept"
	admissions "$1" | sort -u | awk '{ print "tcp dport", $1, ($2 ~ /:/ ? "ip6" : "ip"), "saddr", $2, "accept" }'
	echo 'update @rejected4 { ip saddr . tcp dport }'
	echo 'update @rejected6 { ip6 saddr . tcp dport }'
	# Unlike a reset, this answer differs from that of a port without a listener.
	echo 'meta l4proto tcp reject with icmpx type admin-prohibited'
}
list_chain() { nft list chain inet grid input; }
# Replaces the table in one transaction.
load_table() {
	nft -f - <<-END || fail "failed to load the nftables table inet grid"
		table inet grid
		delete table inet grid
		table inet grid {
			set rejected4 { type ipv4_addr . inet_service; flags dynamic, timeout; timeout 5m; size 1024; }
			set rejected6 { type ipv6_addr . inet_service; flags dynamic, timeout; timeout 5m; size 1024; }
			chain input {
				$(print_chain "$(all_rules)")
			}
		}
	END
	list_chain >$runtime/loaded
}
