# shellcheck shell=sh
# The check of a web process without `check.http`.
require_listener() {
	[ "$(listening_sockets "$1")" ] ||
		reject "closed-port $1" "nothing listens on port $1; the web process must use \$PORT"
}
