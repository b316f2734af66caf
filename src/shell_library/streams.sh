# shellcheck shell=sh disable=SC3043
# Ends a drain that has expired on the managed balancer. WebSockets and event streams are closed, so that their process
# can stop and their clients reconnect. Other requests are left to the process.
#
# Needs: socat
# Provides: end_expired_drain, report_cut_responses
ask_master() { echo "$1" | socat -t 10 - UNIX-CONNECT:/run/grid-balancer/master.sock; }
# Workers that a reload has replaced have requests too.
print_workers() { ask_master "show proc" | awk '$2 == "worker" { print $1 }'; }
# close_responses BACKEND SERVER CLASS: prints their number. The classes are "stream", "chunked" and "finite".
# compose/web/configuration.sh sets the nice values. The lowest bit of rsp.f means Content-Length.
close_responses() {
	local worker
	for worker in $(print_workers); do
		ask_master "@!$worker show sess all" |
			awk -v backend="backend=$1" -v server="server=$2" -v wanted="$3" -v worker="$worker" '
			/^0x/ { stream = substr($1, 1, length($1) - 1); matches = 0; class = "chunked" }
			$1 == backend || $1 == server { matches++ }
			/^ *task=.* nice=2 / || /rsp\.f=0x[0-9a-f]*[13579bdf]( |$)/ { class = "finite" }
			/^ *task=.* nice=1 / || /rsp\.st=MSG_TUNNEL/ { class = "stream" }
			matches == 2 && /rsp\.st=MSG_(DATA|TUNNEL)/ && class == wanted {
				printf "%s@!%s shutdown session %s", count % 100 ? "; " : count ? "\n" : "", worker, stream
				count++
			}
			END { if (count) print "" }'
	done | while read -r commands; do ask_master "$commands" >/dev/null && echo "$commands"; done | grep -o shutdown | grep -c .
}
# print_response_errors BACKEND SERVER: prints a line "WORKER COUNT" for each worker, from eresp and srv_abrt.
print_response_errors() {
	local worker
	for worker in $(print_workers); do
		ask_master "@!$worker show stat $1 4 -1" | awk -F, -v server="$2" -v worker="$worker" '
			$2 == server { print worker, $15 + $51 }'
	done
}
print_drain_note() { printf '%s;\t%s\n' "$1" "\`web.drain_timeout\` sets this limit"; }
# end_expired_drain PREFIX BACKEND SERVER [HELD]: a chunked response may never end, and must not outlast held requests.
end_expired_drain() {
	local count
	! count=$(close_responses "$2" "$3" stream) || print_drain_note "$1 closed the remaining streams ($count)"
	if [ "${4-}" ] && count=$(close_responses "$2" "$3" chunked); then
		print_drain_note "$1 warning(route): cut the responses of unknown length ($count), because visitors were waiting"
	fi
	print_response_errors "$2" "$3" >"/run/grid-balancer/expired.$2.$3"
}
# report_cut_responses PREFIX BACKEND SERVER: follows the stop of the process.
report_cut_responses() {
	local before="/run/grid-balancer/expired.$2.$3"
	[ -f "$before" ] || return 0
	print_response_errors "$2" "$3" | awk '$1 in count && $2 > count[$1] { exit 1 } { count[$1] = $2 }' "$before" - ||
		print_drain_note "$1 warning(route): the process ended before a response that had outlasted the drain"
	rm -f "$before"
}
