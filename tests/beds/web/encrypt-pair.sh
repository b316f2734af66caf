#!/usr/bin/env bash
# bed: a pair is routed only once its tunnel carries TCP, and its consumer works throughout
# needs: root ip nsenter cgroup2 python3 bare
# all: debian-12
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/tunnels.sh
. "$BEDS/support/tunnels.sh"

writes() {
  is OK at web sh -c 'timeout 5 redis-cli -u "$(cat /var/lib/grid/bed/current/services/app/bindings/cache/uri)" SET bed:app:key marker'
}
stays_in_clear() { # CAUSE
  grid 4 push --behind
  says "$1"
  says "still in clear: data <-> web"
  writes || fail "the consumer is cut off"
}
has_no_test_rules() {
  for name in data web; do expect "" at $name sh -c 'ip rule | grep ^39; nft list tables | grep trial'; done
}

tunnel_machines data web
grid 0 init "$B/fresh"
cat >"$MESH/mesh.toml" <<END
mesh = { name = "bed", encrypt = false }
defaults = { user = "root", firewall = true }
nodes = { data.address = "$(address data)", web.address = "$(address web)" }
services.cache = { node = "data", packages = ["redis-server"], provides.kind = "redis" }
services.app = { node = "web", packages = ["redis-tools"], consumes = ["cache"] }
END
grid 0 push --all
start_capture
# This also brings /etc/protocols, which changes the way that nft lists grid's rules.
at data apt-get -qq install iptables netbase >"$OUT" 2>&1
grid 0 status --probe --exit-code

at data sh -ec "iptables -N vpn; iptables -A INPUT -j vpn; iptables -A vpn -i lo -j ACCEPT
  iptables -A vpn -s $BM_NET.0/24 ! -i eth0 -j DROP"
sed -i 's/encrypt = false/encrypt = true/' "$MESH/mesh.toml"
stays_in_clear "port 6379 of data is accepted in clear text, but blocked in the tunnel"
within 5 grep -aq marker "$B/capture"
has_no_test_rules
grid 0 status
says "blocked in the tunnel"

at data sh -ec 'iptables -F vpn; iptables -A OUTPUT -o grid-wg+ -j DROP'
stays_in_clear "port 6379 of data"
seen "a rule in a nested chain, and one for the answers, kept the pair unrouted"

at data iptables -F OUTPUT
at web systemd-run --quiet perl -MIO::Socket::INET -e 'my $server = IO::Socket::INET->new(LocalPort => 9100, Listen => 9); sleep'
at data systemd-run --quiet --unit scraper -p Restart=always bash -c "exec 3<>/dev/tcp/$(address web)/9100 && sleep 600"
at web nft 'table ip own { chain input { type filter hook input priority 0; tcp dport 9100 iifname != eth0 reject with tcp reset; }; }'
stays_in_clear "port 9100 of web is accepted in clear text, but refused in the tunnel"
seen "so did a rule for an undeclared port that the pair was using"

at web nft delete table ip own
at data iptables -A INPUT -p tcp --dport 443 ! -i eth0 -j DROP
grid 0 push --behind
has_no_test_rules
: >"$B/capture"
writes || fail "the consumer is cut off"
cold_reboot web
within 60 writes
grid 0 status --probe --exit-code

at data iptables -A vpn -i grid-wg+ -j DROP
! writes || fail "a routed pair has passed its firewall"
test -s "$B/capture"
! grep -aq marker "$B/capture" || fail "clear text between routed machines"
seen "a rule for an unused port did not, and the routed pair sent no clear text, also after a reboot"
