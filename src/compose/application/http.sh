# shellcheck shell=sh disable=SC2154,SC2016,SC2034
# Prints the response to a GET of $url, from its status line on. The arguments are the headers, as options for curl and
# wget. A bare Debian machine has neither of them, so bash sends $request where it can.
fetch() {
	if [ "$request" ] && installed bash; then
		timeout 10 bash --norc -c 'exec 3<>"/dev/tcp/$1/$2" && printf %s "$3" >&3 && head $4 <&3' connect "$host" "$port" "$request" "$amount"
	elif installed curl; then
		curl --disable --silent --show-error --include --globoff --noproxy '*' --max-time 10 --connect-to "::$authority" "$@" "$named_url" | head -c 1048576
	elif [ "$request" ] && installed wget; then
		# wget prints the headers to stderr, without the empty line that ends them.
		http_proxy="" timeout 10 wget -q -S -O - "$@" "$url" | { body=$(head -c 1048576) && printf '\n%s' "$body"; }
	else
		echo "add curl to \`packages\`"
	fi 2>&1
}

# Sets $status to the first final status in $response.
read_status() {
	status=""
	while read -r version code _; do
		case "$version $code" in HTTP/*" "[2-9][0-9][0-9]) status=$code && break ;; esac
	done <<-END
		$response
	END
}
# $accepted is "2..", or statuses with "|" between them.
is_accepted() { case "|$accepted|" in *"|$status|"* | "|${status%??}..|") ;; *) return 1 ;; esac }
# Sets $problem and $verdict and fails, unless the status is accepted and the body has $contains.
check_http() {
	response=$(fetch "$@" | tr -d '\000\r')
	read_status
	verdict=unready
	if [ -z "$status" ]; then
		case $response in *refused* | *"Failed to connect"*) verdict="closed-port $port" ;; esac
		problem="no HTTP response from $url: $(printf '%s\n' "${response:-timeout or closed connection}" | head -n 1 | cut -c-200)"
	elif ! is_accepted; then
		problem="$url answered with status $status"
	else
		[ "$contains" ] || return 0
		case $(printf '%s\n' "$response" | sed '1,/^$/d') in *"$contains"*) return 0 ;; esac
		problem="the response from $url does not contain \"$contains\""
	fi
	return 1
}
# Prints the start of the body of a failed response. Lines stay whole, so that the controller can redact them.
show_body() {
	[ "$status" ] || return 0
	[ "$contains" ] || { amount="-c 65536" && response=$(fetch "$@" | tr -d '\000\r'); }
	printf '%s\n' "$response" | sed '1,/^$/d' | grep -Ev '^([[:space:]]*|[0-9a-f]{1,5})$' | head -n 5
}
