#!/usr/bin/env bash
# bed: a live mesh with `encrypt`, workers and two providers upgrades without a failed request or a provider's restart
# needs: root ip nsenter cgroup2 curl busybox redis-server /dev/net/tun bare
# tier: all
#
# GRID_BASELINE=PROGRAM, which is b2ef576b or later, deploys the mesh. Without it, the bed tests repeated pushes.
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
# shellcheck source=tests/beds/support/engines.sh
. "$BEDS/support/engines.sh"
# shellcheck source=tests/beds/support/tunnels.sh
. "$BEDS/support/tunnels.sh"

visit() { get web / -H 'Host: shop.example'; }
keep_visiting() {
  until [ -e "$B/stop" ]; do
    visit >>"$B/responses" 2>>"$B/failures" || :
    sleep 0.1
  done
}
restarts() { at "$1" journalctl --quiet --since "@$deployed" --output cat --unit "$2" | grep -c '^Started' || :; }
finished_jobs() { at web sort -n /srv/done; }

tunnel_machines data web
install_engine web
# b2ef576b reports a changed firewall if this package arrives later.
at data apt-get -qq update
for name in data web; do apt_install $name netbase; done
grid 0 init "$B/fresh"
busybox_layer "$B/base"
program_layer "$B/base" /usr/bin/redis-server /usr/bin/redis-cli /usr/bin/awk
rm "$B/base/bin/awk"
oci_layout "$MESH/oci" '{"Env": ["PATH=/bin:/usr/bin"]}' "$B/base"
# Each request uses both providers, and queues a job through the tunnel.
cat >"$MESH/shop.py" <<'END'
import os, signal, redis
queue, counter = (redis.from_url(open(f"bindings/{name}/uri").read()) for name in ("queue", "counter"))

def application(environment, respond):
    job = b""
    if environment["PATH_INFO"] == "/":
        job = b"%d\n" % counter.incr("bed:app:count")
        queue.rpush("bed:app:jobs", job)
    respond("200 OK", [])
    return [job]

if __name__ == "__main__":
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    done = os.open("/srv/done", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    while not signal.sigpending():
        if entry := queue.blpop("bed:app:jobs", 1):
            os.write(done, entry[1])
END
cat >"$MESH/mesh.toml" <<END
mesh = { name = "bed", encrypt = true }
defaults = { user = "root", firewall = true }
nodes.data.address = "$(address data)"
nodes.web.address = "$(address web)"
[services.queue]
node = "data"
packages = ["redis-server"]
provides = { kind = "redis", data = true }
[services.counter]
node = "web"
image = { path = "oci", port = 6379 }
persist = ["/data/"]
run.server = ["sh", "-c", "touch /data/users.acl && exec redis-server --aclfile /data/users.acl --protected-mode no"]
provides = { kind = "redis", host = "127.0.0.1", port = 6380 }
[services.app]
node = "web"
packages = ["gunicorn", "python3-redis"]
consumes = ["queue", "counter"]
files = [{ path = "shop.py", source = "shop.py" }]
run.web = ["gunicorn", "shop"]
run.first = ["python3", "shop.py"]
run.second = ["python3", "shop.py"]
check.http = "/health"
web = { domains = ["shop.example"], https = false, overlap = true }
END
at web mkdir /srv/album
cat >>"$MESH/mesh.toml" <<'END'
[services.album]
node = "web"
image = { path = "oci", network = "host", options = ["--user=app", "--cap-drop=ALL", "--volume=/srv/album:/photos"] }
persist = ["/data/"]
run.server = ["sleep", "1d"]
END
# Releases before 095922ea have no `image.options`.
"${GRID_BASELINE:-$GRID}" --mesh "$MESH" check >/dev/null 2>&1 || edit_mesh 's/, options = .*/ }/'
GRID=${GRID_BASELINE:-$GRID} grid 0 push --all
echo '# second version' >>"$MESH/shop.py"
GRID=${GRID_BASELINE:-$GRID} grid 0 push --behind
sleep 1
deployed=$EPOCHSECONDS
keep_visiting &
visitor=$!

grid 0 push --all
grid 0 push --all
grid 0 status --probe --exit-code
# An upgrade from a release before 0.1.7 may restart an application once.
case $("${GRID_BASELINE:-$GRID}" --version) in "grid 0.1."[0-6]) allowed=1 ;; *) allowed=0 ;; esac
for unit in web first second; do
  [ "$(restarts web grid.bed.app.$unit)" -le $allowed ] || fail "app.$unit restarted more than $allowed times"
done
seen "two pushes after $("${GRID_BASELINE:-$GRID}" --version) restarted $(restarts web 'grid.bed.app.*') of the application's processes"

grid 0 rotate queue/app counter/app
grid 0 push --behind
[ "$(restarts web grid.bed.app.first)" -ge 1 ] || fail "the journal does not show the rotation's restart"
before=$(restarts web grid.bed.app.first)
grid 0 rollback app
[ "$(restarts web grid.bed.app.first)" -gt "$before" ] || fail "the rollback restarted nothing"
expect 0 at web sh -c 'grep -c "second version" /var/lib/grid/bed/current/services/app/shop.py || :'
grid 0 backup queue "$B/queue.age" --verify
touch "$B/stop"
wait $visitor
for unit in data:redis-server web:grid.bed.{counter,album}.server web:grid-balancer; do
  expect active at "${unit%:*}" systemctl is-active "${unit#*:}"
  expect 0 restarts "${unit%:*}" "${unit#*:}"
done
[ ! -s "$B/failures" ] || fail "requests failed: $(sort "$B/failures" | uniq -c)"
count=$(visit)
within 30 is "$(seq "$count")" finished_jobs
seen "with a rotation, a rollback and a backup, no provider restarted, and each of $count requests was answered and ran its job once"
