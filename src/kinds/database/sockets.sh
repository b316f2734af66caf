# shellcheck shell=sh
# Tells from the server's TCP sockets whether the client of a session has gone. A missing socket proves nothing: the
# server may be on another machine, or the session on a Unix socket.

# Prints the client ports at the server's port $1 that are in the state $2, as a list for SQL. A port that two clients
# use in different states is left out.
print_client_ports() {
	ports=$(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk -v server="$(printf %04X "$1")" -v state="$2" '
		substr($2, length($2) - 3) == server && ($4 == "01" || $4 == "08") {
			client = substr($3, length($3) - 3)
			if ($4 "" == state) found[client] = 1; else other[client] = 1
		}
		END { for (client in found) if (!(client in other)) print client }')
	# No client has this port.
	printf 65536
	for client_port in $ports; do printf ,%d "0x$client_port"; done
}
# Sets $live_ports (ESTABLISHED) and $lost_ports (CLOSE_WAIT) for the server's port $1.
# shellcheck disable=SC2034
read_client_ports() { live_ports=$(print_client_ports "$1" 01) lost_ports=$(print_client_ports "$1" 08); }
