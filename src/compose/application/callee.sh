# shellcheck shell=sh
# Fails unless a server has port $1. A callee whose callers set `test_login = false` may use UDP.
require_callee() {
	[ "$(listening_sockets "$1")" ] ||
		grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$1") " /proc/net/udp /proc/net/udp6 ||
		reject "closed-port $1" "nothing listens on port $1 of \`provides\`; its server must not be in \`stopped\`"
}
