# shellcheck shell=sh disable=SC2034,SC2154
export PGCONNECT_TIMEOUT=10 PGAPPNAME=grid

# Debian's psql is a Perl script, which takes longer to find the server's version and socket than most sessions take.
# The lock file of a server on the default socket leads to both.
# shellcheck disable=SC3013
skip_wrapper() {
	[ "$program" -ef /usr/share/postgresql-common/pg_wrapper ] && [ -z "${PGHOST+1}${PGCLUSTER+1}${PGSERVICE+1}" ] &&
		{ read -r _ && IFS= read -r cluster_directory; } <"/var/run/postgresql/.s.PGSQL.$port.lock" &&
		read -r cluster_version <"$cluster_directory/PG_VERSION" || return 0
	case $cluster_version in *[!0-9]*) return 0 ;; esac
	[ ! -x "/usr/lib/postgresql/$cluster_version/bin/psql" ] || program=/usr/lib/postgresql/$cluster_version/bin/psql
}

on_socket=
if [ $# = 0 ]; then
	find_client psql
	[ "$admin" ] || { on_socket=1 && skip_wrapper 2>/dev/null; }
	set -- "$program" -p "$port"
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

# Debian's psql reads the server's files to find its socket, and fails on a syntax error there, unless it has a host.
use_default_socket() { [ "$on_socket" ] && [ -z "${PGHOST-}" ] && export PGHOST=/var/run/postgresql; }

# Prints "outdated" if the system's collation library has changed since template1 was created. The server then refuses to
# copy it. template0 has no collation version, and is equivalent unless the second query counts an object in template1.
template_state_sql="SELECT :SERVER_VERSION_NUM >= 150000 AS has_versions \\gset
\\if :has_versions
SELECT 'outdated' FROM pg_database WHERE datname = 'template1' AND datcollversion <> pg_database_collation_actual_version(oid);
\\endif"
template_objects_sql='SELECT (SELECT count(*) FROM pg_depend WHERE objid >= 16384 OR refobjid >= 16384)
	+ (SELECT count(*) FROM pg_namespace WHERE oid >= 16384) + (SELECT count(*) FROM pg_default_acl);'
