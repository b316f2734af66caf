# shellcheck shell=sh disable=SC2154
# Gives a new Redis or Valkey server on $port the admin password, and then makes it listen on all addresses.
client=$(command -v redis-cli || command -v valkey-cli)
# The certificate need not be valid on the loopback interface.
redis() { "$client" -e --raw ${has_tls:+--tls --insecure} -p "$port" "$@"; }
log_in() {
	[ "$client" ] || fail "neither redis-cli nor valkey-cli was found in PATH"
	IFS= read -r password <grants.txt || exit
	if [ "$(redis PING 2>&1)" = PONG ]; then
		[ "$1" = apply ] || fail "the server's default user has no password"
		reply=$(printf %s "$password" | redis -x CONFIG SET requirepass 2>&1) || fail "failed to set the password: $reply"
		changed=1
	fi
	export REDISCLI_AUTH="$password"
}
is_listening() {
	addresses=$(redis CONFIG GET bind 2>&1) || fail "$addresses"
	printf '%s\n' "$addresses" | tr ' ' '\n' | grep -Evqx 'bind|-?(127\.0\.0\.1|::1|localhost)'
}
open_server() {
	changed=""
	log_in apply
	is_listening && [ -z "$changed" ] && return
	is_listening || reply=$(redis CONFIG SET bind '* -::*' 2>&1) || fail "failed to change the server's addresses: $reply"
	reply=$(redis CONFIG REWRITE 2>&1) || fail "failed to save the server's configuration: $reply"
}
check_server() {
	log_in check
	is_listening || fail "the server listens only on the loopback interface"
}
close_server() { :; }
