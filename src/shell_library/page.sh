# shellcheck shell=sh disable=SC2015,SC2016,SC2034,SC2154
# Requests a page as a visitor does, following the redirects within $domains. Visitors arrive by $scheme.
#
# Needs: $domains, $scheme; the function `exchange`, which sends its input to the server, and filters the answer with
#   `sed -n "$only_head"`
# Optional, for a server that is no balancer: the $own_prefixes and $other_prefixes within the domains, and $strips
# Provides: $only_head, visit_page
only_head='/^HTTP\/[0-9.]* [2-9]/,${p;/^.\{0,1\}$/q;}'

print_page_request() {
	printf '%s\r\n' "GET $server_path HTTP/1.1" "Host: $page_host" "X-Forwarded-Proto: $scheme" \
		"X-Forwarded-For: 127.0.0.1" "Accept: text/html,*/*" "User-Agent: grid" "Connection: close" \
		${stripped:+"X-Forwarded-Prefix: $stripped"} ${cookies:+"Cookie: $cookies"} ""
}
print_header() { printf '%s\n' "$page_head" | grep -i "^$1:" | sed 's/^[^:]*: *//'; }
# A web service may redirect until its cookie comes back. The last value of each name counts.
keep_cookies() {
	cookies=$({ printf '%s\n' "$cookies" | tr ';' '\n' && print_header set-cookie; } | awk '
		{ sub(/^ +/, ""); sub(/;.*/, "") }
		index($0, "=") > 1 { jar[substr($0, 1, index($0, "="))] = $0 }
		END { for (name in jar) { printf "%s%s", separator, jar[name]; separator = "; " } }')
}
# Sets $page_host and $page_path from the redirect to $1, and fails if that leaves the web service.
follow_redirect() {
	target=${1%%#*} base=${page_path%%\?*}
	case $target in
	"") return 1 ;;
	https://* | http://* | //*)
		# Another proxy serves HTTPS then.
		[ "$scheme:${target%%:*}" != http:https ] || return 1
		target=${target#*//}
		authority=${target%%[/?]*}
		target=${target#"$authority"}
		page_host=$(printf '%s\n' "$authority" | tr '[:upper:]' '[:lower:]' | sed -E 's/:(80|443)$//')
		case " $domains " in *" $page_host "*) ;; *) return 1 ;; esac
		target=/${target#/}
		;;
	/*) ;;
	\?*) target=$base$target ;;
	*)
		case ${target%%[/?]*} in *:*) return 1 ;; esac
		target=${base%/*}/$target
		;;
	esac
	page_path=$(printf '%s\n' "$target" | sed -E -e 's/ /%20/g' -e :dots \
		-e 's|^([^?]*)/[.]/|\1/|; s|^/[.][.]/|/|; s|^([^?]*)/[^/?.][^/?]*/[.][.]/|\1/|' -e 't dots')
}
# Sets $server_path and $stripped as a balancer would for $page_path, and fails if that belongs to another service.
route_page() {
	longest=""
	for candidate in ${own_prefixes-} ${other_prefixes-}; do
		case ${page_path%%\?*}/ in "$candidate"/*) [ ${#candidate} -le ${#longest} ] || longest=$candidate ;; esac
	done
	# The parent has no prefix, and so matches the empty one.
	case " ${own_prefixes-} " in *" $longest "*) ;; *) return 1 ;; esac
	stripped=${strips:+$longest}
	server_path=${page_path#"$stripped"}
	server_path=/${server_path#/}
}
# Sets $problem and fails, unless path $1 leads to a status below 500. A query may have a secret, so none is shown.
visit_page() {
	stripped=${strips:+${own_prefixes%% *}}
	page_host=${domains%% *} page_path=$stripped$1 server_path=$1 cookies=""
	first_page=$scheme://$page_host${page_path%%\?*}
	subject=$first_page
	for _ in 1 2 3 4 5 6 7 8 9 10; do
		page_head=$(print_page_request | exchange 2>&1 | head -c 65536 | tr -d '\000\r')
		case $page_head in
		HTTP/*) status=${page_head#* } && status=${status%%[!0-9]*} ;;
		*)
			cause=$(printf '%s\n' "${page_head:-timeout or closed connection}" | head -n 1)
			problem="$subject gave no HTTP response: $cause"
			return 1
			;;
		esac
		case $status in
		30[12378]) follow_redirect "$(print_header location | head -n 1)" && route_page || return 0 ;;
		[234]??) return 0 ;;
		*)
			problem="$subject answered with status $status"
			return 1
			;;
		esac
		keep_cookies
		subject="$first_page redirects to $scheme://$page_host${page_path%%\?*}, which"
	done
	problem="$first_page still redirects after 10 requests"
	return 1
}
