# shellcheck shell=sh disable=SC2154
default_socket=
if [ $# = 0 ]; then
	find_client mariadb mysql
	# A password in an option file would override the admin password.
	if [ "$admin" ]; then set -- "$program" --no-defaults; else set -- "$program" && default_socket=1; fi
fi
if [ "$admin" ]; then
	export MYSQL_PWD="$password"
	# A client such as `docker exec -i` would pass the operator's input to this call.
	case $("$@" --version </dev/null) in
	*MariaDB*)
		verify=--ssl-verify-server-cert
		# Since version 11.4, the client verifies by default.
		[ "$tls" ] || set -- "$@" --skip-ssl-verify-server-cert
		;;
	*) verify=--ssl-mode=VERIFY_IDENTITY && set -- "$@" --get-server-public-key ;;
	esac
	set -- "$@" --protocol=tcp --host="$host" --port="$port" --user="$admin"
	[ -z "$tls" ] || { find_ca && set -- "$@" "$verify" --ssl-ca="$ca_file"; }
fi
