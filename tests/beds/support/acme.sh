# shellcheck shell=bash disable=SC2034
# A certificate authority (Pebble) on the bare machine `ca`, which really validates challenges. Source it after bare.sh.
#
#   start_authority             sets $ACME to its directory URL, and writes its root to $B/root.pem
#   point DOMAIN MACHINE        makes it resolve DOMAIN to that machine
#   trust_authority MACHINE     lets the machine's ACME client reach it
#   served_serial               prints the serial number of the certificate that `box` serves for shop.example
#   renews_when_due             fails unless `box` keeps that certificate now, and replaces it five days later
#   released_balancer           prints the balancer's script of 30900c1

install_on() { at "$1" sh -c "apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends ${*:2}" >"$B/apt.log" 2>&1 || fail "$(tail "$B/apt.log")"; }
point() { at ca sh -c "sed -i '/ $1\$/d' /etc/hosts && echo '$(address "$2") $1' >>/etc/hosts"; }
trust_authority() {
  at "$1" sh -c 'mkdir -p /usr/local/share/ca-certificates && cat >/usr/local/share/ca-certificates/acme.crt' <"$B/api.pem"
}
start_authority() {
  ACME=https://$(address ca):14000/dir
  install_on ca pebble
  openssl req -x509 -newkey rsa:2048 -nodes -days 7 -subj /CN=acme -addext "subjectAltName=IP:$(address ca)" \
    -keyout "$B/api.key" -out "$B/api.pem" 2>/dev/null
  cat "$B/api.pem" "$B/api.key" | at ca tee /etc/pebble.pem >/dev/null
  at ca tee /etc/pebble.json >/dev/null <<END
{"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000", "httpPort": 80, "tlsPort": 443,
  "certificate": "/etc/pebble.pem", "privateKey": "/etc/pebble.pem", "certificateValidityPeriod": 604800,
  "domainBlocklist": ["blocked.example"]}}
END
  at ca systemd-run --quiet --unit pebble -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 -E PEBBLE_AUTHZREUSE=0 pebble -config /etc/pebble.json
  within 30 curl --noproxy '*' -fs --cacert "$B/api.pem" -o "$B/root.pem" "https://$(address ca):15000/roots/0"
}
served_serial() {
  openssl s_client -connect "$(address box):443" -servername shop.example </dev/null 2>/dev/null |
    openssl x509 -noout -serial
}
renews_when_due() {
  local issued renewed
  issued=$(served_serial)
  at box systemctl start grid-balancer-renew
  expect "$issued" served_serial
  # The clock that the script reads is five of seven days ahead.
  at box sh -c 'cat >/usr/local/bin/date && chmod +x /usr/local/bin/date' <<'END'
#!/bin/sh
[ "$*" != +%s ] || set -- -d "5 days" +%s
exec /usr/bin/date "$@"
END
  at box touch /var/lib/grid-balancer/routes/shop.app/acme/lock
  at box systemctl start grid-balancer-renew
  at box rm /usr/local/bin/date
  renewed=$(served_serial)
  [ "$renewed" != "$issued" ] || fail "the certificate was not renewed"
}
released_balancer() {
  tar -xzOf "$REPOSITORY/tests/fixtures/upgrade/30900c1-web.tar.gz" box.tar | tar -xO var/lib/grid-balancer/balancer
}
