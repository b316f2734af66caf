#!/usr/bin/env bash
# bed: twenty services on one machine restart together, after one reload of systemd, and roll back together
# needs: root ip nsenter cgroup2 bare
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

reloads() { at box journalctl --quiet --grep '^Reloading finished' _PID=1 | wc -l; }
deploy() { # EXIT_CODE VERSION
  echo "$2" >"$MESH/version"
  at box truncate --size 0 /srv/events
  grid "$1" push --behind
  at box cat /srv/events >"$B/events"
}
all_run() { expect 20 at box pgrep -cfx "$1 infinity"; }
most_in_flight() { awk '/^start s.[^05]/ && ++count > most { most = count } /^checked/ { count-- } END { print most }' "$B/events"; }

machines box
grid 0 init "$B/fresh"
cat >"$MESH/mesh.toml" <<END
mesh.name = "bed"
nodes.box = { address = "$(address box)", user = "root", firewall = false }
[services.cache]
node = "box"
packages = ["redis-server"]
provides.kind = "redis"
END
grid 0 push --all
cat >"$MESH/main.sh" <<'END'
read -r version <version
echo "start $1 $version" >>/srv/events
case $version in
"breaks-$1" | breaks-all) echo "$1 is broken" && exit 1 ;;
"late-$1") for ((end = SECONDS + 5; SECONDS < end; )); do :; done && echo "$1 is broken" && exit 1 ;;
"slow-$1") trap 'sleep 5; echo "stopped $1" >>/srv/events; exit' TERM && while :; do sleep 0.2; done ;;
esac
exec -a "$version" sleep infinity
END
for name in s{01..20}; do
  cat >>"$MESH/mesh.toml" <<END
[services.$name]
node = "box"
consumes = ["cache"]
files = [{ path = "version", source = "version" }, { path = "main.sh", source = "main.sh" }]
run.main = ["bash", "main.sh", "$name"]
END
  # The watch stands for the check of the others.
  [[ $name = s?[05] ]] || echo "check = ['sh', '-c', 'echo checked $name >>/srv/events']" >>"$MESH/mesh.toml"
done
earlier=$(reloads)
deploy 0 first
deploy 0 second
all_run second
expect $((earlier + 1)) reloads
expect $'start s01 second\nchecked s01' head -n 2 "$B/events"
[ "$(most_in_flight)" -gt 1 ] || fail "the services restarted in turn"
seen "one reload served two pushes; the first service went alone, and then up to $(most_in_flight) together"

deploy 4 breaks-all
expect "" grep "^start s[^0]\|^start s0[^1]" "$B/events"
all_run second
for version in breaks-s07 late-s20; do
  name=${version#*-}
  deploy 4 "$version"
  says "$name is broken"
  says "grid.bed.$name.main.service exited"
  all_run second
done
seen "a bad shared change disturbed one service, and the failure of any one returned all to the old release"

deploy 0 slow-s05
deploy 0 second
expect $'stopped s05\nstart s05 second' grep s05 "$B/events"
all_run second
seen "a service that was slow to stop started once"

at box sh -c 'REDISCLI_AUTH=$(cat /etc/grid-servers/redis-6379/password) redis-cli CONFIG SET maxclients 2' >/dev/null
grid 0 rotate --cut cache/s{01..20}
deploy 0 second
expect 2 grep -c ^start <(head -n 2 "$B/events")
seen "after a cut, no service waited for the first"

expect 20 grep -c "logged in to cache" "$OUT"
bare reboot box
within 60 is 20 at box pgrep -cfx "second infinity"
seen "twenty logins passed on a server with room for two connections, and all services returned after a reboot"
