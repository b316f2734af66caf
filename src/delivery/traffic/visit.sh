# shellcheck shell=sh disable=SC2154
# Requests a site's home page on its balancer. This socket routes by host as the public ports do, and also lets the
# request name the scheme of another proxy. The route's own test covers the ports and the certificate.
exchange() { timeout 20 socat -t 20 - UNIX-CONNECT:/run/grid-balancer/handover.sock,shut-none | sed -n "$only_head"; }
if ! visit_page /; then
	printf 'problem %s\n' "$problem"
elif [ "$status" = 400 ] || [ "$status" = 421 ]; then
	printf 'problem %s\n' "$subject answered with status $status: the application may not accept this domain"
fi
echo end
