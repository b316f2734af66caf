# shellcheck shell=sh disable=SC2015,SC2154
# Fails, with the remedy, if the tunnel would cut the machine off from its peers. Changes nothing.

# The two directions of a pair switch at different times, and strict filtering would drop packets in between.
refuse_strict_filter() {
	read -r general </proc/sys/net/ipv4/conf/all/rp_filter
	for file in /proc/sys/net/ipv4/conf/*/rp_filter; do
		name=${file%/*} && name=${name##*/}
		case $name in all | lo) continue ;; default | "${uplink:-$name}") ;; *) continue ;; esac
		case $general$(cat "$file") in
		01 | 10 | 11) fail "rp_filter is strict for $name: set \`net.ipv4.conf.all.rp_filter = 2\` in /etc/sysctl.d, and run \`sysctl --system\`" ;;
		esac
	done
}
# sudo removes SSH_CONNECTION, so it is read from the ancestors.
session_port() {
	process=$$
	while [ "${process:-0}" -gt 1 ]; do
		tr '\0' '\n' <"/proc/$process/environ" | sed -n 's/^SSH_CONNECTION=.* //p' | grep . && return
		process=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$process/status")
	done 2>/dev/null
}
refuse_undeclared_ssh_port() {
	[ "$uses_ssh" ] || return 0
	found=$(session_port)
	case $found in
	"" | 22 | "$ssh_port") ;;
	*) fail "SSH on port $found would depend on the tunnel: set \`port = $found\` for this machine" ;;
	esac
}
refuse_other_meshes() {
	for other in "$states"/*; do
		[ "$other" != "$state" ] && [ -f "$other/end" ] || continue
		shared=$({ cat "$other/peers" && echo "$peers"; } | cut -d' ' -f2 | sort | uniq -d | head -n 1)
		[ -z "$shared" ] ||
			fail "the mesh ${other##*/} already encrypts the traffic to $shared, also for this mesh: set \`encrypt\` in only one of them"
		[ "$(cut -d' ' -f2 "$other/end")" != "$port" ] || refuse_port "the mesh ${other##*/}"
	done
}
refuse_port() { fail "$1 uses UDP port $port: choose another with \`encrypt = { port = NUMBER }\`"; }
refuse_replacement() {
	old_port=""
	if [ -f "$state/end" ]; then
		read -r old_address old_port old_key old_root <"$state/end"
		[ "$old_root" = "$root" ] || [ "$old_key" = "$public_key" ] ||
			fail "another mesh named $mesh has a tunnel on this machine: set \`encrypt\` in only one of them"
		# An interface has one key, so the connections of the old address would break.
		if [ "$old_address" != "$address" ] && owns "$old_address" && grep -q '^route ' "$state/peers"; then
			fail "the machine's tunnel is in use at $old_address: push the new address with \`encrypt = false\`, and then switch it on again"
		fi
	fi
	[ "$old_port" = "$port" ] || ! grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$port") " /proc/net/udp /proc/net/udp6 ||
		refuse_port "another program"
}

preflight() {
	require_root "set up the tunnel of \`encrypt\`"
	[ -d /run/systemd/system ] || fail "\`encrypt\` needs systemd to restore its tunnel after a reboot"
	owns "$address" ||
		fail "$address is not an address of the machine itself, and \`encrypt\` does not cross NAT: set \`address\` to one that \`ip -4 address\` shows there"
	refuse_other_meshes
	# The rest must not block the repair of a tunnel.
	! has_text "$state/end" "$end" || return 0
	uplink=$(uplink_of "$address" 2>/dev/null)
	refuse_replacement
	refuse_strict_filter
	refuse_undeclared_ssh_port
}
report_obstacle() {
	obstacle=$(preflight 2>&1) || echo "refused $(echo "$obstacle" | tail -n 1)"
	echo end
}
