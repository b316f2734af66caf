# shellcheck shell=sh disable=SC2015,SC2154,SC2317,SC3013
# Controls $unit, which runs $program with $config. The daemon reloads its files by itself.
file=/etc/systemd/system/$unit started_file=/run/$unit

try_program() {
	[ -d /run/systemd/system ] || fail "\`managed\` needs systemd, which is not running on this machine"
	require_root "install systemd units"
	output=$("${0%/*}/../../installs/site$program" site run --help 2>&1) ||
		fail "$(printf '%s\n' "$output" | head -n 3)" "the program in \`binary\` does not run on this machine ($(uname -sm))"
	case $output in *"grid site run"*) ;; *) fail "the program in \`binary\` is not grid" ;; esac
}
main_process() { echo "/proc/$(systemctl show --value --property MainPID "$1")"; }
is_current() { cmp -s "$file" "$started_file" && cmp -s "$(main_process "$unit")/exe" "$program"; }
packaged_property() { systemctl show --value --property "$1" grid-site.service; }
# The unit may have no process, since the new files can make its daemon restart.
has_packaged_unit() {
	! grep -qsF "$config" "$(main_process grid-site.service)/cmdline" || return 0
	[ "$(packaged_property UnitFileState)" = enabled ] || return 1
	mesh=$(packaged_property Environment | sed -n 's/.*GRID_SITE_MESH=\([-a-z0-9]*\).*/\1/p')
	packaged_property ExecStart | sed "s/[$]{GRID_SITE_MESH}/$mesh/" | grep -qF "$config"
}
start_daemon() {
	# The packaged unit may have run this site so far. A rollback starts it again.
	! has_packaged_unit || systemctl disable --quiet --now grid-site.service || exit
	(umask 022 && mkdir -p "$state") || exit
	systemctl is-enabled --quiet "$unit" && cmp -s "$file" "$started_file" || systemctl enable --quiet "$unit" || exit
	! is_current || return 0
	since=$(date +%s)
	cp "$file" "$started_file" && systemctl restart "$unit" 2>/dev/null && return
	journalctl --sync
	fail "$(journalctl --quiet --output cat --since "@$since" --lines 3 "_SYSTEMD_UNIT=$unit")" "$unit failed to start"
}
check_unit() {
	systemctl is-enabled --quiet "$unit" && systemctl is-active --quiet "$unit" && return
	fail "$(journalctl --quiet --output cat --lines 1 "_SYSTEMD_UNIT=$unit")" "$unit is stopped or disabled"
}
# The unit's file may be gone already.
stop_daemon() {
	rm -f "/etc/systemd/system/multi-user.target.wants/$unit" "$started_file"
	systemctl stop "$unit" 2>/dev/null || ! systemctl is-active --quiet "$unit" || fail "failed to stop $unit"
	systemctl reset-failed "$unit" 2>/dev/null || :
}
