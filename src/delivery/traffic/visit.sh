# shellcheck shell=sh disable=SC2154
# Requests a site's home page on its balancer. This socket routes by host as the public ports do, and also lets the
# request name the scheme of another proxy. The route's own test covers the ports and the certificate.
exchange() { timeout 20 socat -t 20 - UNIX-CONNECT:/run/grid-balancer/handover.sock,shut-none | sed -n "$only_head"; }
visit_page / || printf 'problem %s\n' "$problem"
echo end
