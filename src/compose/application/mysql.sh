# shellcheck shell=sh disable=SC2154
# Makes a MySQL or MariaDB server that is bound to the loopback interface listen on all addresses.
is_listening() {
	client=$(command -v mariadb || command -v mysql) || fail "neither mariadb nor mysql was found in PATH"
	if [ "$has_admin" ]; then
		address=$(sh "${0%/*}/bind-address" <grants.txt) || exit
	else
		address=$("$client" --batch --skip-column-names --execute 'SELECT @@bind_address') || exit
	fi
	case $address in 127.0.0.1 | ::1 | localhost) return 1 ;; esac
}
open_server() {
	is_listening && return
	for directory in /etc/mysql/mariadb.conf.d /etc/mysql/mysql.conf.d /etc/my.cnf.d ""; do [ -d "$directory" ] && break; done
	[ "$directory" ] || fail "the server's configuration directory was not found; set bind-address and restart the server"
	printf '[mysqld]\nbind-address = *\n' >"$directory/zz-grid.cnf" || exit
	for unit in mariadb mysql mysqld ""; do systemctl is-active --quiet "$unit" 2>/dev/null && break; done
	[ "$unit" ] || fail "the server has no systemd unit to restart; restart it to load $directory/zz-grid.cnf"
	# Earlier starts must not count towards systemd's limit.
	systemctl reset-failed "$unit" 2>/dev/null
	systemctl restart "$unit" || exit
}
check_server() { is_listening || fail "the server listens only on $address"; }
close_server() { :; }
