# shellcheck shell=sh disable=SC2154
if [ $# = 0 ] || [ "$admin" ]; then
	[ $# != 0 ] || { find_client redis-cli valkey-cli && set -- "$program"; }
	set -- "$@" -h "$host" -p "$port"
	[ -z "$tls" ] || { find_ca && set -- "$@" --tls --sni "$host" --cacert "$ca_file"; }
fi
if [ "$admin" ]; then
	export REDISCLI_AUTH="$password"
	set -- "$@" --user "$admin"
fi
set -- "$@" -e --raw
