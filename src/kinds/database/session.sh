# shellcheck shell=sh disable=SC2154
# Runs the client "$@" for the operator, in $database, and as $account if there is one.
if [ "$account" ] && [ -z "$admin" ]; then
	case $kind in
	postgresql) export PGPASSWORD="$password" && set -- "$@" --username="$account" ;;
	redis) export REDISCLI_AUTH="$password" && set -- "$@" --user "$account" ;;
	mysql)
		if [ "${default_socket-}" ]; then
			# A password in an option file would override the account's.
			socket=$("$@" --print-defaults | grep -o -e '--socket=[^ ]*' | tail -n 1)
			set -- "$@" --no-defaults ${socket:+"$socket"}
			case $("$1" --version) in *MariaDB*) set -- "$@" --skip-ssl ;; esac
		fi
		export MYSQL_PWD="$password" && set -- "$@" --user="$account"
		;;
	esac
fi
case $kind in
postgresql)
	unset PGAPPNAME
	[ -z "${on_socket-}" ] || "$@" --version >/dev/null 2>&1 </dev/null || use_default_socket
	set -- "$@" --no-password --dbname="${database:-${PGDATABASE:-postgres}}"
	# Otherwise a script with a failed statement would exit with 0.
	[ "$has_terminal" ] || set -- "$@" --set=ON_ERROR_STOP=1
	;;
mysql) set -- "$@" --default-character-set=utf8mb4 ${database:+"--database=$database"} ;;
redis)
	# The controller turns CSV into the raw format, which would hide the errors.
	if [ "$has_terminal" ]; then set -- "$@" --no-raw; else set -- "$@" --csv; fi
	set -- "$@" ${database:+-n "$database"}
	;;
esac
# Ctrl-C belongs to the client. This shell stays to remove the file of the CA.
trap : INT
"$@"
