# shellcheck shell=sh disable=SC2034,SC2120,SC2154
# Tests that the results of `setup` still exist. Exits with 3 if `setup` must run again, and with 2 after a repair of
# its own. With $GRID_READ_ONLY it repairs nothing.
missing() {
	echo "$1"
	exit 3
}
# One query of dpkg answers for all packages, unless one is virtual or missing.
are_all_installed() {
	states=$(dpkg-query --show --showformat "\${db:Status-Status}\n" "$@" 2>/dev/null) && [ "$states" ] || return 1
	for state in $states; do [ "$state" = installed ] || return 1; done
}
require_packages() {
	for manager in apt-get dnf apk ""; do installed "$manager" && break; done
	for unsynced_record in $(print_unsynced_records); do
		for package; do
			! sed -n 2p "$unsynced_record" | tr ' ' '\n' | grep -qxF "$package" ||
				missing "the machine went down before the package $package was on disk"
		done
	done
	if [ "$manager" = apt-get ] && are_all_installed "$@"; then return; fi
	for package; do has_package "$package" || missing "the package $package is not installed"; done
}
require_user() { id -u "$1" >/dev/null 2>&1 || missing "the user $1 does not exist"; }

# Requires the first of the units "$@" that the machine has. Debian's unit of PostgreSQL stays active without a server.
require_server() {
	[ -d /run/systemd/system ] || return 0
	for unit in "$@" ""; do
		[ "$unit" ] || return 0
		state=$(systemctl is-enabled "$unit" 2>/dev/null)
		case $state in enabled | disabled) break ;; esac
	done
	running=$unit
	[ "$unit" != postgresql ] || [ ! -d /etc/postgresql ] || running="postgresql@*"
	if ! systemctl is-active --quiet "$running"; then
		problem="$unit is not running"
	elif [ "$state" = disabled ]; then
		problem="$unit is disabled, so it would not start at boot"
	else
		return 0
	fi
	[ -z "${GRID_READ_ONLY-}" ] || fail "$problem"
	{ systemctl enable --quiet "$unit" && systemctl start "$unit"; } 2>&1 || fail "$problem"
	echo "$problem"
	exit 2
}
