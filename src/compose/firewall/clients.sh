# shellcheck shell=sh disable=SC2154
# A port that has clients outside the declaration is not closed without the operator's decision.

is_docker_network() { echo "$1" | grep -Eqx 'br-[0-9a-f]{12}'; }
# Whether address $1 belongs to this machine or to one of its containers.
is_local() {
	device=$(ip route get "$1" 2>/dev/null | sed -n 's/.* dev \([^ ]*\).*/\1/p')
	case $device in
	lo | docker0 | docker_gwbridge | podman* | cni* | lxcbr* | lxdbr* | incusbr*) ;;
	*) is_docker_network "$device" ;;
	esac
}
# Prints the addresses that the rules $2 would keep from port $1, and that are connected or were a moment ago.
other_peers() {
	admitted=$(admissions "$2" | select_lines "$1" | sed '/:/s|.*|[&]|; s/^/and not dst /' | tr '\n' ' ')
	sockets=$(ss -Htn state connected "sport = :$1 $admitted") || fail "failed to list the connections to port $1"
	for peer in $(echo "$sockets" | awk '{ print $5 }' | sed 's/:[0-9]*$//; s/[][]//g; s/^::ffff://' | sort -u); do
		is_local "$peer" || echo "$peer"
	done
}
listens_to_network() { ss -Htln "sport = :$1 and not src 127.0.0.0/8 and not src [::1]" | grep -q .; }
# Fails if the rules $1 would first close a port that has other clients. Further arguments are PORT:ACCOUNT.
refuse_other_clients() {
	wanted=$1 has_others=""
	shift
	for number in $(echo "$wanted" | select_lines close); do
		if all_rules | grep -qx "close $number" || ! listens_to_network "$number"; then continue; fi
		peers=$(other_peers "$number" "$(all_rules; echo "$wanted")") || exit
		accounts=$(printf '%s\n' "$@" | sed -n "s/^$number://p" | paste -sd' ' -)
		if [ "$peers" ]; then
			echo "port $number has connections from $(echo "$peers" | paste -sd' ' -), now or in the last minute"
		fi
		[ -z "$accounts" ] || echo "port $number has manually issued accounts: $accounts"
		has_others=$has_others$peers$accounts
	done >&2
	[ -z "$has_others" ] || fail "no port was closed, because these clients would be shut out"
}
# Linux lists a closed connection for a minute. The retry of a refusal waits that long, or it would find the same traces
# of a client that has left, such as a balancer that the previous push removed.
test_clients() {
	refused_at=$(stat -c %Y "$runtime/refused" 2>/dev/null) || refused_at=0
	while is_recent "$refused_at" && ! (refuse_other_clients "$@") >/dev/null 2>&1; do
		flock -u 9 && sleep 5
		lock
	done
	(refuse_other_clients "$@") || { touch "$runtime/refused" && exit 1; }
}
is_recent() {
	age=$(($(date +%s) - $1))
	[ "$age" -ge 0 ] && [ "$age" -lt 65 ]
}
