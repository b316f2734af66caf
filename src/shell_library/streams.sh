# shellcheck shell=sh
# Closes the streams that have outlasted a drain on the managed balancer, so that their process can stop and their
# clients reconnect. A request that still awaits its response is left to the process.
#
# Needs: socat
# Provides: close_streams
ask_master() { echo "$1" | socat -t 10 - UNIX-CONNECT:/run/grid-balancer/master.sock; }
# close_streams BACKEND SERVER: prints the number of streams. Workers that a reload has replaced have some too.
close_streams() {
	for worker in $(ask_master "show proc" | awk '$2 == "worker" { print $1 }'); do
		ask_master "@!$worker show sess all" | awk -v backend="backend=$1" -v server="server=$2" -v worker="$worker" '
			/^0x/ { stream = substr($1, 1, length($1) - 1); matches = 0 }
			$1 == backend || $1 == server { matches++ }
			matches == 2 && /rsp\.st=MSG_(DATA|TUNNEL)/ {
				printf "%s@!%s shutdown session %s", count % 100 ? "; " : count ? "\n" : "", worker, stream
				count++
			}
			END { if (count) print "" }'
	done | while read -r commands; do ask_master "$commands" >/dev/null && echo "$commands"; done | grep -o shutdown | grep -c .
}
