# shellcheck shell=sh disable=SC2015,SC2016,SC2154
# Starts a further server of the package for a port that has none. It has its own configuration, directory and unit.
#
# Needs: PORTS, REDIS_INSTANCE

# A server that the operator has configured for the port may be stopped at the moment.
is_port_taken() {
	[ "$(listening_sockets "$port")" ] ||
		grep -Eqrs "^[[:space:]]*(tls-)?port[[:space:]]+\"?$port\"?[[:space:]]*\$" /etc/redis /etc/valkey /etc/redis.conf
}
create_instance() {
	flavor=redis
	! installed valkey-server || systemctl cat redis-server@.service >/dev/null 2>&1 || flavor=valkey
	systemctl cat "$flavor-server@.service" >/dev/null 2>&1 ||
		fail "no server listens on port $port, and the package has no unit $flavor-server@.service for a further one"
	directory=/var/lib/$flavor/grid-$port config=/etc/$flavor/$flavor-grid-$port.conf
	[ -s "$state/password" ] || create_password
	hash=$(tr -d '\n' <"$state/password" | sha256sum)
	# The server's user owns these directories, and could redirect root's access. The configuration comes last.
	setpriv --reuid "$flavor" --regid "$flavor" --clear-groups sh -c \
		'umask 027 && mkdir -p "$1" && cat >"$2.new" && sync "$2.new" "${1%/*}" && mv "$2.new" "$2" && sync "${2%/*}"' \
		sh "$directory" "$config" <<-END || fail "failed to write $config"
			port $port
			bind 127.0.0.1 -::1
			dir $directory
			pidfile /run/$flavor-grid-$port/$flavor-server.pid
			logfile /var/log/$flavor/$flavor-server-grid-$port.log
			user default on #${hash%% *} ~* &* +@all
		END
	echo "grid-note: port $port got a server of its own, with the unit $(instance_unit "$port")"
}
provide_instance() {
	if [ -z "$(instance_unit "$port")" ]; then
		! is_port_taken || return 0
		create_instance
	fi
	unit=$(instance_unit "$port")
	systemctl is-enabled --quiet "$unit" || { systemctl enable --quiet "$unit" && sync -f /etc/systemd/system; } || exit
	systemctl start "$unit" || fail "failed to start $unit; see /var/log/${unit%%-*}/${unit%%@*}-grid-$port.log"
}
