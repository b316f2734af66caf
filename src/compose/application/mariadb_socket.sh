# shellcheck shell=sh disable=SC2015
# Keeps a MariaDB server that is bound to the loopback interface closed. Debian's package may enable mariadb.socket,
# which ignores bind-address from the next boot on.
is_socket_too_wide() {
	[ -d /run/systemd/system ] && installed my_print_defaults || return 1
	my_print_defaults --mysqld | sed -n 's/^--bind[-_]address=//p' | tail -n 1 | grep -Eqx '127\..*|::1|localhost' &&
		systemctl show --value --property Listen mariadb.socket | grep -Eq '^(\[::]|0\.0\.0\.0):'
}
is_socket_enabled() { [ "$(systemctl is-enabled mariadb.socket 2>/dev/null)" = enabled ]; }
disable_socket() {
	is_socket_enabled && is_socket_too_wide || return 0
	[ -z "${GRID_READ_ONLY-}" ] && systemctl disable --quiet mariadb.socket ||
		fail "mariadb.socket is enabled, so the next boot would open the server to the network"
	echo "grid-note: disabled mariadb.socket, which would open the server to the network at the next boot"
}
# The server has inherited the socket, and only the operator may decide on a restart.
require_closed_server() {
	disable_socket
	systemctl is-active --quiet mariadb.socket 2>/dev/null && is_socket_too_wide || return 0
	problem="mariadb.socket has opened the server to the network"
	problem="$problem; run \`systemctl stop mariadb.socket && systemctl restart mariadb\`"
	[ -z "${GRID_READ_ONLY-}" ] || fail "$problem"
	echo "grid-note: $problem"
}
