# shellcheck shell=sh disable=SC2154
# The table is loaded before the network starts, after nftables.service flushes it, and when a pg_hba.conf changes.
units=/etc/systemd/system
drop_in=$units/nftables.service.d/grid-firewall.conf

service_text() {
	cat <<-END
		[Unit]
		Description=Close the ports that grid has opened
		DefaultDependencies=no
		After=local-fs.target nftables.service
		Before=network-pre.target sysinit.target
		Wants=network-pre.target
		StartLimitIntervalSec=0
		[Service]
		Type=oneshot
		TimeoutStartSec=60
		ExecStart=/bin/sh $state/loader
		[Install]
		WantedBy=sysinit.target
	END
}
drop_in_text() {
	echo '[Service]'
	for event in StartPost Reload StopPost; do echo "Exec$event=-/bin/sh $state/loader"; done
}
# With its default dependencies, the unit would start both after sysinit.target and before its service.
path_text() {
	cat <<-END
		[Unit]
		Description=Admit the consumers of every mesh
		DefaultDependencies=no
		After=local-fs.target
		[Path]
		PathChanged=$state/loader
		$(all_rules | select_lines hba | sed 's/^[0-9]* /PathChanged=/')
		[Install]
		WantedBy=paths.target
	END
}
has_text() { [ -f "$1" ] && [ "$(cat "$1")" = "$2" ]; }
write_file() {
	has_text "$1" "$2" && return
	{ mkdir -p "${1%/*}" && printf '%s\n' "$2" >"$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}"; } ||
		fail "failed to write $1"
}
has_units() {
	[ -f "$state/loader" ] && [ -f $drop_in ] && has_text $units/grid-firewall.path "$(path_text)" &&
		systemctl is-enabled --quiet grid-firewall.service && systemctl is-active --quiet grid-firewall.path
}
install_units() {
	write_file "$state/loader" "$(cat "${0%/*}/loader")"
	has_units && has_text $units/grid-firewall.service "$(service_text)" && has_text $drop_in "$(drop_in_text)" && return
	write_file $units/grid-firewall.service "$(service_text)"
	write_file $units/grid-firewall.path "$(path_text)"
	write_file $drop_in "$(drop_in_text)"
	systemctl enable --quiet grid-firewall.service grid-firewall.path && systemctl restart grid-firewall.path
}
remove_units() {
	systemctl disable --quiet --now grid-firewall.path grid-firewall.service 2>/dev/null
	rm -f $units/grid-firewall.service $units/grid-firewall.path $drop_in
	rmdir "${drop_in%/*}" 2>/dev/null
	systemctl daemon-reload
}
