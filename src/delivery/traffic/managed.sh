# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# Replaces the functions of haproxy.sh that differ for the balancer of `web` (compose/web/balancer.sh).
tool=/var/lib/grid-balancer/balancer holding=/run/grid-balancer/holding.$declared
all_marks=/var/lib/grid-balancer/drained

read_config() {
	config="" socket=/run/grid-balancer/admin.sock state_file=managed
	case $action in disable | withdraw | enable) exec 9>/run/grid-balancer.lock && flock -w 25 9 || fail "timed out waiting for another change of the balancer" ;; esac
	case $action in health | list) return ;; esac
	# A balancer that does not serve the route must not block the send that repairs it.
	ask "show backend" | grep -qxF "$declared" || exit 0
	# New requests wait meanwhile.
	[ "$action" != wait ] || [ ! -f "$holding" ] || limit=10 end=$(($(date +%s) + 10))
}
find_backends() { backends=$declared; }
correct_ports() { :; }
old_workers() { for server in $own; do sh $tool requests "$backend" "$server" | grep -vx 0; done; }
hold_requests() {
	[ "$action" = disable ] && mkdir -p "$marks" || return 1
	for server in $own; do echo last >>"$marks/$server"; done
	(umask 022 && echo $$ >"$holding") && systemd-run --quiet --collect sh $tool watch "$backend"
}
save_state() {
	[ "$action" != enable ] || rm -f "$holding"
	sh $tool save
	exec 9>&-
}
