# shellcheck shell=sh disable=SC2034,SC2154
# ACTION [ARGUMENT...]. $is_leaving is set while the machine only accepts the peers that have yet to switch off.
# A broken tunnel must not block that.

locked() (
	(umask 077 && mkdir -p "$runtime") && exec 9>"$runtime/lock"
	flock -w 30 9 || fail "another process holds $runtime/lock"
	"$@"
)
read_slot() {
	[ -f "$state/slot" ] || fail "$state is missing"
	read -r slot <"$state/slot"
	interface=grid-wg$slot table=$((7470 + slot)) priority=$((40 + 5 * slot))
}
save_state() {
	umask 077
	if [ ! -f "$state/slot" ]; then
		slot=$(seq 0 7 | grep -vxF "$(cat "$states"/*/slot 2>/dev/null)" | head -n 1)
		[ "$slot" ] || fail "at most 8 meshes can have a tunnel on one machine"
		write_file "$state/slot" "$slot"
	fi
	key=$(cat "${0%/*}/../../services/grid-tunnel/key") || exit
	write_file "$state/key" "$key"
	write_file "$state/peers" "$peers"
	write_file "$state/tunnel" "$(cat "$0")"
	write_file "$state/end" "$end"
}
bring_up() { create_interface && load_guard; }
reload() { { ! is_up || load_peers; } && load_guard; }

apply() {
	# The unit watches the address with which it has started.
	[ ! -f "$state/end" ] || [ "$(cut -d' ' -f1 "$state/end")" = "$address" ] || systemctl stop "$unit"
	locked save_state && read_slot && install_units || exit
	{ is_up && systemctl is-active --quiet "$unit"; } || systemctl restart "$unit"
	locked reload || exit
	[ "$is_leaving" ] || is_up || fail "$(journalctl --unit "$unit" --lines 8 --output cat)" "$unit did not start"
}
check() {
	read_slot
	{ has_text "$state/tunnel" "$(cat "$0")" && has_text "$state/peers" "$peers" && [ -s "$state/key" ]; } ||
		fail "the files in $state were changed"
	has_units || fail "the units of grid-tunnel are changed or disabled, so the tunnel would not return after a reboot"
	if [ "$is_leaving" ]; then check_guard; else check_interface && check_guard && check_routes; fi
}
repair() {
	if ! fault=$(check 2>&1); then
		apply && check && echo "note $(echo "$fault" | tail -n 1)" || exit
	fi
	echo end
}
remove() {
	[ ! -f "$state/slot" ] || { read_slot && locked remove_guard; } || exit
	remove_units && rm -rf "$state" || exit
	rmdir "$states" 2>/dev/null || :
}
has_programs() { installed wg && installed nft && installed ip && { [ -d /sys/module/wireguard ] || installed wireguard-go; }; }

action=$1
shift
case $action in
# Status 3 makes a push run `setup` again.
require) has_programs || { echo "WireGuard, nft or ip is not installed" && exit 3; } ;;
test) [ "$is_leaving" ] || preflight ;;
apply | check | repair | remove) "$action" ;;
handshakes) read_slot && check_interface && report_handshakes "$@" ;;
guard) read_slot && locked load_guard ;;
supervise) read_slot && supervise ;;
up) read_slot && locked bring_up ;;
await) read_slot && within 15 is_up && locked true ;;
down) read_slot && delete_interface ;;
*) fail "unknown action $action" ;;
esac
