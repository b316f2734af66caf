# shellcheck shell=sh disable=SC2034,SC2154
# Controls $unit, the temporary instance of the web process, whose file has $text. The receiver sets $GRID_ACTION.
file=/run/systemd/system/$unit since=-10min
switch() { [ ! -f /var/lib/grid-balancer/balancer ] || sh /var/lib/grid-balancer/balancer switch "$key" "$1"; }
end_overlap() {
	[ -f "$file" ] || return 0
	switch main || exit
	systemctl stop "$unit" || exit
	systemctl reset-failed "$unit" 2>/dev/null
	rm "$file"
}
start_overlap() {
	end_overlap
	printf '%s' "$text" | sed "s|@DIRECTORY@|releases/${PWD##*/releases/}|g" >"$file" || exit
	[ "$(property "$unit" NeedDaemonReload)" = no ] || systemctl daemon-reload || exit
	systemctl start "$unit" || unit_failed "$unit" "failed to start"
}
case $GRID_ACTION in
start) start_overlap ;;
switch) switch next ;;
end) end_overlap ;;
check) check_units "$unit" ;;
esac || exit
[ "$GRID_ACTION" = check ] || exit 0
