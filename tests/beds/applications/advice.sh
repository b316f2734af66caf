#!/usr/bin/env bash
# bed: a job delays no consumer, a refused unit fails its push, and the advice after a failure leads to a working site
# needs: root ip nsenter cgroup2 curl bare
# slow
# all: debian-12
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

edit() { sed -i "$1" "$MESH/mesh.toml"; }
unit() { at "$1" systemctl show --value --property "$3" "grid.bed.$2.service"; }
release() { echo "$2" >"$MESH/$1/version"; }
versions() { for _ in 1 2 3 4 5 6; do get data / -H "Host: shop.example"; done | sort -u | xargs; }

machines data web1 web2
grid 0 init "$B/fresh"
# `grid` then requires the environment in every command that an output suggests.
mkdir "$MESH/env" && touch "$MESH/env/staging.toml"
export GRID_ENV=staging
for service in app local; do
  mkdir "$MESH/$service"
  release $service 1
  cat >"$MESH/$service/server.pl" <<'END'
use IO::Socket;
my $version = `cat version`;
$SIG{PIPE} = "IGNORE";
my $listener = IO::Socket::INET->new(LocalPort => $ARGV[0] // $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
warn "a line of the application\n";
while (my $client = $listener->accept) {
  my $path = (split " ", do { local $/ = "\r\n\r\n"; <$client> })[1];
  alarm 8 if $version =~ /crash/ && -e "/srv/traffic" && !$is_doomed++;
  my $status = $path eq "/" && $version =~ /unavailable/ ? 503 : 200;
  print $client "HTTP/1.0 $status -\r\n\r\n$version";
}
END
done
cat >"$MESH/mesh.toml" <<END
mesh.name = "bed"
defaults = { user = "root", firewall = false }
nodes = { data.address = "$(address data)", web1.address = "$(address web1)", web2.address = "$(address web2)" }
[services.search]
node = "data"
files = [{ path = "server.pl", source = "app/server.pl" }, { path = "version", content = "1" }]
provides = { kind = "custom", port = 7700 }
limits.check = "3s"
run.server = ["perl", "server.pl", "7700"]
run.index.command = ["sh", "-c", "echo >>/srv/runs; until rm /srv/done 2>/dev/null; do sleep 0.1; done; ! grep -s . /srv/damaged"]
run.index.schedule = "yearly"
[services.local]
node = "data"
consumes = ["search"]
files = [{ path = ".", source = "local/" }]
limits.apply = "20s"
run.web = ["perl", "server.pl", "8100"]
[services.app]
nodes = ["web1", "web2"]
consumes = ["search"]
files = [{ path = ".", source = "app/" }]
migrate = ["true"]
rollout.waves = [1]
run.web = ["perl", "server.pl"]
check.http = "/health"
web = { domains = ["shop.example"], https = false, on = ["data"] }
END
grid 0 push --all

at data systemctl start --no-block grid.bed.search.index
within 10 is start unit data search.index SubState
release local 2
grid 0 push --behind
expect 2 get data :8100
expect start unit data search.index SubState
[[ $(unit data local.web After) = *grid.bed.search.server.service* ]] || fail "the server is missing from After"
at data touch /srv/done
seen "a consumer restarted during its provider's job"

for directive in 'Service.Restart = "always"' 'Timer.OnCalendar = ""'; do
  edit "/^run.index.schedule/a run.index.systemd.$directive"
  grid 4 push data
  says "invalid directive in \`systemd\` for grid.bed.search.index."
  says "Refusing"
  says "next: fix search or the error"
  edit '/^run.index.systemd/d'
done
edit '/^run.index.schedule/a run.index.systemd = { Unit.Requires = "absent.service", Service.ExecStartPre = "/absent" }'
grid 0 push data
edit '/^run.index.systemd/d'
seen "a unit that systemd refuses failed its test, and one with a missing program and dependency did not"

runs() { at data sh -c 'wc -l </srv/runs'; }
first=$(($(date +%s) + 20))
times=$(for delay in 0 2; do printf '"@%s", ' $((first + delay)); done)
edit "/^run.index.schedule/a run.index.systemd.Timer.OnCalendar = [$times]"
grid 0 push data
within 30 is 2 runs
sleep 5
at data touch /srv/done
within 5 is 3 runs
at data touch /srv/done
seen "a run that lasted past the next scheduled time was followed by another at once"

within 5 is dead unit data search.index SubState
grid 0 status --probe --exit-code
silent "grid logs"
at data sh -c 'echo the index is damaged >/srv/damaged && touch /srv/done'
at data systemctl start grid.bed.search.index 2>/dev/null && fail "the job succeeded"
at data journalctl --sync
grid 6 status --probe --exit-code
follow_advice 0 "logs search data --process index"
says "the index is damaged"
at data sh -c 'rm /srv/damaged && touch /srv/done && systemctl start grid.bed.search.index'
seen "the advice for a failed job showed its output"

at data systemctl stop grid.bed.search.server
grid 4 push web1
says "if search is down, \`grid push data --env staging\` starts it"
matches "^next: .*then run .grid push data web1 --env staging.$"
follow_advice 0 "push data web1"
expect 1 get data :7700
seen "the advice for a callee that was down started it"

at data systemctl stop ssh
grid 4 push data
silent --drain
at data systemctl start ssh
at web2 systemctl stop ssh
release app 2
grid 4 push --behind
says 'grid hold web2 "why" --drain'
cp "$OUT" "$B/advice"
follow_advice 0 hold
cp "$B/advice" "$OUT"
follow_advice 0 "push --resume"
at web2 systemctl start ssh
expect 2 versions
grid 0 unhold web2
says "web2 is back in its balancers, but behind"
follow_advice 0 push
expect 2 versions
seen "an unreachable machine was drained as advised, and \`unhold\` warned that it was behind"

cp -r "$MESH/app" "$MESH/pair"
sed -i '/^.services.app.$/i [services.pair]\
nodes = ["web1", "web2"]\
files = [{ path = ".", source = "pair/" }]\
rollout.waves = [1]\
run.web = ["perl", "server.pl"]\
check.http = "/health"\
web = { domains = ["pair.example"], https = false, on = ["web1", "web2"] }' "$MESH/mesh.toml"
pair_versions() { for _ in 1 2 3 4 5 6; do get "$1" / -H "Host: pair.example"; done | sort -u | xargs; }
grid 0 push --behind
grid 0 hold web2 current
silent warning
grid 0 unhold web2
at web2 systemctl stop ssh
release pair 3
grid 4 push --behind
silent "the error on web1"
says "next: restore or hold web2, then run"
says "it exits with 4 because the machine's own balancer is unreachable, but the hold stands"
cp "$OUT" "$B/advice"
grid 0 status
silent "the error on web1"
grid 0 hold web2 why
matches "web2 is behind, but stays in its balancers.*repeat this command with .--drain"
cp "$B/advice" "$OUT"
follow_advice 4 'hold web2 "why" --drain'
says "failed to drain pair on web2"
cp "$B/advice" "$OUT"
follow_advice 0 "push --resume"
at web2 systemctl start ssh
expect 3 pair_versions web1
grid 0 unhold web2
says "web2 is back in its balancers, but behind"
follow_advice 0 push
for name in web1 web2; do expect 3 pair_versions $name; done
seen "an unreachable machine that is also a balancer was named, and the advised hold kept its old version from the other"

edit '/^rollout/d; /^migrate/d'
release app crash
grid 0 push --behind
at web1 touch /srv/traffic
within 60 is 2 unit web1 app.web NRestarts
grid 6 status --probe --exit-code
silent "tries to repair"
cp "$OUT" "$B/crashing"
follow_advice 0 "logs app web1 --process web"
says "a line of the application"
at web1 systemctl stop grid.bed.app.web
grid 6 status --probe --exit-code
says "tries to repair"
cp "$B/crashing" "$OUT"
follow_advice 0 rollback
expect 2 versions
seen "the probe advised the rollback of a version that crashes every eight seconds"

release app 3
grid 0 rollback app --end
edit "s/^web = { /&haproxy = ['http-request return status 503 content-type text\/plain string \"Back if done\"'], /"
grid 0 push --behind
says "answered with status 503"
silent "a line of the application"
edit "s/done\"'/done\" if { path_beg \/admin }'/"
release app unavailable
grid 0 push --behind
says "a line of the application"
seen "a maintenance page printed no journal, and the application's own 503 did"

# The worker is busy until the web process has returned to its balancer.
release app 4
cat >>"$MESH/mesh.toml" <<'END'
apply = ["echo", "printed before the web process served"]
run.worker = ["perl", "-e", '1 while time < $^T + 7; die "no queue"']
END
grid 4 push web1 --json
silent "printed nothing"
follow_advice 0 history
says "printed before the web process served"
says "no queue"
seen "the output of a failed \`apply\` outlasted the return of its web process"
