#!/usr/bin/env bash
# bed: hosts change to the addresses of a private network, and their firewalls and PostgreSQL refuse no request meanwhile
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

machines box web
# The controller's bridge carries both networks.
private() { echo "10.$((${BM_NET:3:3} + 40)).${1#10.*.}"; }
ip address add "$(private "$BM_NET.1")/24" dev "${BM_PREFIX}0"
for name in box web; do
  second=$(private "$(address $name)")
  ip -n "$BM_PREFIX-$name" address add "$second/24" dev eth0
  sed -i "s/^$(address $name) /$second,&/" "$HOME/.ssh/known_hosts"
done
grid 0 init "$B/fresh"
cp "$BEDS/support/guide/server.pl" "$MESH/"
cat >"$MESH/mesh.toml" <<END
mesh.name = "shop"
defaults = { user = "root", firewall = true }
nodes.box.address = "$(address box)"
nodes.web.address = "$(address web)"

[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql" }

[services.cache]
node = "box"
packages = ["redis-server"]
provides = { kind = "redis" }

[services.app]
nodes = ["box", "web"]
rollout = { waves = [1] }
consumes = ["db", "cache"]
packages = ["postgresql-client"]
user = "app"
persist = ["uploads/"]
files = [{ path = "server.pl", source = "server.pl" }]
migrate = ["sh", "-c", 'psql "\$DATABASE_URL" -c "CREATE TABLE IF NOT EXISTS visits (id int)"']
run.web = ["perl", "server.pl"]
check = { http = "/rows" }
web = { domains = ["shop.example"], https = false, overlap = true, on = "box" }
END
grid 0 push --all

# Each request opens a new connection to the database.
until [ -e "$B/stop" ]; do
  get box /1 --request POST --header 'Host: shop.example' --write-out '%{http_code}\n' >>"$B/answers" 2>&1 || :
  sleep 0.2
done &
admits_old_address() { at box sh -c 'nft list chain inet grid input; cat /etc/postgresql/*/main/pg_hba.conf' | grep -F "$(address web)" >/dev/null; }
change() { # EDIT EXIT COMMAND...
  sed -i "$1" "$MESH/mesh.toml"
  grid "${@:2}"
  ! grep -E ' behind|clone|copying|not copy|DNS|remain' "$OUT" || fail "the output speaks of another host"
  expect 200 sort -u "$B/answers"
}
forget() {
  for name in box web; do grid 0 forget $name --left-behind --yes; done
  grid 0 push --behind
  grid 0 status --probe --exit-code
  silent "still admitted"
}

# The balancer would connect from an address that is not declared yet, so its route waits.
change "s/$(address web)/$(private "$(address web)")/" 4 push --behind
says "$(private "$(address box)")"
silent "is down"
silent "earlier rules again"
says "web is still admitted from $(address web)"
change "s/$(address box)/$(private "$(address box)")/" 0 move
admits_old_address
forget
! admits_old_address || fail "the forgotten address is still admitted"
change "s/$(private "$BM_NET")/$BM_NET/" 0 push --all
forget
touch "$B/stop"
wait
expect 200 sort -u "$B/answers"
seen "the addresses changed one by one, and back in one edit; none of $(wc -l <"$B/answers") requests failed"
