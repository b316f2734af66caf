#!/usr/bin/env bash
# bed: a rented server's web servers, NAT, certificate authority, disk and memory are repaired, or named with their remedy
# needs: root ip nsenter cgroup2 curl openssl busybox bare
# slow
# tier: all
# all: docker
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
# shellcheck source=tests/beds/support/engines.sh
. "$BEDS/support/engines.sh"

site_service() { # NAME WEB
  cat <<END
[services.$1]
node = "box"
files = [{ path = "busybox", source = "base/bin/busybox", mode = "0755" }, { path = "index.html", content = "$1" }]
run.web = ["sh", "-c", "exec ./busybox httpd -f -p \$PORT"]
check.http = "/"
web = { $2 }
END
}
add_machine() { printf '[nodes.%s]\naddress = "%s"\nuser = "root"\nfirewall = false\n' "$1" "$(address "$1")" >>"$MESH/mesh.toml"; }
unit_state() { at box sh -c "systemctl is-enabled $1; systemctl is-active $1" | xargs; }
new_mesh_with_tables() { new_mesh "$1" && edit_mesh '/^\[nodes\]/d; /^box = /{s/, /\n/g; s/box = { \(.*\) }/[nodes.box]\n\1/}'; }

web_servers() {
  new_mesh ports < <(site_service shop 'domains = ["shop.example"], https = false' && echo 'packages = ["apache2"]')
  grid 0 push --all
  says "disabled apache2.service, which no service uses"
  expect "disabled inactive" unit_state apache2
  expect shop get box / --header 'Host: shop.example'
  seen "Apache, which started before the first route, made way for the balancer"

  cp "$MESH/mesh.toml" "$B/mesh.toml"
  printf '[services.pages]\nnode = "box"\npackages = ["nginx"]\nunits = ["nginx"]\n' >>"$MESH/mesh.toml"
  grid 4 push --all
  expect "disabled inactive" unit_state nginx
  echo 'files = [{ path = "/etc/nginx/sites-available/default", content = "server { listen 8080; }" }]' >>"$MESH/mesh.toml"
  grid 0 push --all
  expect "enabled active" unit_state nginx
  grid 0 status --probe --exit-code
  cp "$B/mesh.toml" "$MESH/mesh.toml"
  grid 0 push --all
  expect "disabled inactive" unit_state nginx
  seen "neither a rollback nor a removal left nginx enabled with its default site"

  # Without the records, these servers are the operator's.
  at box sh -ec 'rm -r /var/lib/grid/ports/setup/.units; cp /etc/haproxy/haproxy.cfg /root
    printf "frontend own\n  bind 127.0.0.1:8081,*:80\n" >>/etc/haproxy/haproxy.cfg; systemctl disable --quiet haproxy
    printf "[Socket]\nListenStream=80\n[Install]\nWantedBy=sockets.target\n" >/etc/systemd/system/own.socket'
  local unit
  for unit in apache2.service nginx.service haproxy.service own.socket; do
    at box systemctl enable "$unit" 2>/dev/null
    grid 6 status --probe --exit-code
    says "$unit is set to take the balancer's port 80 at the next boot"
    if [ $unit = apache2.service ]; then
      printf '[services.note]\nnode = "box"\nfiles = [{ path = "note", content = "" }]\n' >>"$MESH/mesh.toml"
      grid 4 push --behind
      says 'run `systemctl disable apache2.service`'
      expect "enabled inactive" unit_state apache2
    fi
    at box systemctl disable "$unit" 2>/dev/null
  done
  at box sh -ec 'sed -i "s/^Listen 80/Listen 8082/" /etc/apache2/ports.conf; cp /root/haproxy.cfg /etc/haproxy
    sed -i "s/80 default/8083 default/" /etc/nginx/sites-available/default; systemctl enable apache2 nginx haproxy' 2>/dev/null
  grid 0 push --all
  grid 0 status --probe --exit-code
  seen "the operator's servers and socket were only reported, and only on the balancer's ports"
  remove_services shop note
  at box test ! -e /etc/needrestart/conf.d/grid.conf
}

# Stages Let's Encrypt's answers in front of Pebble, which has neither. Each file in /run/answers is used once.
stage_answers() {
  at "$1" install /dev/stdin /usr/local/bin/curl <<'END'
#!/bin/bash
arguments=("$@")
while [ $# != 0 ]; do
  case $1 in -o) body=$2 ;; -D) headers=$2 ;; */chalZ/*) kind=challenge ;; */finalize-order/*) kind=finalize ;; esac
  shift
done
answer=$(ls /run/answers/"${kind-none}".* 2>/dev/null | head -n 1)
[ "$answer" ] || exec /usr/bin/curl "${arguments[@]}"
mv "$answer" "$body" && : >"$headers" && printf %s "${answer##*.}"
END
  at "$1" mkdir -p /run/answers
}
answer() { # MACHINE FILE TYPE DETAIL
  printf '{\n  "type": "urn:ietf:params:acme:error:%s",\n  "detail": "%s"\n}\n' "$3" "$4" | at "$1" tee "/run/answers/$2" >/dev/null
}
has_certificate() { # MACHINE DOMAIN
  expect shop curl --noproxy '*' -sS --max-time 30 --cacert "$B/root.pem" --connect-to "::$(address "$1"):" "https://$2/"
}
certificates() {
  local machine
  start_authority
  point shop.example box
  point www.shop.example box
  for machine in box ca; do
    trust_authority $machine
    at $machine sh -c '! command -v update-ca-certificates || update-ca-certificates' >/dev/null 2>&1
    stage_answers $machine
  done
  new_mesh_with_tables orders < <(site_service shop \
    "domains = ['shop.example'], email = 'ops@shop.example', acme = '$ACME', on = ['box', 'ca']")
  add_machine ca
  answer ca challenge.1.409 conflict "Authorization is already being validated"
  answer ca challenge.2.409 conflict "Authorization is already being validated"
  answer box challenge.1.400 malformed "Unable to update challenge :: authorization must be pending"
  grid 0 push --all
  for machine in box ca; do
    expect "" at $machine ls /run/answers
    has_certificate $machine shop.example
  done
  seen "two balancers got their certificates, although the authority said that each was in the other's way"

  point new.shop.example box
  edit_mesh "s/'shop.example'/&, 'www.shop.example', 'new.shop.example'/"
  answer box finalize.1.403 caa "Error finalizing order :: rechecking caa: While processing CAA for www.shop.example:\
 CAA record for shop.example prevents issuance"
  grid 4 push --all
  says "failed to order a certificate for www.shop.example"
  silent "DNS record"
  says "next: fix \`web\` of shop"
  has_certificate box new.shop.example
  seen "a failed CAA recheck left out only its own name"

  at ca sed -i.dns 's/^hosts:.*/hosts: files/' /etc/nsswitch.conf
  edit_mesh "s/'new.shop.example'/&, 'absent.shop.example'/"
  grid 4 push --all
  says "finds no address for absent.shop.example: add a DNS record"
  says "the route of shop on box, ca is up to date, but has failed its health test"
  silent "fix shop-web"
  cp "$OUT" "$B/advice"
  grid 6 status --probe --exit-code
  says "finds no address for absent.shop.example"
  point absent.shop.example box
  cp "$B/advice" "$OUT"
  follow_advice 0 push
  has_certificate box absent.shop.example
  at ca mv /etc/nsswitch.conf{.dns,}
  seen "a domain without a DNS record was named, and the advised push got its certificate"
  remove_services shop
}

# Stages a cloud: the declared address is that of `ca`, which forwards only SSH to the machine.
bindings() {
  install_on ca socat nftables
  at ca systemd-run --quiet socat TCP-LISTEN:2222,fork,reuseaddr "TCP:$(address box):22"
  at ca nft 'table inet cloud { chain input { type filter hook input priority 0; tcp dport 5432 drop; }; }'
  echo "[$(address ca)]:2222 $(at box cut -d' ' -f1,2 /etc/ssh/ssh_host_ed25519_key.pub)" >>"$HOME/.ssh/known_hosts"
  new_mesh_with_tables cloud <<'END'
[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql" }
[services.app]
node = "box"
consumes = ["db"]
END
  edit_mesh "s/^address = .*/address = \"$(address ca)\"\nport = 2222/"
  grid 0 push --all
  says "warning: app on box: cannot connect to db at $(address ca):5432: timed out"
  says 'set `host = "127.0.0.1"` in `provides` of db'
  grid 0 push --behind
  silent "cannot connect"

  printf '[services.worker]\nnode = "ca"\nconsumes = ["db"]\ncheck = ["false"]\nlimits.check = "1s"\n' >>"$MESH/mesh.toml"
  add_machine ca
  grid 4 push --all
  says "warning: worker on ca: cannot connect to db"
  says "in a private network, or admit ca to port 5432 in the cloud's firewall"
  at ca nft delete table inet cloud
  at ca systemd-run --quiet socat TCP-LISTEN:5432,fork,reuseaddr "TCP:$(address box):5432"
  edit_mesh '/^check = /d'
  grid 0 push --all
  silent "cannot connect"
  seen "each new binding that led nowhere was named with its remedy, also after a failed send"
}

reaches_outside() { at box "$engine" exec grid.egress.app.web timeout 5 nc "$(address ca)" 22 </dev/null 2>/dev/null | grep -c SSH; }
# Stages Ubuntu 22.04's podman, which writes a CNI version that its plugins reject.
stage_podman_3() {
  at box install /dev/stdin /usr/local/bin/podman <<'END'
#!/bin/sh
file=/etc/cni/net.d/grid.egress.app.conflist
is_rejected() { grep -qs '"1.0.0"' $file; }
case " $* " in
*" --version "*) echo "podman version 3.4.4" && exit ;;
*" network create "*) mkdir -p ${file%/*} && echo '{ "cniVersion": "1.0.0" }' >$file ;;
*" network ls "*) ! is_rejected || echo "Error validating CNI config file $file: [plugin bridge does not support config version]" >&2 ;;
*" --network grid.egress.app "*) ! is_rejected || exit 125 ;;
esac
exec /usr/bin/podman "$@"
END
}
containers() {
  install_engine box
  build_on box
  new_mesh egress <<'END'
[services.app]
node = "box"
image = { build = ".", port = 80, publish = 8090 }
run.web = ["{image}"]
END
  dockerfile 'CMD ["httpd", "-f", "-p", "80"]' >"$MESH/Dockerfile"
  [ $engine != podman ] || stage_podman_3
  grid 0 push --all
  [ $engine != podman ] || at box sh -c 'grep -q 0.4.0 /etc/cni/net.d/grid.egress.app.conflist && rm /usr/local/bin/podman'
  expect 1 reaches_outside
  grid 0 status --probe --exit-code
  local started
  started=$(at box systemctl show --property InvocationID grid.egress.app.web)

  at box systemctl start nftables
  expect 0 reaches_outside
  grid 6 status --probe --exit-code
  says "its containers reach no other host"
  grid 0 push box
  says "restored the NAT rule"
  expect 1 reaches_outside
  grid 0 status --probe --exit-code
  seen "the probe saw that nftables.service had cut the container off, and a push restored its way out"

  install_on box needrestart
  at box sh -ec 'libc=$(readlink -f /lib/*/libc.so.6); cp "$libc" "$libc.new"; mv "$libc.new" "$libc"; needrestart -r a' >"$OUT" 2>&1
  says grid.egress.app.web
  expect "$started" at box systemctl show --property InvocationID grid.egress.app.web
  seen "neither that push nor needrestart restarted the container"

  [ $engine = podman ] || return 0
  install_on box ufw
  at box sh -ec 'ufw allow 22; ufw --force enable' >/dev/null 2>&1
  expect 0 reaches_outside
  grid 0 status --probe --exit-code
  says "ufw keeps its containers from other hosts"
  at box sh -c "$(grep -o 'ufw route allow from [0-9./]*' "$OUT")" >/dev/null
  grid 0 status --probe --exit-code
  silent ufw
  expect 1 reaches_outside
  at box ufw disable >/dev/null
  seen "the probe named the rule that ufw lacked"
}

machine_health() {
  at box mount --mkdir -t tmpfs -o size=20m,nr_inodes=400 tmpfs /var/lib/grid/health
  new_mesh health <<'END'
[services.app]
node = "box"
build = ["sh", "-c", "[ ! -e /run/is-short ] || { echo oom_kill 8 >/run/vmstat; kill -KILL $$; }"]
END
  # Stages the kernel's counter and message. No memory is exhausted.
  at box sh -ec 'echo oom_kill 7 >/run/vmstat; mount --bind /run/vmstat /proc/vmstat; touch /run/is-short'
  grid 4 push --all
  says "the kernel killed a process for lack of memory"
  silent 'fix `build`'
  grid 4 push --all
  says "exited with 137"
  silent "lack of memory"
  at box sh -c 'umount /proc/vmstat; rm /run/is-short'
  grid 0 push --all
  grid 0 status --probe --exit-code
  silent "/var/lib/grid/health has only"
  silent "lack of memory"
  echo "Out of memory: Killed process 812 (postgres) total-vm:220480kB" | at box systemd-cat --identifier kernel
  at box sh -c 'cd /var/lib/grid/health; cat /dev/zero >full; seq 400 | xargs touch; journalctl --sync' 2>/dev/null
  grid 0 status --probe --exit-code
  says "warning: /var/lib/grid/health has only 0 of 20 MiB free"
  says "has only 0 of 400 inodes free"
  says "warning: the kernel killed postgres for lack of memory"
  at box sh -c "$(grep -o 'journalctl -t kernel[^`]*' "$OUT")" | grep -c postgres >/dev/null
  grid 0 status --probe --json
  says '"machine_warnings"'
  seen "a full disk and an out-of-memory kill were warnings, and a killed build named the memory"

  # Stages cloud-init's entry for root.
  at box sed -i.own '1s/^/command="echo '\''Please login as the user \\"admin\\" rather than the user \\"root\\".'\'';echo;sleep 1;exit 142" /' \
    /root/.ssh/authorized_keys
  grid 4 push --all
  says 'set `user = "admin"` and `become = "sudo"`'
  at box mv /root/.ssh/authorized_keys.own /root/.ssh/authorized_keys
  seen "a cloud image's refusal of root named the login"
}

machines box ca
if [ $engine = podman ]; then
  scenarios machine_health web_servers certificates bindings containers
else
  scenarios containers
fi
