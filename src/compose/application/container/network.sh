# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154
# The private network of the service $key. A *sandbox* is an idle container that holds a network namespace, which the
# service's containers join. So the namespace is filtered, and reaches its providers, before a program starts in it.
#
# The namespace accepts no connection from its bridge, and the engine publishes no port. Connections cross between the
# machine and the namespace only through TCP proxies.
network=grid.$key networks=/run/grid-networks/$key

# Selects the sandbox of container $1. The temporary instance of `overlap` has its own, since it uses the same ports.
select_sandbox() {
	case $1 in grid-overlap.*) sandbox=grid-network.$key.overlap ;; *) sandbox=grid-network.$key.main ;; esac
}
# Sets $sandbox_pid, $namespace and $sandbox_address.
is_sandbox_running() {
	{ read -r sandbox_pid namespace sandbox_address <"$networks/$sandbox"; } 2>/dev/null &&
		[ "$(readlink "/proc/$sandbox_pid/ns/net")" = "$namespace" ]
}
in_sandbox() { nsenter --target "$sandbox_pid" --net "$@"; }
remove_sandbox() {
	rm -f "$networks/$sandbox"
	systemctl stop "$sandbox.*"
	# podman keeps a sandbox that the leftover of a container still refers to.
	if is_podman; then $engine rm --force --ignore --depend --time 0 "$sandbox" && return; fi
	$engine rm --force "$sandbox"
} >/dev/null 2>&1
remove_network() {
	for instance in main overlap; do
		sandbox=grid-network.$key.$instance
		remove_sandbox
	done
	{ $engine network rm "$network"; $engine rmi "$repository:network"; } >/dev/null 2>&1
	rm -rf "$networks" "$records/.network"
}

create_bridge() {
	! $engine network inspect "$network" >/dev/null 2>&1 || return 0
	# podman's name server would listen on the machine, where a firewall may block it.
	if is_podman; then set -- --disable-dns; fi
	$engine network create "$@" "$network"
}
# The service's image need not have a program that waits, so the sandbox runs a copy of the machine's.
create_sandbox_image() {
	! $engine image inspect "$repository:network" >/dev/null 2>&1 || return 0
	layer=$networks/layer
	for file in /bin/sleep $(ldd /bin/sleep | grep -o '/[^ ]*'); do install -D "$file" "$layer$file" || return; done
	tar -cf - -C "$layer" . | $engine import - "$repository:network" && rm -r "$layer"
}
close_sandbox() {
	in_sandbox nft -f - <<-END
		table inet grid {
			chain input {
				type filter hook input priority 0; policy drop;
				iifname "lo" accept
				ct state established,related accept
				meta l4proto 58 accept
				meta l4proto 6 reject with tcp reset
			}
		}
	END
}
start_sandbox() {
	remove_sandbox
	true >"$records/.network" && create_bridge && create_sandbox_image || return
	# With INVOCATION_ID, podman would tie the sandbox to the calling unit.
	env -u INVOCATION_ID $engine run --detach --name "$sandbox" --pull never --log-driver none --init \
		--network "$network" --hostname "$(printf %.63s "$key" | tr . -)" \
		--sysctl net.ipv4.ip_unprivileged_port_start=0 --cap-drop all \
		"$repository:network" /bin/sleep 2147483647 || return
	format='{{.State.Pid}} {{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}'
	found=$($engine container inspect --format "$format" "$sandbox") || return
	sandbox_pid=${found% *} sandbox_address=${found#* }
	namespace=$(readlink "/proc/$sandbox_pid/ns/net") && [ "$sandbox_address" ] || fail "$sandbox is not running"
	close_sandbox && echo "$sandbox_pid $namespace $sandbox_address" >"$networks/$sandbox"
}

# Prints the configuration of a proxy to address $2, for the listeners $3... in the network namespace of process $1.
proxy_configuration() {
	cat <<-END
		global
		uid 65534
		gid 65534
		nbthread 1
		maxconn 8000
		no strict-limits
		noreuseport
		listen proxy
		option tcpka
		retries 0
		timeout connect 10s
		timeout client 24d
		timeout server 24d
		server target $2
	END
	# HAProxy takes the name of a namespace as a path below /run/netns.
	path=../../proc/$1/ns/net
	shift 2
	for listener; do echo "bind $listener namespace $path"; done
}

is_own_address() { grep -A1 -Fw -- "-- $1" /proc/net/fib_trie | grep -q '/32 host LOCAL'; }
# Prints the address of host $1, with a preference for IPv4.
resolve() {
	case $1 in
	*:*) echo "$1" ;;
	*) { getent ahostsv4 "$1" || getent ahosts "$1"; } | awk '{ print $1; exit }' ;;
	esac
}
# Docker does not pass the machine's /etc/hosts on.
share_host_name() {
	[ "$1" != "$2" ] && [ "$1" != localhost ] || return 0
	grep -qwF -- "$1" /etc/hosts || [ "$1" = "$(uname -n)" ] || return 0
	hosts=/proc/$sandbox_pid/root/etc/hosts
	others=$(awk -v name="$1" 'NF != 2 || $2 != name' "$hosts") && printf '%s\n' "$2 $1" "$others" >"$hosts"
}
# Prints the address at which the sandbox receives its connections to address $1 and port $2.
intercept() {
	case $1 in
	127.*) echo "$1" ;;
	*:*)
		in_sandbox sh -c 'echo 0 >/proc/sys/net/ipv6/conf/lo/disable_ipv6' &&
			in_sandbox ip address replace "$1/128" dev lo && echo "$1"
		;;
	*)
		chain="type nat hook output priority -100; ip daddr $1 tcp dport $2 dnat to 127.${1#*.};"
		in_sandbox nft "table ip grid { chain output { $chain }; }" && echo "127.${1#*.}"
		;;
	esac
}
# Lets the sandbox reach port $2 of host $1 as the machine does. Over the bridge, it would reach neither a loopback nor
# an IPv6 address, and a server on this machine would see an address that it does not admit.
connect_endpoint() {
	address=$(resolve "$1")
	[ "$address" ] || return 0
	share_host_name "$1" "$address" || return
	case $address in 127.* | *:*) ;; *) is_own_address "$address" || return 0 ;; esac
	proxy=$sandbox.$address-$2
	! systemctl is-active --quiet "$proxy.service" || return 0
	inner=$(intercept "$address" "$2") || return
	proxy_configuration "$sandbox_pid" "$address:$2" "$inner:$2" >"$networks/$proxy.cfg" || return
	systemctl stop "$proxy.service" 2>/dev/null
	# Without the default dependencies, the proxy outlasts the containers during a shutdown.
	systemd-run --quiet --collect --unit "$proxy.service" --property Type=forking --property Restart=always \
		--property RestartSec=1 --property DefaultDependencies=no haproxy -D -f "$networks/$proxy.cfg" ||
		fail "$(journalctl --quiet --output cat --lines 5 --unit "$proxy.service")" "failed to forward $1:$2"
}
# Stops the proxies of the endpoints that are no longer in $endpoints.
disconnect_others() {
	wanted=" "
	for endpoint in $endpoints; do wanted="$wanted$(resolve "${endpoint%:*}")-${endpoint##*:}.cfg "; done
	for file in "$networks"/*.cfg; do
		case $wanted in *" ${file#"$networks/grid-network.$key".*.} "*) continue ;; esac
		[ ! -f "$file" ] || { systemctl stop "$(basename "$file" .cfg).service" 2>/dev/null; rm -f "$file"; }
	done
}

connect_sandbox() {
	is_sandbox_running || output=$(start_sandbox 2>&1 >/dev/null) && is_sandbox_running ||
		fail "${output-}" "failed to create the network of $service"
	for endpoint in $endpoints; do connect_endpoint "${endpoint%:*}" "${endpoint##*:}" || exit; done
}
# Makes the sandbox of container $1 ready.
require_sandbox() {
	select_sandbox "$1"
	make_private_directory "${networks%/*}" && mkdir -p "$networks" /run/netns || exit
	(
		flock -w 120 8 || fail "another process holds $networks/lock"
		# The sandbox must not inherit the lock. Without `|| exit`, dash would close it in this very process.
		(exec 8>&- 9<&- && connect_sandbox) || exit
	) </dev/null 8>"$networks/lock" && is_sandbox_running || exit
}

# Prints "PORT SCOPE INODE" for each TCP listener in the network namespace of process $1.
list_listeners() {
	awk '$4 == "0A" { sub(":", " ", $2); print $2, $10 }' "/proc/$1/net/tcp"* | while read -r digits number inode; do
		case $digits in
		??????7F | 0000000000000000FFFF0000??????7F | 00000000000000000000000001000000) scope=loopback ;;
		*) scope=network ;;
		esac
		echo "$((0x$number)) $scope $inode"
	done
}
is_port_open() { list_listeners "$sandbox_pid" | grep -q "^$port network "; }
# Runs the proxy of container $1 while its configuration exists. It listens only once the application does, because a
# balancer holds a request only if its connection is refused.
supervise_proxy() {
	attempts=0
	while [ -f "$copies/$1.cfg" ]; do
		if is_port_open; then
			in_sandbox sh -c 'echo $$ >"$0.pid" && exec haproxy -db -q -f "$0.cfg"' "$copies/$1" && break
			attempts=100
		fi
		attempts=$((attempts + 1))
		if [ $attempts -lt 100 ]; then sleep 0.1; else sleep 1; fi
	done
	rm -f "$copies/$1.pid"
}
# Leads the machine's addresses $2 to $port of container $1.
publish_port() {
	# Servers such as PostgreSQL trust a client that comes from 127.0.0.1.
	proxy_configuration 1 "$sandbox_address:$port" $2 >"$copies/$1.cfg" || exit
	supervise_proxy "$1" &
	supervisor=$!
}
# The proxy gets 5 s to pass on the last responses.
withdraw_port() {
	rm -f "$copies/$1.cfg"
	read -r proxy_pid <"$copies/$1.pid" && kill -USR1 "$proxy_pid"
	for _ in $(seq 50); do kill -0 "$supervisor" && sleep 0.1 || break; done
} 2>/dev/null
