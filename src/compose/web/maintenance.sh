# shellcheck shell=sh disable=SC2015,SC2154
# Runs $action of the balancer for the route $key in maintenance, on a copy of its files whose backend answers with the
# file $page. The balancer's script may be that of any release, since it sees only one more line.
set -u
umask 077
source=${0%/*} route=/var/lib/grid-balancer/routes/$key
rule="http-request return status 503 content-type '$content_type' file $route/$page"
# Without a condition, HAProxy would warn of the later rules.
rule="$rule hdr retry-after 600 hdr cache-control no-store if TRUE"

# HAProxy reads the page at each start, and it must outlast the release.
install_page() {
	mkdir -p "$route" && cat "$source/maintenance.page" >"$route/new-page" && sync "$route/new-page" &&
		mv "$route/new-page" "$route/$page"
}
# No declared rule may let a request pass, and HAProxy warns of a `tcp-request` after an `http-request`.
print_backend() {
	awk -v rule="$rule" '
		rule && $1 == "http-request" { print rule; rule = "" }
		{ print }
		END { if (rule) print rule }' "$source/backend"
}

if ! cmp -s "$source/maintenance.page" "$route/$page"; then
	[ "$action" = add ] || fail "the balancer lacks the maintenance page"
	install_page || exit
fi
copy=$(mktemp -d /run/grid-balancer.XXXXXX) || exit
trap 'rm -rf "$copy"' EXIT
cp "$source"/* "$copy/" && print_backend >"$copy/backend" || exit
sh "$copy/balancer" "$action" "$key" || exit
[ "$action" != add ] || find "$route" -name 'page.*' ! -name "$page" -delete
