# shellcheck shell=sh
# Makes systemd read the units of `run`. Each argument is a service's "PREFIX DAEMONS SOCKETS TIMERS".
#
# Needs: nothing
# Provides: are_units_loaded, load_units
list_unit_files() { find /etc/systemd/system -printf '%i %C@\n' 2>/dev/null || date +%s%N; }
print_stamp() { printf '%s\n' "${1#* }" "$unit_files"; }
# A reload is slow, so it needs a change since the last one. systemd's own test misses a file that an older one
# replaced.
are_units_loaded() {
	unit_files=$(list_unit_files)
	[ "$(print_stored_stamps "$@")" = "$(for unit_list; do print_stamp "$unit_list"; done)" ]
}
print_stored_stamps() {
	for unit_list; do shift && set -- "$@" "/run/${unit_list%% *}loaded"; done
	cat "$@" 2>/dev/null
}
load_units() {
	printf '%s\n' "$@" | cut -d' ' -f2- | xargs -r timeout "${GRID_TIMEOUT:-60}" systemctl enable --quiet --no-reload &&
		unit_files=$(list_unit_files) && timeout "${GRID_TIMEOUT:-60}" systemctl daemon-reload || return
	for unit_list; do print_stamp "$unit_list" >"/run/${unit_list%% *}loaded" || :; done
}
