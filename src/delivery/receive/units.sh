# Tests that the `units` of $svc exist, before a drain. An upgrade of the system renames a unit such as php8.2-fpm.

# Whether the activation may yet create unit $1: from an installed file, or by a declared `apply` if the unit is new.
may_create_unit() {
	local line
	for line in $new_installs; do
		parse_install "$line"
		case $file_path in
		*.d/*.conf) ;;
		*/systemd/* | /etc/init.d/*) case ${file_path##*/} in "${1%%[-@.]*}"*) return 0 ;; esac ;;
		esac
	done
	read_line "$releases/$old/commands/$svc/units"
	! has "$first_line" "$1" || return 1
	read_line "$releases/$new/commands/$svc/inputs"
	case $first_line in apply=*) ;; *) return 1 ;; esac
}
is_unit_missing() {
	case $(timeout 20 systemctl show --value --property LoadState -- "$1") in not-found | masked) ;; *) return 1 ;; esac
}
# Prints a unit whose name differs from $1 only in its version.
print_other_version() {
	local pattern
	pattern=$(say "$1" | sed 's/[0-9][0-9.]*[0-9]/*/')
	timeout 20 systemctl list-unit-files --no-legend --state enabled,disabled -- "$pattern" | tail -n 1 | cut -d" " -f1
}
require_units() {
	local unit other remedy="correct \`units\`, or add its package to \`packages\`"
	[ -f "$releases/$new/commands/$svc/units" ] && [ -d /run/systemd/system ] && ! is_paused || return 0
	# shellcheck disable=SC2013 # unit names
	for unit in $(tr " " "\n" <"$releases/$new/commands/$svc/units"); do
		announce verify - 25
		is_unit_missing "$unit" && ! may_create_unit "$unit" || continue
		control_unit daemon-reload
		is_unit_missing "$unit" || continue
		other=$(print_other_version "$unit")
		[ -z "$other" ] || remedy="this machine has $other, so change the version in \`units\` and \`files\`"
		fail test "$svc" "the unit $unit is missing or masked: $remedy"
		return
	done
}
# A missing unit must not block a send that leaves its service alone.
require_units_if_applied() {
	[ "$applies_all" ] || has "$changes" apply || has "$drifted_services" "$svc" || return 0
	require_units
}
