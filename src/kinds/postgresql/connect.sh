# shellcheck shell=sh disable=SC2154
export PGCONNECT_TIMEOUT=10 PGAPPNAME=grid
on_socket=
if [ $# = 0 ]; then
	find_client psql
	set -- "$program" -p "$port"
	[ "$admin" ] || on_socket=1
	# Peer authentication admits the user postgres, but not root.
	if [ -z "$admin${PGUSER:-}" ] && [ "$(id -u)" = 0 ] && group=$(id -g postgres 2>/dev/null); then
		cd / || exit
		# The password file for the replicas is there.
		HOME=~postgres
		case $(setpriv --help 2>&1) in
		*--reuid*) set -- setpriv --reuid postgres --regid "$group" --init-groups "$@" ;;
		*) set -- su -s /bin/sh -c "exec \"\$@\"" -- postgres sh "$@" ;;
		esac
	fi
fi
if [ "$admin" ]; then
	export PGPASSWORD="$password"
	set -- "$@" -h "$host" -p "$port" -U "$admin"
	if [ "$tls" ]; then
		find_ca
		export PGSSLMODE=verify-full PGSSLROOTCERT="$ca_file"
	fi
fi
