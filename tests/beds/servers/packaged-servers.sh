#!/usr/bin/env bash
# bed: a new nginx or Apache makes way for the balancer, a missing unit fails before the drain, and sshd's penalty is named
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

edit() { sed -i "$1" "$MESH/mesh.toml"; }
visit() { get box / --header "Host: $1.example"; }
# Boots a new machine, and declares the site `plain` and the input's services.
start_with() {
  bare_close
  MACHINES=()
  rm -rf "$MESH/.grid" "$HOME/.ssh/known_hosts"
  machines box
  cat >"$MESH/mesh.toml" <<END
[mesh]
name = "bed"
[nodes]
box = { address = "$(address box)", user = "root", firewall = false }
[services.plain]
node = "box"
packages = ["php-cli"]
files = [{ path = "index.html", content = "plain" }]
run.web = ["sh", "-c", "exec php -S 127.0.0.1:\$PORT"]
check.http = "/"
web = { domains = ["plain.example"], https = false }
END
  cat >>"$MESH/mesh.toml"
}
both_serve() {
  grid 0 push box
  silent "which no service uses"
  expect plain visit plain
  expect packaged visit packaged
  bare reboot box
  within 60 is plain visit plain
  within 60 is packaged visit packaged
}

grid 0 init "$B/fresh"
start_with <<'END'
[services.packaged]
node = "box"
packages = ["apache2"]
files = [{ path = "/etc/apache2/ports.conf", content = "Listen 8080" }, { path = "/etc/apache2/sites-enabled/own.conf", content = "DocumentRoot /var/www/html" },
  { path = "/var/www/html/index.html", content = "packaged" }]
apply = ["systemctl", "reload", "apache2"]
check.http = "/"
web = { domains = ["packaged.example"], https = false, port = 8080 }
END
both_serve
seen "Apache, whose port changes with its files, was running for its own apply"

start_with <<'END'
[services.packaged]
node = "box"
packages = ["nginx"]
files = [
  { path = "/etc/nginx/sites-enabled/default", absent = true },
  { path = "/etc/nginx/conf.d/own.conf", content = "server { listen 8080; return 200 packaged; }" },
]
units = ["nginx"]
check.http = "/"
web = { domains = ["packaged.example"], https = false, port = 8080 }
END
both_serve
seen "nginx, whose default site leaves with its files, made way for the balancer"

edit 's/^units = .*/units = ["nginx", "helper@one"]/'
grid 4 push box
says "the unit helper@one.service is missing"
silent "rolled back"
edit '/own.conf/a { path = "/etc/systemd/system/helper@.service", content = "[Service]\\nExecStart=sleep infinity" },'
grid 0 push box
at box systemctl mask --quiet nginx
grid 4 push box
says "the unit nginx.service is missing or masked"
silent drained
expect packaged visit packaged
at box systemctl unmask --quiet nginx
seen "a missing or masked unit failed before the drain, and one from the service's files was accepted"

ssh-keygen -q -t ed25519 -N '' -f "$B/other"
mv "$B/other" "$HOME/.ssh/id_ed25519"
is_penalised() { grid 4 push box && grep -q PerSourcePenalties "$OUT"; }
within 60 is_penalised
says "Not allowed at this time"
seen "after some pushes with a wrong key, sshd's penalty was named"
