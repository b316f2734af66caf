#!/usr/bin/env bash
# bed: by default, a machine outside the mesh reaches only SSH, 80 and 443, and no request fails
# needs: root ip nsenter cgroup2 curl openssl python3 bare
# slow
# all: growing neighbours
#
# The default has one application, its balancer and a callee. `growing` has PostgreSQL, a new machine, a move and reboots.
# `neighbours` closes the ports of a running mesh beside ufw, Docker and a second mesh.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"

firewall="" servers='"a"' balancers='"b"' database="" overlap=false more="" public=""
declare_site() {
  cat >"$MESH/mesh.toml" <<END
[mesh]
name = "shop"
[defaults]
user = "root"
${firewall:+firewall = $firewall}
[secrets]
certificate = { command = ["cat", "$B/root.pem"] }
key = { command = ["cat", "$B/key.pem"] }
[nodes]
$(for name in "${MACHINES[@]}"; do echo "$name.address = '$(address "$name")'"; done)
[services.app]
nodes = [$servers]
files = [{ path = "server.pl", source = "server.pl" }]
run.web = ["perl", "server.pl"]
check = { http = "/" }
web = { domains = ["shop.example"], on = [$balancers], certificate = "certificate", key = "key", overlap = $overlap }
END
  [ -z "$database" ] || cat >>"$MESH/mesh.toml" <<END
consumes = ["db"]
[services.db]
node = "$database"
packages = ["postgresql"]
provides = { kind = "postgresql"${public:+, public = $public} }
$more
END
}
push() { declare_site && grid "$1" push --all; }

ipv6() { echo "fd00:99::$(address "$1" | cut -d. -f4)"; }
# Runs a program of this host in the network of a machine, or of `outside`.
inside() { ip netns exec "$BM_PREFIX-$1" "${@:2}"; }
# shellcheck disable=SC2016 # the inner shell expands them
connects() { inside "$1" timeout 2 bash -c ': <>"/dev/tcp/$0/$1"' "$2" "$3" 2>/dev/null; }
listening_ports() { inside "$1" ss -Htln | awk '{ sub(/.*:/, "", $4); print $4 }' | sort -nu; }
# Prints the listening ports of a machine that answer `outside`, over IPv4 or IPv6.
scan() {
  local port
  for port in $(listening_ports "$1"); do
    if connects outside "$(address "$1")" "$port" || connects outside "$(ipv6 "$1")" "$port"; then echo "$port"; fi
  done | xargs
}
start_load() {
  rm -f "$B/stop"
  python3 "$BEDS/support/web_load.py" "$(address b)" shop.example "$B/root.pem" "$B/stop" >>"$B/requests" &
  load=$!
}
stop_load() { touch "$B/stop" && wait "$load"; }
all_closed() { # WHEN
  local name
  for name in "${MACHINES[@]}"; do
    if [[ $balancers == *\"$name\"* ]]; then expect "22 80 443" scan "$name"; else expect 22 scan "$name"; fi
  done
  within 30 test -s "$B/requests"
  ! grep FAILED "$B/requests" >"$OUT" || fail "requests failed $1"
  seen "closed $1; $(wc -l <"$B/requests") requests"
  : >"$B/requests"
}
# Makes the connections from machine $1 to machine $2 come from the address $3.
connect_from() {
  inside "$1" ip address add "$3/24" dev eth0
  inside "$1" ip route add "$(address "$2")" dev eth0 src "$3"
}

one_application() {
  local port action expiry
  push 0
  start_load
  all_closed "after the first push"
  stop_load
  grid 0 status --probe --format prometheus
  expiry=$(date +%s -d "$(openssl x509 -in "$B/root.pem" -noout -enddate | cut -d= -f2)")
  matches "^grid_status_certificate_expiry_timestamp_seconds.*service=\"app-web\". $((expiry / 60 * 60))$"
  port=$(listening_ports a | tail -n 1)
  # The machine's network namespace outlives its reboot.
  at a nft flush ruleset
  bare reboot a
  within 30 connects b "$(address a)" "$port"
  expect 22 scan a
  at a systemctl is-active --quiet grid-firewall.path
  ! at b test -e /usr/sbin/nft || fail "a machine without a port to close got nft"
  expect inactive at a systemctl is-active nftables
  for action in start reload stop; do
    at a systemctl "$action" nftables
    expect 22 scan a
  done
  at a nft flush ruleset
  connects outside "$(ipv6 a)" "$port" || fail "the scan cannot see an open port"
  grid 0 status --probe
  says "table inet grid is missing"
  push 0
  expect 22 scan a
  seen "the rules return after a reboot, after nftables.service and with a repair"

  callee
  earlier_server

  firewall="{ allow = ['$BM_NET.201/30'] }" push 0
  connect_from b a "$BM_NET.200"
  connects b "$(address a)" "$port" || fail "the allowed network is shut out"
  for _ in first repeated; do
    push 4
    says "b could not connect to port $port: the firewall rejected $BM_NET.200"
    connects b "$(address a)" "$port" || fail "the change was not undone"
    expect 22 scan a
  done
  seen "a change that shuts the balancer out is undone"
  firewall=false push 0
  expect "22 $port" scan a
  expect "" at a sh -c 'nft list tables; find /etc -name "grid-firewall*"'
}

# The server takes 4 s to listen, which outlasts the watch of its start.
push_callee() { # STATUS MACHINE ADDRESS [none]
  declare_site
  cat >>"$MESH/mesh.toml" <<END
[services.search]
node = "$2"
files = [{ path = "server.pl", source = "server.pl" }]
run.server = ["sh", "-c", "${start:-sleep 4} && PORT=${listens:-7700} HOST=$3 exec perl server.pl"]
run.indexer = ["sleep", "infinity"]
stopped = [${stopped:+"\"$stopped\""}]
limits.check = "15s"
END
  [ "${4:-}" = none ] || cat >>"$MESH/mesh.toml" <<END
provides = { kind = "custom", port = ${provided:-7700}${public:+, public = $public} }
[services.caller]
node = "a"
consumes = ["search"]
env.SEARCH = "{{ bindings.search.host }}:{{ bindings.search.port }}"
run.main = ["sh", "-c", "echo \$SEARCH >/srv/search && exec sleep infinity"]
${neighbour:-}
END
  grid "$1" push --behind
}
call() { inside a curl --noproxy '*' -fsS --max-time 10 "http://$(at a cat /srv/search)/"; }
callee() {
  local stopped=indexer
  push_callee 0 b ::
  expect ok call
  expect "22 80 443" scan b
  grid 0 status --probe --exit-code
  silent "open to every network"
  seen "a callee admits its caller, and no stranger"

  stopped=server push_callee 4 b ::
  says "nothing listens on port 7700"
  expect ok call
  seen "a stop of the callee's server is undone"

  push_callee 4 b 127.0.0.1
  says "cannot connect to search at $(address b):7700: connection refused"
  says "search listens on port 7700 of the loopback address"
  grid 6 status --probe --exit-code
  says "search listens on port 7700 of the loopback address"
  seen "a callee on the loopback address fails the push and the probe"

  former_ports

  push_callee 0 a ::
  expect "$(address a):7700" at a cat /srv/search
  expect ok call
  expect 22 scan a
  expect "close 7700" at b sh -c 'grep -h "^close 7700" /etc/grid-firewall/*.rules'
  seen "the caller follows a move, and the former port stays closed"

  public=true push_callee 0 a ::
  expect "22 7700" scan a
  grid 0 status --probe --exit-code
  silent "open to every network"
  public=false push_callee 0 a ::
  expect 22 scan a
  seen "a callee opens and closes with its key"

  push_callee 0 a :: none
  within 30 is "22 7700" scan a
  grid 0 status --probe --exit-code
  says "note: a: \`firewall\` leaves these ports open to every network: 7700 (search);"
  says "port = PORT, public = false }"
  seen "the port reopens without provides, and the probe names it"

  push_callee 4 a ::
  says "ports open to every network: 7700 (search on a)"
  expect "22 7700" scan a
  public=false push_callee 0 a ::
  expect 22 scan a
  seen "a port that was open before it was declared stays open, until the probe's advice is followed"
}

# The server was there before the mesh, and has a client that connects only at night.
earlier_server() {
  local process
  at b sh -ec 'apt-get install -qq redis-server </dev/null >/dev/null 2>&1
    sed -i "s/^bind .*/bind 0.0.0.0/; s/^protected-mode .*/protected-mode no/" /etc/redis/redis.conf
    systemctl restart redis-server'
  process=$(at b systemctl show --value --property MainPID redis-server)
  push_cache() { # STATUS [KEY]
    declare_site
    printf '[services.cache]\nnode = "b"\npackages = ["redis-server"]\nlisten = false\nprovides = { kind = "redis"%s }\n' \
      "${2:+, $2}" >>"$MESH/mesh.toml"
    grid "$1" push --behind
  }
  for _ in first repeated; do
    push_cache 4
    says "port 6379 was open before this mesh came"
    expect "22 80 443 6379" scan b
  done
  says "provides.public = true"
  push_cache 0 "public = true"
  expect "22 80 443 6379" scan b
  firewall="{ confirmed = true }" push_cache 4
  says "ports open to every network: 6379 (cache on b)"
  firewall="{ confirmed = true }" push_cache 0 "public = false"
  expect "22 80 443" scan b
  expect "$process" at b systemctl show --value --property MainPID redis-server
  seen "an earlier server kept its clients until its key was set"
}

refuses_strangers() { # PORT
  within 30 connects a "$(address b)" "$1"
  expect "22 80 443" scan b
}
# Prints the markers of port 7700 that b would get with another service that has the keys $1.
markers_with() {
  cp "$MESH/mesh.toml" "$B/declared"
  printf '[services.taker]\nnode = "b"\n%s\n' "$1" >>"$MESH/mesh.toml"
  rm -rf "$B/composed"
  grid 0 compose b --out "$B/composed"
  mv "$B/declared" "$MESH/mesh.toml"
  find "$B/composed" -path '*/grid-firewall/port.*.7700.*' -printf '%f\n' | sort | xargs
}
former_ports() {
  # With a stopped daemon, the callee's own check would test the port.
  local start=true stopped=""
  push_callee 0 b ::
  start=false listens=7701 provided=7701 push_callee 4 b ::
  silent "\`listen\`"
  refuses_strangers 7700
  at b nft flush ruleset
  bare reboot b
  refuses_strangers 7700
  seen "the port stays closed after a failed change, and after a reboot"

  provided=7070 push_callee 4 b ::
  says "search listens on port 7700, so correct"
  grid 4 push --all
  says "search listens on port 7700, so correct"
  refuses_strangers 7700
  seen "a mistyped port opens nothing, and the hint names the right one"

  listens=7701 provided=7701 push_callee 0 b ::
  grid 4 rollback search
  says "search listens on port 7700, so correct"
  refuses_strangers 7700
  grid 0 rollback search --end
  seen "a rollback across a change of the port opens nothing"

  neighbour='[services.metrics]
node = "b"
files = [{ path = "server.pl", source = "server.pl" }]
env.PORT = "7070"
run.server = ["perl", "server.pl"]' listens=7702 provided=7702 push_callee 0 b ::
  grid 0 status --probe --exit-code
  says "metrics listens on port 7070, which \`firewall\` keeps closed as a former port of search"
  expect port.callee.7700.search markers_with ""
  expect port.callee.7700.taker markers_with "provides = { kind = 'custom', port = 7700 }"
  expect "port.callee.7700.search port.callee.7700.taker" markers_with \
    "provides = { kind = 'custom', port = 7700, host = 'elsewhere.example' }"
  expect port.web.7700.taker markers_with "run.web = ['true']
check.http = '/'
web = { domains = ['taker.example'], on = 'b', https = false, port = 7700 }"
  expect "" markers_with "image = { name = 'taker.example/taker:1', port = 80, publish = '0.0.0.0:7700' }"
  expect "" markers_with "run.api = { command = ['true'], socket = 7700 }"
  expect "" markers_with "run.api = { command = ['true'], socket = '[::]:7700' }"
  expect port.callee.7700.search markers_with "run.api = { command = ['true'], socket = '[::1]:7700' }"
  expect port.callee.7700.search markers_with "[services.search.run.api]"$'\n'"command = ['true']"$'\n'"socket = 7700"
  expect "" markers_with $'[signals]\nmode = "poll"\nport = 7700'
  expect "" markers_with $'[signals]\nrouting.agent = "0.0.0.0:7700"'
  expect port.callee.7700.search markers_with $'[signals]\nport = 7700'
  seen "the probe names another listener on a former port, and a declaration releases the port"
}

growing() {
  local name
  database=b overlap=true
  push 0
  start_load
  all_closed "after the first push"
  ! connects c "$(address b)" 5432 || fail "a machine without a consumer is admitted"
  servers='"a", "c"' balancers='"b", "c"'
  declare_site
  grid 0 push c
  all_closed "with a new machine"
  database=c
  declare_site
  grid 0 move db --yes
  listening_ports b | grep -qx 5432 || fail "the former server has stopped, so the scan proves nothing"
  all_closed "after a database move"
  stop_load
  for name in a b c; do
    # The machine's network namespace outlives its reboot.
    at "$name" nft flush ruleset
    [ "$name" = b ] || at "$name" systemctl enable --quiet nftables
    bare reboot "$name"
  done
  within 60 probes_are_healthy
  start_load
  all_closed "after reboots, with and without nftables.service"
  servers='"c"'
  push 0
  within 10 is_shut_out a c
  all_closed "after a machine has left"
  connect_from a c "$BM_NET.200"
  servers='"a", "c"'
  push 4
  says "the firewall rejected $BM_NET.200"
  ! at a test -e /var/lib/grid/shop/current/services/app || fail "a consumer started although it is shut out"
  all_closed "although a new machine has another address"
  more="listen.from = ['$BM_NET.200', '$(address c)']"
  push 0
  all_closed "with listen.from"
}
is_shut_out() { ! connects "$1" "$(address "$2")" 5432; }

# A second mesh with a consumer on c, and the server on a.
push_second_mesh() { # DEFAULTS [PROVIDES]
  mkdir -p "$B/second"
  cat >"$B/second/mesh.toml" <<END
mesh.name = "second"
defaults = { user = "root"$1 }
nodes = { a.address = "$(address a)", c.address = "$(address c)" }
services.db = { node = "a", packages = ["postgresql"], provides = { kind = "postgresql"${2-} } }
[services.report]
node = "c"
consumes = ["db"]
check = ["bash", "-c", ": <>/dev/tcp/$(address a)/5432"]
END
  MESH=$B/second grid 0 push --all
}
other_tables() { at a nft --stateless list ruleset 2>/dev/null | sed '/^table inet grid/,/^}/d'; }
neighbours() {
  local tables network
  database=a public=false more='[services.cache]
node = "a"
packages = ["redis-server"]
provides = { kind = "redis", public = false }'
  firewall=false push 0
  [[ $(scan a) == "22 5432 6379 "* ]] || fail "the ports are not open with firewall = false"
  allow_containers a
  program_layer "$B/shell" /usr/bin/bash
  tar -cC "$B/shell" . | at a sh -ec '
    echo "{\"storage-driver\": \"vfs\"}" >/etc/docker/daemon.json
    apt-get install -qq ufw docker.io nftables </dev/null
    ufw allow proto tcp to any port 22,1024:32000
    ufw --force enable
    docker import - shell
    docker network create own' >"$OUT" 2>&1 || fail "ufw or Docker did not start"
  tables=$(other_tables)
  start_load

  grid 0 issue db/reports --outside
  # shellcheck disable=SC2016 # the inner shell expands them
  ip netns exec "$BM_PREFIX-outside" bash -c 'exec 3<>"/dev/tcp/$0/6379" && touch "$1/connected"
    until [ -e "$1/closed" ]; do sleep 0.2; done; echo PING >&3; head -n 1 <&3' "$(address a)" "$B" >"$B/answer" &
  within 10 test -e "$B/connected"
  firewall="{ allow = ['fd01::/64', '192.0.2.0/24'] }" push 4
  says "port 6379 has connections from $BM_NET.99"
  says "port 5432 has manually issued accounts: db/reports"
  says "confirmed = true"
  silent "$(address b)"
  connects outside "$(address a)" 5432 || fail "a port was closed without a decision"
  firewall="{ confirmed = true }" push 0
  touch "$B/closed"
  within 10 grep -q NOAUTH "$B/answer"
  firewall=true push 0
  all_closed "after the decision, except for an established connection"
  expect "$tables" other_tables
  for network in bridge own; do
    at a docker run --rm --network "$network" shell /usr/bin/bash -c ": <>/dev/tcp/$(address a)/5432"
  done
  at a sh -c 'ufw reload && systemctl restart docker' >"$OUT" 2>&1 || fail "ufw or Docker did not restart"
  all_closed "beside ufw and Docker"

  is_shut_out c a || fail "c is admitted without a consumer"
  push_second_mesh ", firewall = false"
  all_closed "beside a mesh without a firewall"
  push_second_mesh ", firewall = true" ", public = false"
  all_closed "beside a mesh with the key"
  push_second_mesh ", firewall = false"
  probes_are_healthy || fail "the second mesh has damaged the rules"
  all_closed "after that mesh has dropped the key"
}

if [ "${BED_VARIANT:-}" ]; then machines a b c; else machines a b; fi
ip netns add "$BM_PREFIX-outside"
apart_close() { ip link delete "${BM_PREFIX}99"; ip netns delete "$BM_PREFIX-outside"; }
ip link add "${BM_PREFIX}99" master "${BM_PREFIX}0" up type veth peer name eth0 netns "$BM_PREFIX-outside"
echo "$BM_NET.99" >"$B/outside.address"
inside outside ip address add "$BM_NET.99/24" dev eth0
inside outside ip link set eth0 up
for name in outside "${MACHINES[@]}"; do inside "$name" ip address add "$(ipv6 "$name")/64" dev eth0 nodad; done
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=shop.example \
  -addext subjectAltName=DNS:shop.example -keyout "$B/key.pem" -out "$B/root.pem" 2>/dev/null
grid 0 init "$B/fresh"
cat >"$MESH/server.pl" <<'END'
# Each request needs a new connection from the balancer, and one to the database.
use IO::Socket::IP;
$SIG{CHLD} = "IGNORE";
my $listener = IO::Socket::IP->new(LocalHost => $ENV{HOST} // "::", LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
my ($database) = $ENV{DATABASE_URL} =~ m{@([^/]+)};
while (my $client = $listener->accept) {
  next if fork;
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  read $client, my $body, $1 if $head =~ /content-length: (\d+)/i;
  my $status = !$database || IO::Socket::IP->new($database) ? 200 : 500;
  print $client "HTTP/1.1 $status -\r\nconnection: close\r\ncontent-length: 2\r\n\r\nok";
  exit;
}
END
case ${BED_VARIANT:-} in
  growing) growing ;;
  neighbours) neighbours ;;
  *) one_application ;;
esac
