# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2086,SC2154
# Delivers the messages and the heartbeat. $own/webhook and $own/heartbeat are options for curl, with the URLs.
pointer='See `grid status --probe`.'

# Requests the URL $1 with the further options. Sets $cause, which never quotes the URL or the answer.
request_url() {
	url_file=$own/$1
	shift
	installed curl || { cause="curl is not installed" && return 1; }
	code=$(curl --disable --config "$url_file" --globoff --silent --max-time 10 --output /dev/null \
		--write-out '%{http_code}' "$@") || { cause="curl exited with $?" && return 1; }
	cause="it answered with status $code"
	case $code in 2??) ;; *) return 1 ;; esac
}
post() {
	request_url webhook --header 'Content-Type: application/json' \
		--data-binary "{\"text\": \"$(printf %s "$title: $1" | tr -cd ' !#-[]-~')\"}"
}
# Fails if a message is left. Only the latest 50 wait.
deliver_messages() {
	list_directory "$state/outbox"
	set -- $entries
	while [ $# -gt 50 ]; do rm "$1" && shift || return; done
	for message; do
		delay=""
		[ $(($(date +%s) - $(stat -c %Y "$message"))) -lt 60 ] || delay=$(date -u -r "$message" '+ (from %F %H:%M UTC)')
		post "$(cat "$message")$delay" || { say "failed to post to the webhook: $cause" && return 1; }
		rm "$message"
	done
}
# The heartbeat stops while nobody has been told of a fault.
report() {
	find_faults
	if [ -f "$own/webhook" ]; then deliver_messages; else [ -z "$faults" ]; fi && [ -f "$own/heartbeat" ] || return 0
	request_url heartbeat || say "failed to send the heartbeat: $cause"
}
# Fails unless the URL $1 has passed the test "$2"..., which only a push runs.
require_tested() {
	[ -f "$own/$1" ] || return 0
	kind=$1 record=$root/setup/.grid-watch.$1 digest=$(sha256sum <"$own/$1") cause="no push has delivered it"
	shift
	! has_text "$record" "$digest" || return 0
	[ "${GRID_ORDER-}" ] && "$@" ||
		fail "the test of \`notify.$kind\` failed: $cause;${tab}correct the URL, and run \`grid push $node\`"
	make_private "$root/setup" && write_file "$record" "$digest"
}
