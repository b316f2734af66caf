# shellcheck shell=sh disable=SC2154
# Exports the machine's password for the server on $port, unless the server has since been configured without it.
if [ -r "$states/redis-$port/password" ] && read -r REDISCLI_AUTH <"$states/redis-$port/password"; then
	export REDISCLI_AUTH
	case $("$(command -v redis-cli || command -v valkey-cli)" -p "$port" PING 2>&1 </dev/null) in
	*"AUTH failed"*) unset REDISCLI_AUTH ;;
	esac
fi
