#!/usr/bin/env bash
# bed: a night without an operator: faults reach a webhook once, hung web processes restart, and busy ones do not
# needs: root ip nsenter cgroup2 curl python3 bare
# slow
# all: without-ss debian-12
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"

# One host has three machines of the mesh: `front` for the hangs, `back` for the other faults, and `guest` without root.
machines box
allow_containers box
at box sh -ec 'DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends podman catatonit iproute2
  useradd -m guest && cp -r /root/.ssh /home/guest && chown -R guest /home/guest' >/dev/null 2>&1
[ "${BED_VARIANT-}" != without-ss ] || at box rm /usr/bin/ss
grid 0 init "$B/fresh"
cp "$BEDS/support/hanging_server.pl" "$MESH/server.pl"
program_layer "$B/base" /bin/sh /usr/bin/perl
cp "$MESH/server.pl" "$B/base"
oci_layout "$MESH/oci" '{"Cmd": ["/bin/sh", "-c", "echo kept >/upload; exec perl /server.pl boxed"],
  "Env": ["PATH=/usr/bin", "PORT=8000"]}' "$B/base"
cat >"$MESH/mesh.toml" <<END
mesh.name = "shop"
defaults = { address = "$(address box)", user = "root", firewall = false }
nodes.front.root = "/srv/front"
nodes.back.root = "/srv/back"
nodes.guest = { root = "/home/guest/grid", user = "guest" }
secrets.chat.env = "CHAT"
services.page = { node = "guest", files = [{ path = "page", content = "text" }] }
services.cache = { node = "back", packages = ["redis-server"], provides = { kind = "redis" } }
[services.worker]
node = "back"
consumes = ["cache"]
persist = ["uploads/"]
env.VERSION = "1"
check = ["sh", "-c", "[ \\"\$HOME\\" ] && su nobody -s /bin/sh -c 'rm \$(mktemp)'"]
apply = ["sh", "-c", "while [ -e /var/lib/slow-apply ]; do touch /var/lib/applying; sleep 0.2; done"]
run.main = ["sh", "-c", "echo failed at \$REDIS_URL; [ ! -e /var/lib/crash ] && exec sleep infinity"]
run.nightly = { command = ["sh", "-c", "echo failed at \$REDIS_URL; [ ! -e /var/lib/fail ]"], schedule = "yearly" }
[services.boxed]
node = "front"
image = { path = "oci", port = 8000 }
check.http = "/up"
web = { domains = ["boxed.example"], https = false }
END
declare -A ports
web_service() { # NAME PORT [KEY]...
  ports[$1]=$2
  printf '%s\n' "[services.$1]" 'node = "front"' 'files = [{ path = "server.pl", source = "server.pl" }]' \
    "run.web.command = ['perl', 'server.pl', '$1']" 'check.http = "/up"' "web.domains = ['$1.example']" \
    'web.https = false' "web.port = $2" "${@:3}" >>"$MESH/mesh.toml"
}
web_service mute 8100
web_service dual 8110 'web.overlap = true'
web_service socket 8120 'run.web.socket = "8120"'
web_service exempt 8130 'check.restart = false'
web_service busy 8140
web_service download 8150
web_service starter 8160
web_service locked 8170 'persist = ["uploads/"]' \
  'apply = ["sh", "-c", "while [ -e /var/lib/slow-apply ]; do touch /var/lib/applying; sleep 0.2; done"]'
web_service down 8180

key() { printf %s "/srv/$1" | sha256sum | cut -c-"$key_length"; }
watch() { # MACHINE ACTION [SECONDS]
  at box timeout "${3:-120}" systemctl start "grid-watch.shop.$(key "$1")@$2.service"
}
logged() { at box journalctl -t grid-watch | grep -c "$1"; }
invocations() { at box systemctl show --value --property InvocationID "${@/#/grid.shop.}" | sort | xargs; }
visit() { curl --noproxy '*' -fs --max-time "${3:-2}" -H "Host: $1.example" "http://$(address box)$2"; }
direct() { get box ":${ports[$1]}$2" --max-time "$3" 2>/dev/null; } # SERVICE PATH SECONDS
start_webhook() {
  python3 "$BEDS/support/webhook.py" "$BM_NET.1" "$PORT_BASE" "$B/hook" &
  echo $! >"$B/hook.pid"
  within 10 curl --noproxy '*' -s "http://$BM_NET.1:$PORT_BASE/gone"
}
# Fails unless the messages since the last call match the patterns, one each.
posts_are() {
  local lines pattern index=0
  mapfile -t lines < <(sed -n 's,^/chat/[^ ]* ,,p' "$B/hook")
  cat "$B/hook" >>"$B/all-posts" && : >"$B/hook"
  [ ${#lines[@]} = $# ] || fail "$# messages were expected: $(printf '\n%s' "${lines[@]}")"
  for pattern; do
    [[ ${lines[index]} =~ ^$pattern( \(from .*\))?$ ]] || fail "${lines[index]}: not $pattern"
    index=$((index + 1))
  done
}
report_twice() { watch "$1" report && watch "$1" report; }
probe='See `grid status --probe`\.'

seen "without [notify], only the machine with web processes gets the watch, and no package"
grid 0 push --all
timer=$(at box sh -c 'cd /etc/systemd/system && ls grid-watch*.timer')
[[ $timer =~ ^grid-watch\.shop\.([0-9a-f]+)\.hangs\.timer$ ]] || fail "the timers are: $timer"
key_length=${#BASH_REMATCH[1]}
expect "" at box sh -c 'command -v curl'
# The bed runs the reports itself.
for machine in front back; do
  at box install -D /dev/stdin "/etc/systemd/system/grid-watch.shop.$(key $machine).report.timer.d/bed.conf" \
    <<<$'[Timer]\nOnActiveSec=\nOnActiveSec=1d'
done

seen "a URL that fails its test gives exit 4, and neither it nor the correct one restarts anything"
before=$(invocations '*.service')
start_webhook
export CHAT=gone-7f3a91c2
cat >>"$MESH/mesh.toml" <<END
[notify]
webhook = "http://$BM_NET.1:$PORT_BASE/chat/{{ secrets.chat }}?m={% raw %}{{.text}}{% endraw %}"
heartbeat = "http://$BM_NET.1:$PORT_BASE/beat/{{ node.name }}"
END
grid 4 push --behind
says 'the test of `notify.webhook` failed: it answered with status 404'
says 'failed to post to `notify.webhook`: HTTP 404'
says "guest sends no notifications"
silent "$CHAT"
grid 4 push back
grid 0 push back --keep-versions
export CHAT=token-5be0d417
grid 0 push --behind
expect "$before" invocations '*.service'
expect "/beat/back /beat/front" sh -c "grep -o '^/beat/[a-z]*' '$B/hook' | sort | xargs"
grep -qF "/chat/$CHAT?m={{.text}} " "$B/hook" || fail "the URL has changed on its way"
posts_are 'shop on back: this is a test\..*' 'shop: maria@.* ran `grid push`: succeeded\.'
expect_format aa5c690b-samples/tested-urls at box sh -c "grep '' /srv/back/setup/.grid-watch.*"
grid 0 push --behind
posts_are

seen "the deadlocks begin, beside the processes that only seem to hang"
spared=({exempt,busy,download,down}.web.service)
before=$(invocations "${spared[@]}")
at box touch /var/lib/{starter.starting,locked.locked,down.down}
at box systemctl restart grid.shop.starter.web
starter=$(invocations starter.web.service)
direct download /download 200 >"$B/download" &
download=$!
clients=()
for _ in $(seq 50); do
  direct busy /work 200 >/dev/null &
  clients+=($!)
done
time_recovery() { # SERVICE PATH
  local began=$SECONDS
  visit "$1" "$2" 1 || :
  until is "$1" visit "$1" /up || [ $((SECONDS - began)) -ge 180 ]; do sleep 1; done
  echo $((SECONDS - began)) >"$B/$1.seconds"
}
time_recovery mute /mute &
recoveries=($!)
for service in boxed dual socket; do
  time_recovery $service /hang &
  recoveries+=($!)
done
visit exempt /hang 1 || :

seen "a crash loop gives one message and one all-clear"
report_twice back
expect 2 grep -c '^/beat/back alive' "$B/hook"
posts_are
at box sh -c 'touch /var/lib/crash && systemctl kill grid.shop.worker.main'
watch back report
posts_are
report_twice back
posts_are "shop on back: worker is unhealthy\. $probe"
at box rm /var/lib/crash
grid 0 restart worker
report_twice back
posts_are 'shop: .* ran `grid restart` for worker: succeeded\.' \
  'shop on back: Resolved: worker is unhealthy\. All clear\.'

seen "so does a failed job, which is repeated after a day"
at box touch /var/lib/fail
grid 4 run worker nightly
report_twice back
posts_are "shop on back: the job worker\.nightly has failed\. $probe"
at box sh -c "echo -86400 >/run/grid-watch/shop.$(key back)/faults.since"
report_twice back
posts_are "shop on back: Still open: the job worker\.nightly has failed\. $probe"
at box rm /var/lib/fail
grid 0 run worker nightly
report_twice back
posts_are 'shop on back: Resolved: the job worker\.nightly has failed\. All clear\.'

seen "the messages of a full disk wait for the webhook, and the heartbeat waits with them"
kill "$(cat "$B/hook.pid")" && wait "$(cat "$B/hook.pid")" || :
at box sh -c 'mount --mkdir -t tmpfs -o size=1m tmpfs /var/lib/mysql && ! cat /dev/zero >/var/lib/mysql/file 2>&-'
report_twice back
at box umount /var/lib/mysql
watch back report
expect 3 logged 'failed to post'
expect 0 logged 'failed to send the heartbeat'
start_webhook
report_twice back
posts_are "shop on back: the disk of /var/lib/mysql is nearly full\. $probe" \
  'shop on back: Resolved: the disk of /var/lib/mysql is nearly full\. All clear\.'

seen "a deploy, a rotation and a rollback send no alarm; a failed push and an unreadable secret keep their exit codes"
sed -i 's/VERSION = "1"/VERSION = "2"/' "$MESH/mesh.toml"
at box touch /var/lib/slow-apply
grid 0 push back &
within 30 at box test -e /var/lib/applying
at box systemctl stop grid.shop.worker.main
report_twice back
at box rm /var/lib/{slow-apply,applying}
wait $!
grid 0 rotate cache/worker
grid 0 push --keep-versions
report_twice back
posts_are 'shop: .* ran `grid push` for worker: succeeded\.' \
  'shop: .* ran `grid push` for cache, worker: succeeded\.'
(unset CHAT && grid 0 rollback worker --yes)
says 'failed to post to `notify.webhook`'
CHAT="no URL" grid 0 push back --keep-versions
at box grep -q "$CHAT" /srv/back/current/commands/grid-watch/webhook
grid 0 rollback worker --end
grid 0 push back
posts_are 'shop: .* ran `grid (push|rollback)` for worker: succeeded\.'
sed -i 's/^env.VERSION = "2"/&\ntest = ["false"]/' "$MESH/mesh.toml"
grid 4 push back
sed -i '/^test = /d' "$MESH/mesh.toml"
posts_are 'shop: .* ran `grid push` for worker: failed with exit code 4\.'
grid 0 push back

seen "each deadlocked process serves again within three minutes"
wait "${recoveries[@]}"
for service in mute boxed dual socket; do
  [ "$(cat "$B/$service.seconds")" -lt 180 ] || fail "$service hung for too long: $(at box journalctl -t grid-watch)"
  seen "$service: $(cat "$B/$service.seconds") s"
done
expect kept at box sh -c 'find /srv/front/set-aside/boxed -name upload -exec cat {} +'

seen "overload, a download, a slow start and a stopped database restart nothing, and a locked one does once"
wait $download "${clients[@]}"
expect 159 stat -c %s "$B/download"
expect "$before" invocations "${spared[@]}"
expect "$starter" invocations starter.web.service
# A test that stands back ends at once. Any other takes 90 seconds.
watch front silent-starter 20
within 60 at box test -f /run/grid.shop.locked.web.service.hangs
at box systemctl stop "grid-watch.shop.$(key front)@silent-locked.service"
watch front silent-locked 20
expect 1 at box grep -c . /run/grid.shop.locked.web.service.hangs
at box rm /var/lib/{starter.starting,locked.locked,down.down}
at box systemctl kill --signal KILL grid.shop.exempt.web
grid 0 ps
for service in mute boxed dual socket; do matches "^$service\.[a-z]+ +front +running .* 1 \(1 hung\)"; done
for service in exempt starter locked down; do within 30 is $service visit $service /up; done
grid 0 status --probe front
[[ $(tr -s ' \n' ' ' <"$OUT") = *"mute.web running (1 restart, 1 after a hang)"* ]] ||
  fail "the probe omits the restart"
watch front report
for service in mute boxed dual socket locked; do
  expect 1 grep -cE "shop on front: $service\.[a-z]+ was restarted, because it had been silent for 90 seconds" "$B/hook"
done
posts_are '.*' '.*' '.*' '.*' '.*'

seen "the watch stands back during a deploy and a restore, and starts no stopped process"
stands_back_during() { # ARGUMENT...
  at box touch /var/lib/slow-apply
  grid 0 "$@" &
  local command=$!
  within 60 at box test -e /var/lib/applying
  at box systemctl kill --signal STOP grid.shop.busy.web
  watch front silent-busy 20
  at box systemctl kill --signal CONT grid.shop.busy.web
  at box rm /var/lib/{slow-apply,applying}
  wait $command
}
stands_back_during restart locked
grid 0 backup locked "$B/locked.backup"
stands_back_during restore locked "$B/locked.backup" --yes
posts_are 'shop: .* ran `grid restart` for locked: succeeded\.' 'shop: .* ran `grid restore` for locked: succeeded\.'
sed -i 's/^\[services.worker\]/&\nstopped = ["main"]/' "$MESH/mesh.toml"
grid 0 push --keep-versions
at box systemctl stop grid.shop.down.web
watch front hangs
watch front silent-down 20
report_twice back
expect $'inactive\ninactive' at box systemctl is-active grid.shop.{down.web,worker.main}
posts_are 'shop: .* ran `grid push` for worker: succeeded\.'

seen "a reboot sends no alarm, and the timers return"
bare reboot box
for machine in back front; do watch $machine report; done
within 90 probes_are_healthy
for machine in back front; do watch $machine report; done
posts_are
grid 0 status --probe --exit-code
at box systemctl stop "$timer"
grid 6 status --probe --exit-code
says "its timers are not running"
grid 0 push front
at box systemctl is-active --quiet "$timer"

seen "no message has a secret or a program's output"
! cut -d' ' -f2- "$B/all-posts" | grep -E "$CHAT|redis://|failed at" || fail "a message has leaked"

seen "a machine reports no job of its neighbour on the host, and a new root takes the watch over"
at box touch /var/lib/fail
grid 4 run worker nightly
watch front report
posts_are
at box sh -c "cd /etc/systemd/system && cp grid-watch.shop.$(key front)@.service grid-watch.shop.0@.service &&
  cp $timer grid-watch.shop.0.hangs.timer && systemctl stop $timer"
at box rm /var/lib/fail
grid 0 run worker nightly
grid 0 push front
expect "" at box find /etc/systemd/system -name 'grid-watch.shop.0[.@]*'

seen "the watch leaves with its last reason"
sed -i '/^check.restart/d; s/^check.http = .*/&\ncheck.restart = false/' "$MESH/mesh.toml"
before=$(invocations '*.service')
grid 0 push --keep-versions
expect "" at box find /srv/front/current/commands/ -name hang-test
sed -i '/^\[notify\]/,$d' "$MESH/mesh.toml"
grid 0 push --behind
expect "$before" invocations '*.service'
expect "" at box find /etc/systemd/system /run/grid-watch \
  -name '*watch*.timer' -o -name '*watch*.service' -o -name 'shop.*'
