# shellcheck shell=sh disable=SC2154
# Changes only the rules of the mesh $key: ACTION [ARGUMENT...]. Beside $own.rules, it keeps:
#
#   $own.previous   the rules before the last change
#   $own.failure    the client that this change shut out. The check fails until the next `apply`
own=$state/$key

# Prints the networks of a source. The test from a machine tells whether a name that does not resolve matters.
resolve() {
	case $1 in
	*/* | *:*) echo "${1%\%*}" ;;
	*[!0-9.]*) timeout 5 getent ahosts "$1" | sed 's/[ %].*//' ;;
	*) echo "$1" ;;
	esac
}
# Prints the pg_hba.conf of the server on port $1, which need not be running.
hba_file() {
	if installed pg_lsclusters; then
		pg_lsclusters --no-header | awk -v port="$1" '$3 == port { print "/etc/postgresql/" $1 "/" $2 "/pg_hba.conf" }'
	elif [ "$1" = 5432 ] && [ -d /var/lib/pgsql/data ]; then
		echo /var/lib/pgsql/data/pg_hba.conf
	fi
}
declared_rules() {
	while read -r verb port source; do
		case $verb in
		close) grep -qsx "found $port" "$listeners" || echo "close $port" ;;
		admit) resolve "$source" | sed "s/^/admit $port /" ;;
		esac
	done <"${0%/*}/rules"
}
wanted_rules() {
	{
		declared_rules
		for port in $(select_lines close <"${0%/*}/rules"); do hba_file "$port" | sed "s/^/hba $port /"; done
		for bridge in /sys/class/net/br-*; do
			[ ! -e "$bridge" ] || is_docker_network "${bridge##*/}" || echo "uplink ${bridge##*/}"
		done
	} | sort -u
}
set_rules() { write_file "$own.rules" "$1" && load_table; }

apply_rules() {
	wanted=$(wanted_rules)
	has_text "$own.rules" "$wanted" || write_file "$own.previous" "$(cat "$own.rules" 2>/dev/null)"
	set_rules "$wanted" && install_units && rm -f "$own.failure"
}
# nft prints the number until a package brings /etc/protocols.
name_protocols() { sed -E 's/(l4proto( !=)?) 6 /\1 tcp /'; }
check_rules() {
	[ ! -f "$own.failure" ] || fail "$(cat "$own.failure")"
	[ -f "$own.rules" ] || fail "$own.rules is missing"
	chain=$(list_chain 2>/dev/null) || fail "the nftables table inet grid is missing, so its ports are open"
	[ "$(name_protocols <"$runtime/loaded")" = "$(echo "$chain" | name_protocols)" ] ||
		fail "the nftables table inet grid was changed"
	missing=$(declared_rules | grep -vxFf "$own.rules" | head -n 1)
	[ -z "$missing" ] || fail "$own.rules lacks the rule: $missing"
	has_units || fail "the units of grid-firewall are missing or disabled, so the rules would not return"
}
remove_rules() {
	admitted=$(grep -s '^admit ' "$own.rules")
	rm -f "$own.rules" "$own.previous" "$own.failure"
	if all_rules | grep -q '^close '; then
		# This mesh's consumers may still need a port that another mesh closes.
		set_rules "$admitted" && install_units
	else
		remove_units && rm -rf "$state" || exit
		! installed nft || nft 'add table inet grid; delete table inet grid'
	fi
}

# Prints the addresses that were rejected on the given ports since `watch`.
rejected_addresses() {
	elements=$(nft -nn list table inet grid | grep -oE '[0-9a-f:.]+ \. [0-9]+')
	for port; do echo "$elements" | sed -n "s/ \. $port\$//p"; done | sort -u | head -n 10 | paste -sd' ' -
}
# The machines $1 could not connect to the ports that follow. If the table has rejected connections there, those ports
# admit their earlier clients again.
undo() {
	machines=$1
	shift
	addresses=$(rejected_addresses "$@")
	[ "$addresses" ] || return 0
	write_file "$own.failure" "$machines could not connect to port $*: the firewall rejected $addresses"
	rules=$(cat "$own.rules")
	for port; do
		grep -qx "close $port" "$own.previous" || rules=$(echo "$rules" | grep -vx "close $port")
		rules=$(echo "$rules" && grep "^admit $port " "$own.previous")
	done
	set_rules "$rules" && echo "rejected $(cat "$own.failure")"
}

action=$1
shift
lock
case $action in
# Status 3 makes a push run `setup` again.
require) { installed nft && installed ss; } || { echo "nft or ss is not installed" && exit 3; } ;;
test) test_clients "$(wanted_rules)" "$@" ;;
apply) apply_rules ;;
check) check_rules ;;
remove) remove_rules ;;
watch) check_rules && nft 'flush set inet grid rejected4; flush set inet grid rejected6' ;;
undo) undo "$@" ;;
redo) set_rules "$(wanted_rules)" ;;
*) fail "unknown action $action" ;;
esac
