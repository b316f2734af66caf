# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# The balancer of a machine, which all meshes share: ACTION [KEY [ARGUMENT]]
#
# KEY names a route and its backend. `test`, `add` and `check` read the route's files from the directory of this script.
set -u
umask 077
PATH=$PATH:/usr/sbin:/sbin
action=$1 name_of_route=${2-} source=${0%/*} base=/var/lib/grid-balancer run=/run/grid-balancer unit=grid-balancer
nl="
"

ask() { printf '%s\n' "$1" | socat -t 10 - "UNIX-CONNECT:$run/${2:-admin}.sock" 2>&1; }
order_server() {
	answer=$(ask "$1")
	case $answer in "" | "New server registered"* | *"changed from"* | "no need to change"* | "nothing changed"*) ;; *) fail "HAProxy rejected \`$1\`: $answer" ;; esac
}
lock() { exec 9>"$run.lock" && flock -w 40 9 || fail "timed out waiting for another change of the balancer"; }
select_route() { route=$base/routes/$name_of_route && [ -f "$route/route" ] && read_route "$route"; }
is_running() { systemctl is-active --quiet $unit; }
live_servers() { ask "show servers state $1" | awk 'NF > 17 && $1 != "#"'; }

# --- routes

resolve_servers() {
	while read -r name host port options; do
		ip=$({ getent ahostsv4 "$host" || getent ahosts "$host"; } | awk '{ print $1; exit }')
		case $host in *:*) ip=$host ;; esac
		[ "$ip" ] || fail "the balancer failed to resolve $host, the address of $name"
		echo "$name $ip $port $options"
	done <"$source/servers"
}
# Copies the route into the directory of routes $1. The file "route" comes last, and makes it count.
install_route() {
	route=$1/$name_of_route
	mkdir -p "$route" && resolved=$(resolve_servers) || exit
	printf '%s' "${resolved:+$resolved$nl}" >"$route/resolved.new" && mv "$route/resolved.new" "$route/resolved" || exit
	for file in servers backend account.pem declared.pem; do
		if [ -f "$source/$file" ]; then cp "$source/$file" "$route/new" && mv "$route/new" "$route/$file"; else rm -f "$route/$file"; fi || exit
	done
	read_route "$source"
	key=$name_of_route
	prepare_certificate
	cp "$source/route" "$route/new" && sync -f "$route/new" && mv "$route/new" "$route/route" || exit
}
refuse_shared_domain() {
	for domain in $domains; do
		case " $wanted " in *" $domain "*) [ "$key" = "$name_of_route" ] || fail "$domain belongs to the service ${key#*.} of the mesh ${key%%.*} on this machine" ;; esac
	done
}
validate() {
	candidate=$(mktemp -d "$run.XXXXXX") || exit
	trap 'rm -rf "$candidate"' EXIT
	[ ! -d "$base/routes" ] || cp -a "$base/routes" "$candidate/" || exit
	install_route "$candidate/routes"
	[ "$tls" != declared ] || require_valid_certificate
	wanted=$domains ports=${bind##*:}
	[ -z "$domains" ] || ports=80
	[ "$tls" = none ] || ports="80 443"
	for port in $ports; do require_port "$port" "/${unit}[.]service" ", and the balancer needs it"; done
	each_route "$candidate/routes" refuse_shared_domain
	write_configuration "$candidate/routes" "$candidate"
	output=$(haproxy -c -f "$candidate/haproxy.cfg" 2>&1) || fail "$(printf '%s\n' "$output" | grep ALERT)" "the balancer's configuration is invalid"
}

# --- the running process

write_unit() { # NAME LINE...
	file=/etc/systemd/system/$1
	shift
	[ "$(cat "$file" 2>/dev/null)" != "$(printf '%s\n' "$@")" ] || return 0
	(umask 022 && printf '%s\n' "$@" >"$file") || exit
	is_unit_changed=1
}
install_units() {
	is_unit_changed=""
	cmp -s "$0" "$base/balancer" || { cp "$0" "$base/balancer.new" && mv "$base/balancer.new" "$base/balancer"; } || exit
	write_unit $unit.service "[Unit]" "Description=The balancer of grid's web services" "After=network-online.target" StartLimitIntervalSec=0 \
		"[Service]" Type=notify RuntimeDirectory=$unit "ExecStartPre=/bin/sh $base/balancer start" \
		"ExecStart=$(command -v haproxy) -Ws -f $base/haproxy.cfg -S $run/master.sock,mode,600" "ExecReload=/bin/kill -USR2 \$MAINPID" \
		KillMode=mixed Restart=always SuccessExitStatus=143 "[Install]" WantedBy=multi-user.target
	write_unit $unit-renew.service "[Unit]" "Description=Renews the balancer's certificates" "[Service]" Type=oneshot "ExecStart=/bin/sh $base/balancer renew"
	write_unit $unit-renew.timer "[Timer]" OnBootSec=5min OnCalendar=hourly RandomizedDelaySec=15min "[Install]" WantedBy=timers.target
	are_units_ready && [ -z "$is_unit_changed" ] || { systemctl enable --quiet $unit.service $unit-renew.timer && systemctl start $unit-renew.timer; } || exit
}
are_units_ready() { systemctl is-enabled --quiet $unit.service && systemctl is-enabled --quiet $unit-renew.timer && systemctl is-active --quiet $unit-renew.timer; }
# Saves the states of all servers for the next process. Later fields would override its TLS and check settings.
save_states() {
	states=$(live_servers "" | cut -d' ' -f1-20)
	[ -z "$states" ] || { printf '1\n%s\n' "$states" >"$base/state.new" && mv "$base/state.new" "$base/state"; } || exit
}
# Makes the backend of the route match its servers. One that has left stays in maintenance until the next reload.
update_servers() {
	live=$(live_servers "$key")
	ask "show backend" | grep -qxF "$key" || return 0
	while read -r name ip port options; do
		case $(printf '%s\n' "$live" | awk -v name="$name" '$4 == name { print $5, $19 }') in
		"") order_server "add server $key/$name $ip:$port $options" && order_server "enable health $key/$name" && true >"$route/left.$name" ;;
		"$ip $port") ;;
		*) order_server "set server $key/$name addr $ip port $port" ;;
		esac
		[ ! -f "$route/left.$name" ] || { order_server "set server $key/$name state ready" && rm "$route/left.$name"; }
	done <"$route/resolved"
	for name in $(printf '%s\n' "$live" | cut -d' ' -f4); do
		grep -q "^$name " "$route/resolved" || { true >"$route/left.$name" && order_server "set server $key/$name state maint"; }
	done
}
has_identity() { ask "show info" | grep -qix "description: $identity"; }
load_configuration() {
	write_configuration "$base/routes" "$base"
	since=@$(date +%s) end=$(($(date +%s) + 15))
	if ! is_running; then
		systemctl restart $unit 2>/dev/null || end=0
	elif ! has_identity; then
		save_states
		systemctl reload $unit 2>/dev/null
	fi
	until has_identity; do
		[ "$(date +%s)" -lt $end ] || fail "$(journalctl --quiet --output cat --since "$since" --unit $unit | tail -n 8)" "HAProxy did not load its configuration"
		sleep 0.1
	done
}
# Prints the number of requests that server $1 of the route has, in all processes.
count_requests() {
	for worker in $(ask "show proc" master | awk '$2 == "worker" { print $1 }'); do ask "@!$worker show sess" master; done | grep -cF " be=$key srv=$1 "
}
await_idle() {
	end=$(($(date +%s) + 30))
	while [ "$(count_requests "$1")" != 0 ]; do
		[ "$(date +%s)" -lt $end ] || { echo "grid-note: requests were still open after 30 s" && break; }
		sleep 0.1
	done
}
uninstall() {
	systemctl disable --quiet --now $unit-renew.timer $unit.service
	rm -rf "$base" /etc/systemd/system/$unit.service /etc/systemd/system/$unit-renew.service /etc/systemd/system/$unit-renew.timer
	systemctl daemon-reload
}

case $action in
test) lock && validate ;;
add)
	lock && validate
	install_route "$base/routes"
	install_units
	! is_running || update_servers
	load_configuration
	select_route && load_certificate
	;;
check)
	is_running && are_units_ready || fail "$unit.service or its timer is stopped or disabled"
	for file in route servers backend; do cmp -s "$source/$file" "$base/routes/$name_of_route/$file" || fail "the balancer's route differs from the release"; done
	select_route
	live=$(live_servers "$key" | cut -d' ' -f4,5,19)
	while read -r name ip port _; do printf '%s\n' "$live" | grep -qxF "$name $ip $port" || fail "the balancer lacks the server $name"; done <"$route/resolved"
	;;
remove)
	lock
	select_route || exit 0
	rm "$route/route"
	if [ "$(find "$base/routes" -name route)" ]; then load_configuration; else uninstall; fi
	rm -rf "${base:?}/routes/$name_of_route" "${base:?}/drained/$name_of_route"
	;;
# After a restart, only the drains of machines that were not the last remain.
start)
	grep -rlx last "$base/drained" 2>/dev/null | xargs -r rm
	states=$(while read -r id backend number name rest; do
		[ ! -f "$base/drained/$backend/$name" ] || echo "$id $backend $number $name $rest"
	done <"$base/state") 2>/dev/null
	printf '1\n%s\n' "$states" >"$base/state"
	;;
# The caller has the lock.
save) save_states ;;
requests) select_route && count_requests "$3" ;;
# Ends the drain of the last server if no controller does, before the held requests time out.
watch)
	token=$(cat "$run/holding.$name_of_route")
	for _ in $(seq 55); do sleep 1 && [ "$(cat "$run/holding.$name_of_route" 2>/dev/null)" = "$token" ] || exit 0; done
	lock
	for mark in "$base/drained/$name_of_route"/*; do
		! grep -qsx last "$mark" || { order_server "set server $name_of_route/${mark##*/} state ready" && rm "$mark"; }
	done
	rm -f "$run/holding.$name_of_route"
	;;
# Sends the requests of a local hop to its server "main" or "next", and waits for those of the other.
switch)
	lock
	select_route && is_running || exit 0
	case $3 in main) state=ready other=next ;; *) state=drain other=main ;; esac
	order_server "set server $key/main state $state"
	exec 9>&-
	await_idle $other
	;;
certificate) select_route && report_certificate ;;
renew) failed=0 && each_route "$base/routes" renew && exit $failed ;;
esac
