# shellcheck shell=sh disable=SC2015,SC2016,SC2154
# Sends test connections through the tunnel of $mesh, while all other traffic stays as it is.
#
# A test runs as the user $uid, whose packets are routed through the tunnel and get a source port in $ports. The peer
# routes its answers to those ports the same way. A transient unit removes the rules, also if the controller has gone.
PATH=$PATH:/usr/sbin:/sbin
export LC_ALL=C
read -r slot <"/etc/grid-tunnel/$mesh/slot" || exit
interface=grid-wg$slot table=$((7480 + slot)) unit=grid-tunnel-trial-$slot
# systemd leaves this user ID unused, and Linux's default range of source ports ends at 60999.
uid=65520 ports=65500-65534

remove_rules="while ip -4 rule delete table $table; do :; done; ip -4 route flush table $table; nft delete table ip $unit"
close_trial() { systemctl stop "$unit" 2>/dev/null || :; }

# Prints "PEER PORT" for each recent connection to a listener of this machine.
list_connections() {
	ss -Htan | sed 's/\[::ffff:\([0-9.]*\)]/\1/g' | awk '
		{ sub(/.*:/, "", $4); sub(/:[^:]*$/, "", $5) }
		$1 == "LISTEN" { listens[$4]; next }
		{ ports[$5 " " $4] = $4 }
		END { for (line in ports) if (ports[line] in listens) print line }'
}
# open_trial PEER...
open_trial() {
	installed setpriv && { installed bash || installed nc; } || fail "the test needs setpriv, and bash or nc"
	close_trial
	systemd-run --quiet --collect --unit "$unit" --property "ExecStopPost=-/bin/sh -c '$remove_rules'" sleep 900 || exit
	{
		for peer; do echo "route replace $peer dev $interface table $table protocol kernel"; done
		echo "rule add priority 39 iif lo uidrange $uid-$uid lookup $table protocol kernel"
		echo "rule add priority 39 ipproto 6 dport $ports lookup $table protocol kernel"
	} | ip -4 -batch - || exit
	nft -f - <<-END || exit
		table ip $unit {
			chain postrouting {
				type nat hook postrouting priority 90;
				oifname "$interface" meta skuid $uid meta l4proto 6 snat to $address:$ports
			}
		}
	END
	list_connections | grep -wF "$(printf '%s\n' "$@")" | sed 's/^/found /'
}

# print_answer UID PEER PORT
print_answer() {
	error=$(setpriv --reuid "$1" sh -c "$functions"'try_connection 5 "$0" "$1"' "$2" "$3" 2>&1)
	case $?:$error in
	0:*) echo accepted ;;
	*"Connection refused"*) echo refused ;;
	124:* | 143:* | *"No route to host"* | *unreachable* | *"connect: "*) echo blocked ;;
	*) echo untested ;;
	esac
}
compare_answers() {
	encrypted=untested
	! ip -4 route get "$1" uid $uid | grep -q " dev $interface " || encrypted=$(print_answer $uid "$@")
	[ "$encrypted" != accepted ] || return 0
	clear=$(print_answer $((uid + 1)) "$@")
	case $clear-$encrypted in blocked-blocked | blocked-refused | refused-refused) return 0 ;; esac
	echo "found $1 $2 $clear in clear text, but $encrypted in the tunnel"
}
# run_trial PEER:PORT...
run_trial() {
	count=0
	for endpoint; do
		compare_answers "${endpoint%:*}" "${endpoint#*:}" &
		count=$((count + 1))
		[ $((count % 64)) != 0 ] || wait
	done
	wait
}
