# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154
# Replaces the functions of haproxy.sh that differ for the balancer of `web` (compose/web/balancer.sh).
# The installed script may be that of an earlier release, so only its released actions are used.
#
# The action `reach` has two more arguments: the port of the new version, and "true" if its health check is unchanged.
tool=/var/lib/grid-balancer/balancer run=/run/grid-balancer all_marks=/var/lib/grid-balancer/drained
holding=$run/holding.$declared baseline=$run/reached.$declared.$node new_port=${7-} has_same_check=${8-}
late_cuts=$run/cut.$declared.$node expired_hold=$run/expired-hold.$declared.$node
# The client timeout in compose/web/configuration.sh allows for both.
download_seconds=30 restart_seconds=50

# The action `hold` is a `disable` for the pause of a move, after which the server may have outdated data.
is_pause=""
[ "$action" != hold ] || action=disable is_pause=1

# New requests wait during the drain of the last server, so its default is short.
last_drain_seconds() (
	# shellcheck disable=SC1090
	. "/var/lib/grid-balancer/routes/$declared/route"
	echo "${drain_seconds:-10}"
)
read_config() {
	socket=$run/admin.sock state_file=managed
	case $action in
	health | list) return ;;
	disable | withdraw | enable)
		exec 9>$run.lock && flock -w 25 9 || fail "timed out waiting for another change of the balancer"
		;;
	esac
	# A balancer that does not serve the route must not block the send that repairs it.
	has_line "$(ask "show backend")" "$declared" || exit 0
	case $action in
	disable) record_baseline ;;
	wait) [ ! -f "$holding" ] || set_limit "$(last_drain_seconds)" ;;
	reach) compare_with_baseline; exit ;;
	esac
}
find_backends() { backends=$declared; }
correct_ports() { :; }
# The site daemon's agent sends only weights, so a drain can leave it on.
has_agent() { [ $((srv_agent & 4)) != 0 ] && ! grep -qs agent-send "${tool%/*}/routes/$declared/servers"; }
has_old_workers() {
	for server in $own; do
		case $(sh $tool requests "$backend" "$server") in "" | 0) ;; *) return 0 ;; esac
	done
	return 1
}
end_streams() {
	is_held=""
	[ ! -f "$holding" ] || is_held=1
	for server in $own; do end_expired_drain note "$backend" "$server" $is_held; done
	[ -z "$is_held" ] || cut_downloads_later
}
# The process may wait for its downloads, so the hold grows by their time.
cut_downloads_later() {
	IFS=" " read -r token _ <"$holding" || return 0
	sed -i "s/ .*/ $((limit + download_seconds + restart_seconds))/" "$holding"
	printf '%s\n' "$streams_source" \
		"for _ in \$(seq $download_seconds); do sleep 1 && grep -qsw ^$token $holding || exit 0; done" \
		"close_responses $backend $node finite >$late_cuts" >"$late_cuts.sh" &&
		systemd-run --quiet --collect sh "$late_cuts.sh" || :
}
report_late_cuts() {
	[ -f "$late_cuts.sh" ] || return 0
	! count=$(grep -svx 0 "$late_cuts") ||
		print_drain_note "note warning(route): cut the remaining downloads ($count), because visitors were waiting"
	rm -f "$late_cuts" "$late_cuts.sh"
}
report_expired_hold() {
	[ -f "$expired_hold" ] || return 0
	printf '%s;\t%s\n' "note warning(route): the hold of requests expired during the restart, so some may have failed" \
		'`web.overlap` keeps the old version serving'
	rm -f "$expired_hold"
}
report_drain() {
	report_late_cuts
	report_cut_responses note "$declared" "$node"
	report_expired_hold
}
# When the balancer fails open, a server that is down takes requests too.
takes_requests() {
	! select_servers is_active || return 0
	[ "$action" = disable ] && select_servers is_unforced && [ "$selected" = "$own" ]
}
hold_requests() {
	[ "$action" = disable ] && mkdir -p "$marks" || return 1
	[ ! -f "$expired_hold" ] || rm -f "$expired_hold"
	(umask 022 && echo "$$ $(($(last_drain_seconds) + restart_seconds))" >"$holding") || return
	[ -z "$is_pause" ] || { watch_pause; return; }
	for server in $own; do
		write_mark "$server" "$(cat "$marks/$server" 2>/dev/null; echo last)$nl" || { rm -f "$holding" && return 1; }
	done
	systemd-run --quiet --collect sh $tool watch "$backend"
}
# Ends the hold once the server has left the route, or after a day. The server stays drained.
watch_pause() {
	is_current="grep -qsw ^$$ $holding"
	is_listed="grep -qs '^$node ' /var/lib/grid-balancer/routes/$declared/resolved"
	systemd-run --quiet --collect sh -c \
		"seq 86400 | while read -r _ && $is_current && $is_listed; do sleep 1; done; ! $is_current || rm $holding"
}
save_state() {
	[ "$action" != enable ] || [ ! -f "$holding" ] || rm -f "$holding"
	sh $tool save
	exec 9>&-
}
# The server may stay down until the route has its new port or check, and the balancer holds requests by itself.
await_return() { :; }
report_fallback() {
	! select_servers is_active && grep -q txn.fallback /var/lib/grid-balancer/haproxy.cfg || return 0
	select_servers is_unforced || return 0
	cause="fails its health check"
	! select_servers is_healthy || cause="is down or has the weight 0"
	echo "warning every server $cause, so the balancer fails open to those that accept connections"
}

# --- whether the balancer reaches a new version as well as the previous one

# Connects to the server that was found last.
accepts_connections() { # PORT
	host=$srv_address
	case $host in *:*) host="[$host]" ;; esac
	refusal=$(socat -u /dev/null "TCP:$host:$1,connect-timeout=3" 2>&1)
}
record_baseline() {
	select_backend "$declared"
	rm -f "$baseline"
	find_server "$node" && accepts_connections "$srv_port" || return 0
	if is_healthy; then echo healthy; else echo connected; fi >"$baseline"
}
await_connection() {
	set_limit 5
	until accepts_connections "$new_port"; do
		pause && continue
		echo "unreached $host:$new_port: ${refusal##*: }"
		return 1
	done
}
await_health() {
	# The last result may be from the previous version.
	query "set server $backend/$node health down"
	set_limit 15
	until read_servers && server_is "$node" is_healthy; do
		pause && continue
		read_statistics && find_row "$node"
		echo "unreached $host:$new_port: its health check fails ($row_check${row_code:+ $row_code})"
		return
	done
}
compare_with_baseline() {
	select_backend "$declared"
	[ -f "$baseline" ] && find_server "$node" && await_connection || return 0
	# On the balancer's own machine, the service's check has sent the same request from the same address.
	[ "$has_same_check" = true ] && [ "$host" != 127.0.0.1 ] && grep -qx healthy "$baseline" || return 0
	await_health
}
