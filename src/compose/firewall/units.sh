# shellcheck shell=sh disable=SC2086,SC2154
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
