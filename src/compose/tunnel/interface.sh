# shellcheck shell=sh disable=SC2015,SC2154
# The WireGuard interface. It exists only while the machine owns $address, so a clone never uses the key.

# Leaves room for the headers of a cloud's own tunnels.
mtu=1280
# A session lasts 180 seconds, and the next keepalive then starts a handshake.
keepalive=25 max_handshake_age=240

is_up() { [ "$(ip -4 -o address show dev "$interface" up to "$address/32" 2>/dev/null)" ]; }
delete_interface() { ip link delete dev "$interface" 2>/dev/null || :; }

# Unlike `setconf`, this keeps the sessions of unchanged peers.
load_peers() {
	{
		printf '[Interface]\nListenPort = %s\nPrivateKey = ' "$port"
		cat "$state/key"
		while read -r _ peer key _; do
			printf '[Peer]\nPublicKey = %s\nEndpoint = %s\nAllowedIPs = %s\nPersistentKeepalive = %s\n' \
				"$key" "$peer:$port" "$peer/32" $keepalive
		done <"$state/peers"
	} | wg syncconf "$interface" /dev/stdin || fail "failed to configure $interface"
}
create_interface() {
	delete_interface
	ip link add dev "$interface" type wireguard 2>/dev/null || wireguard-go "$interface" 9>&- ||
		fail "failed to create $interface: the kernel has no WireGuard, and wireguard-go did not start"
	load_peers
	{ ip -4 address add "$address/32" dev "$interface" && ip link set dev "$interface" mtu $mtu up; } ||
		fail "failed to start $interface on UDP port $port"
}
# The main process of the unit, which systemd restarts. A push may replace the script meanwhile.
supervise() {
	until owns "$address"; do sleep 1; done
	sh "$state/tunnel" up || exit
	while owns "$address" && is_up; do sleep 5; done
}
# Repeats a command for about $1 seconds.
within() {
	deadline=$(($(date +%s) + $1))
	shift
	until "$@"; do
		[ "$(date +%s)" -le $deadline ] || return 1
		sleep 0.2
	done
}
check_interface() {
	owns "$address" || fail "the machine does not have the address $address, so its key is not loaded"
	is_up || fail "the tunnel is stopped: $interface is down"
	[ "$(wg show "$interface" public-key) $(wg show "$interface" listen-port)" = "$public_key $port" ] ||
		fail "$interface has another key or port"
	[ "$(wg show "$interface" allowed-ips | sort)" = "$(echo "$peers" | awk '{ print $3 "\t" $2 "/32" }' | sort)" ] ||
		fail "the peers of $interface were changed"
}

# Prints "ADDRESS RECEIVED_BYTES" for each peer that has had a recent handshake.
list_sessions() {
	wg show "$interface" dump |
		awk -v oldest=$(($(date +%s) - max_handshake_age)) 'NR > 1 && $5 >= oldest { sub("/32", "", $4); print $4, $6 }'
}
# Sets $silent to those of the given addresses that have no session, or whose line is still in $unanswered.
has_handshakes() {
	silent=$(printf '%s\n' "$@" | grep -vxF "$(list_sessions | grep -vxF "$unanswered" | cut -d' ' -f1)")
	[ -z "$silent" ]
}
# A session outlasts a closed UDP port by minutes, so routed peers must also answer a packet to the discard port.
# If their firewall drops it, WireGuard itself answers after 10 seconds.
provoke_answers() {
	routed=$(printf '%s\n' "$@" | grep -xF "$(routed_peers)") && installed bash || return 0
	unanswered=$(list_sessions | grep -wF "$routed")
	# shellcheck disable=SC2016,SC2086
	timeout 2 bash -c 'for peer; do : <>"/dev/tcp/$peer/9" & done; wait' grid $routed >/dev/null 2>&1
}
report_handshakes() {
	unanswered=""
	# WireGuard repeats a handshake every 5 seconds, but pauses after 90. Turning the keepalive on ends that pause.
	has_handshakes "$@" || echo "$peers" | grep -wF "$silent" | while read -r _ _ key _; do
		wg set "$interface" peer "$key" persistent-keepalive 0 peer "$key" persistent-keepalive $keepalive
	done
	provoke_answers "$@"
	# A session that the peer has lost is replaced after 15 seconds.
	within 17 has_handshakes "$@" || echo "$silent" | sed 's/^/silent /'
	echo end
}
