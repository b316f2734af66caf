# shellcheck shell=sh disable=SC2154
# Requests each of $paths on a balancer. This socket routes as the public ports do, and also lets the
# request name the scheme of another proxy. The route's own test covers the ports and the certificate.
exchange() { timeout 20 socat -t 20 - UNIX-CONNECT:/run/grid-balancer/handover.sock,shut-none | sed -n "$only_head"; }
for path in $paths; do
	status=0
	visit_page "$path" || printf 'problem %s\n' "$problem"
	# A prefix may be an endpoint that refuses every plain request, such as a WebSocket.
	case $path:$status in
	/:400 | /:421)
		printf 'problem %s\n' "$subject answered with status $status: the application may not accept this domain"
		;;
	esac
	echo "status $status $path"
done
echo end
