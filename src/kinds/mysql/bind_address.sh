# shellcheck shell=sh disable=SC2154
# Prints the addresses on which the machine's server listens. "$@" is the client with the admin's connection.
# A new server is closed to that connection, and the admin may have no account on the socket.
query() { "$@" --connect-timeout=10 --batch --skip-column-names --execute 'SELECT @@bind_address'; }
query "$program" --no-defaults --protocol=socket --user="$admin" 2>/dev/null ||
	(unset MYSQL_PWD && query "$program" 2>/dev/null) ||
	query "$@"
