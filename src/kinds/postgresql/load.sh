# shellcheck shell=sh disable=SC2154
export PGCONNECT_TIMEOUT=10 PGAPPNAME=grid
if [ $# = 0 ]; then
	find_client psql
	set -- "$program" -p "$port"
	# Peer authentication admits the user postgres, but not root.
	if [ -z "$admin${PGUSER:-}" ] && [ "$(id -u)" = 0 ] && group=$(id -g postgres 2>/dev/null); then
		cd / || exit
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
set -- "$@" -XqtAw -F ' ' -v ON_ERROR_STOP=1 -v SHOW_CONTEXT=never -v mark="$mark" -v mode="$mode"

# Sets $databases to the output of accounts.sql. The list is sent as COPY data, which the server does not log.
reconcile_accounts() {
	databases=$(printf '%s\n' "$session_sql" \
		'CREATE TEMP TABLE list (login name, db name, access text, origin text, writer name, reader name, verifier text);' \
		"COPY list FROM STDIN (DELIMITER ' ');" ${rows:+"$rows"} '\.' "$accounts_sql" '\echo end' |
		"$@" -d "${PGDATABASE:-postgres}") || exit
	case $databases in *end) ;; *) fail "psql ran no statements; \`client\` must forward standard input" ;; esac
}

reconcile_accounts "$@"
printf '%s\n' "$databases" | while read -r task database writer reader; do
	case $task in grant | reassign) ;; *) continue ;; esac
	# One database that is read-only by default must not fail the load for all the others.
	printf '%s\n' 'SET default_transaction_read_only = off;' "$session_sql" "$objects_sql" |
		"$@" -d "$database" -v task="$task" -v writer="$writer" -v reader="$reader" ||
		fail "failed to $mode the privileges in database $database"
done || exit
# Closed roles can be dropped once they own nothing.
case $databases in *"reassign "*) reconcile_accounts "$@" ;; esac
