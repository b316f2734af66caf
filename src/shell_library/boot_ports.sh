# shellcheck shell=sh disable=SC3043
# Finds the units that are set to take a port of the balancer at the next boot. The first to start would get the port.
#
# Needs: nothing
# Provides: print_balancer_ports, print_enabled_listeners, print_port_conflicts

# Prints the ports of the installed balancer.
print_balancer_ports() {
	[ ! -f /var/lib/grid-balancer/haproxy.cfg ] ||
		sed -n 's/^bind [0-9.:]*:\([0-9][0-9]*\).*/\1/p' /var/lib/grid-balancer/haproxy.cfg
}
# Prints the names of the enabled web servers and sockets. Runs in a subshell.
print_enabled_listeners() {
	set +f
	cd /etc/systemd/system || exit 0
	for link in *.wants/apache2.service *.wants/nginx.service *.wants/haproxy.service *.wants/*.socket; do
		[ ! -L "$link" ] || printf '%s\n' "${link#*/}"
	done
}

# Each of the following prints a line "UNIT PORT" for every TCP port in a configuration. A server with an invalid
# configuration has none, since it would not start.

# A server block listens on port 80 by default. `nginx -T` prints included files separately.
print_nginx_ports() {
	timeout 20 nginx -T 2>/dev/null | sed 's/#.*//; s/[;{}]/ &\n/g' | tr -d "\"'" | awk '
		$1 == "server" && $2 == "{" { server = depth + 1; has_port = 0 }
		$1 == "listen" || $1 == "include" { has_port = 1 }
		$1 == "listen" && $2 !~ /^unix:/ && !/[ \t](udp|quic)[ \t]/ {
			sub(/.*:/, "", $2)
			print "nginx.service", ($2 ~ /^[-0-9]+$/ ? $2 : 80)
		}
		$NF == "{" { depth++ }
		$NF == "}" && depth-- == server { if (!has_port) print "nginx.service", 80; server = -1 }'
}
# Debian's ports.conf has port 443 only within <IfModule>.
print_apache_ports() {
	timeout 20 apache2ctl -t -D DUMP_MODULES -D DUMP_INCLUDES 2>/dev/null | awk '
		$1 ~ /_module$/ { loaded[$1] = 1 }
		sub(/^ *\([*0-9]+\) /, "") { files[$0] = 1 }
		END {
			for (file in files) while ((getline <file) > 0) {
				if (tolower($1) == "<ifmodule") {
					is_negated = sub(/^!/, "", $2)
					sub(/>$/, "", $2)
					if (sub(/\.c$/, "_module", $2)) sub(/^mod_/, "", $2)
					if (skipped || ($2 in loaded) == is_negated) skipped++
				} else if (tolower($1) == "</ifmodule>") {
					if (skipped) skipped--
				} else if (tolower($1) == "listen" && !skipped) {
					sub(/.*:/, "", $2)
					print "apache2.service", $2
				}
			}
		}'
}
print_haproxy_ports() {
	awk '$1 == "bind" {
		for (count = split($2, addresses, ","); count; count--)
			if (addresses[count] !~ /^(quic|udp)/ && sub(/.*:/, "", addresses[count]))
				print "haproxy.service", addresses[count]
	}' /etc/haproxy/haproxy.cfg 2>/dev/null
}
print_socket_ports() {
	timeout 20 systemctl show --property Id,Listen -- "$@" | awk -v RS= -F '\n' '{
		for (i = 1; i <= NF; i++) if ($i ~ /^Id=/) unit = substr($i, 4)
		for (i = 1; i <= NF; i++) if ($i ~ /^Listen=[0-9[]/ && sub(/ \(Stream\)$/, "", $i) && sub(/.*:/, "", $i))
			print unit, $i
	}'
}

# Prints "UNIT PORT" for each of the units $2... that is set to take one of the ports in the lines $1.
print_port_conflicts() {
	local ports="$1" unit
	shift
	{
		for unit; do
			shift
			case $unit in
			nginx.service) print_nginx_ports ;;
			apache2.service) print_apache_ports ;;
			haproxy.service) print_haproxy_ports ;;
			*) set -- "$@" "$unit" ;;
			esac
		done
		[ $# = 0 ] || print_socket_ports "$@"
	} | ports=$ports awk '{
		last = split($2, range, "-")
		count = split(ENVIRON["ports"], ports)
		for (i = 1; i <= count; i++)
			if (ports[i] + 0 >= range[1] + 0 && ports[i] + 0 <= range[last] + 0 && !seen[$1]++) print $1, ports[i]
	}'
}
