# shellcheck shell=sh disable=SC2015,SC2034,SC2154
# The balancer of a machine, which all meshes share: ACTION [KEY [ARGUMENT...]]
# Changes take turns, and a route is validated with all others before it is installed.
#
# KEY names a route and its backend. `test`, `add` and `check` read the route's files from the directory of this script.
# Earlier releases call the installed copy too, so an action may only gain optional arguments.
set -u
umask 077
PATH=$PATH:/usr/sbin:/sbin
action=$1 name_of_route=${2-} source=${0%/*} base=/var/lib/grid-balancer run=/run/grid-balancer unit=grid-balancer
state=$base
nl="
"

lock() { exec 9>"$run.lock" && flock -w 40 9 || fail "timed out waiting for another change of the balancer"; }
unlock() { exec 9>&-; }

try_route() {
	lock
	if is_installed; then test_conditions; test_configuration; else validate; fi
}
# The units and the process are compared with the route even if no file changes.
add_route() {
	lock
	if ! is_running || ! is_installed; then
		validate || exit
		report_edits grid-note: "was restored"
		recover_certificates
		install_route
		install_script
		generate_files
	fi
	install_units
	! is_running || update_servers
	load_configuration
	retire_servers
}
check_route() {
	is_running && are_units_ready || fail "$unit.service or its timer is stopped or disabled"
	for file in route servers backend; do
		cmp -s "$source/$file" "$base/routes/$name_of_route/$file" ||
			fail "the balancer's route differs from the release"
	done
	select_route
	read_live_servers
	while read -r name ip port _ && read -r _ host _ <&3; do
		has_line "$live" "$name $ip $port" || fail "the balancer lacks the server $name"
		! has_moved "$host" "$ip" || fail "the balancer has $ip for the server $name, but $host has another address now"
	done <"$route/resolved" 3<"$route/servers"
}
remove_route() {
	lock
	select_route || return 0
	record_routes
	touch_domains
	rm "$route/route"
	[ "$(find "$base/routes" -name route)" ] || { uninstall; return; }
	refresh
	rm -rf "$route" "${base:?}/drained/$key"
	unlock
	# The servers may stop next, and no drain reaches them without the route.
	await_idle "" 10
}
# Sends the requests of a local hop to its server "main" or "next", and waits $2 seconds for those of the other.
switch_hop() {
	lock
	select_route && is_running || return 0
	case $1 in main) wanted=ready other=next ;; *) wanted=drain other=main ;; esac
	order_server "set server $key/main state $wanted"
	unlock
	await_idle $other "$2"
}
take_balancer() {
	lock
	are_files_current || { report_edits warning "was restored" && install_script && generate_files; }
	! is_running || load_configuration
}
# A push sets $GRID_ORDER. It takes the balancer back from an earlier release, and orders missing certificates.
test_route() {
	select_route || fail "the balancer lacks the route $name_of_route"
	# The controller gets only the last lines.
	trap report_ports EXIT
	is_needed=is_due
	if [ "${GRID_ORDER-}" ]; then
		is_needed=is_missing
		(take_balancer) && order_if is_missing || exit
	fi
	lock
	[ "${GRID_ORDER-}" ] || report_edits warning "a push to this machine restores it"
	# Only the next start would show a damaged file.
	test_configuration
	report_ignored_lines
	report_orders $is_needed
	read_back
}

case $action in
test) try_route ;;
add) add_route ;;
check) check_route ;;
remove) remove_route ;;
start) keep_lasting_drains ;;
# Runs after a drain and before every reload. Takes no lock, because the calling script may hold it.
save) save_states ;;
requests) select_route && count_requests "$3" ;;
watch) watch_hold ;;
switch) switch_hop "$3" "${4:-30}" ;;
certificate) test_route ;;
renew)
	(lock && refresh && forget_old_domains)
	refreshed=$?
	renew_routes && exit $refreshed
	;;
esac
