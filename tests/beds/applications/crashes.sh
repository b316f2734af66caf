#!/usr/bin/env bash
# bed: a failed start, check or overlap shows the output of its own run, and a crash loop ends the wait
# needs: root ip nsenter cgroup2 curl bare rust-date
# slow
# all: debian-12
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"

machines box
grid 0 init "$B/fresh"
tail -n +2 "$BEDS/../fixtures/failures/held-out/module-js.txt" >"$MESH/trace"
cat >"$MESH/server.pl" <<'END'
use IO::Socket;
$| = 1;
$SIG{PIPE} = "IGNORE";
chomp(my $version = `cat version`);
my $run = `echo >>/srv/$version; wc -l </srv/$version` + 0;
print "run $run of $version has the key $ENV{KEY}\n";
$SIG{TERM} = sub { print "shutting down\n"; exit 0 };
sleep 3 if $version =~ /late/;
die $run == 1 ? "created the configuration\n" : "SMTP_HOST is not set\n" if $version =~ /two-causes/;
die map "Error: at $run s, cannot reach db:$_\n", 5432, 6379 if $version =~ /two-ports/;
if ($version =~ /wide/) {
  printf qq({"level":"%s","msg":"%s","context":"%s","n":$_}\n), $_ == 36 ? ("error", "no table users") : ("info", "loading"), "x" x 1900 for 1 .. 56;
  exit 1;
}
if ($version =~ /json/) {
  printf qq({"level":"error","request":"%s","cause":"no table $ENV{KEY}"}\n), "x" x 1500;
  # The cut moves through the secret.
  printf "%${_}s%s\n", "key=", $ENV{KEY} for 1970, 1985, 1995;
  exit 1;
}
if ($version =~ /crash/ && !-e "/srv/$version.cured" || -e "/srv/$version.doomed" || $version =~ /once/ && $run == 1) { print `cat trace`; exit 3 }
exit 0 if $version =~ /exits/ && $run <= 2;
my $listener = IO::Socket::INET->new(LocalPort => $version =~ /elsewhere/ ? 3000 : $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  my $head = do { local $/ = "\r\n\r\n"; <$client> };
  print "answering as $version\n";
  print $client "HTTP/1.0 ", $version =~ /faulty/ ? 500 : 200, " -\r\n\r\nthe page of $version";
}
END
cat >"$MESH/mesh.toml" <<END
mesh.name = "shop"
secrets.key.generate = 32
nodes.box = { address = "$(address box)", user = "root", firewall = false }
[services.app]
node = "box"
files = [{ path = "server.pl", source = "server.pl" }, { path = "trace", source = "trace" }, { path = "version", source = "version" }]
env = { PORT = 8000, KEY = "{{ secrets.key }}" }
run.web = ["perl", "server.pl"]
check.http = "http://127.0.0.1:8000/"
limits.check = "90s"
END

edit() { sed -i "$1" "$MESH/mesh.toml"; }
deploy() { # EXIT_CODE VERSION [OPTION]
  echo "$2" >"$MESH/version"
  grid "$1" push --behind "${@:3}"
}
starts() { at box sh -c "wc -l </srv/$1"; }
shows_the_crash() { # VERSION
  expect 1 grep -c "Cannot find module 'express'" "$OUT"
  says "[output of web, which exited with status 3:]"
  says "run 1 of $1 has the key [redacted]"
  silent "run 2 of"
  silent "of good"
  silent ".service: "
  silent limits.check
}

deploy 0 good
deploy 4 crash
shows_the_crash crash
cp "$OUT" "$B/push"
follow_advice 0 logs
says "Cannot find module 'express'"
grid 0 history 2
diff <(grep -o '| .*' "$B/push") <(grep -o '| .*' "$OUT") || fail "the history has other lines than the push"
seen "a crash at the start showed its error once, and so did the history and the advised command"

deploy 4 late-crash
shows_the_crash late-crash
says "web.service failed twice in ten minutes, so the check cannot pass"
says "next: fix app or the error"
[ "$(starts late-crash)" -le 3 ] || fail "the version started $(starts late-crash) times"
expect "the page of good" get box :8000
seen "a crash loop ended the check after three starts"

deploy 4 late-two-causes
says "created the configuration"
expect 1 grep -c "SMTP_HOST is not set" "$OUT"
seen "a later run with another error was shown too"

deploy 4 late-two-ports
for port in 5432 6379; do expect 1 grep -c "cannot reach db:$port$" "$OUT"; done
deploy 4 json
for _ in push history; do
  expect 1 grep -c '{"level":"error"' "$OUT"
  says '"cause":"no table [redacted]"}'
  expect 3 grep -cF 'key=[red' "$OUT"
  grid 0 history 6
done
seen "two errors that differ in a port were both shown, and a long line kept its cause but no secret"

deploy 4 wide
says "no table users"
says '"n":56}'
seen "many long lines displaced no error, and the last one kept its end"

deploy 0 late-exits
deploy 0 late-once
edit 's/"90s"/"3s"/'
deploy 4 elsewhere
says "web listens on 3000, not on 8000"
says "raise \`limits.check\` in [services.app]"
says "make it use port 8000"
deploy 4 faulty
expect 1 grep -c "answered with status 500" "$OUT"
says "[output of web, which was still running:]"
says "run 1 of faulty"
says "the page of faulty"
silent "of late-once"
seen "one failure and two exits with 0 deployed; a wrong port was named, and a running process showed its output since its start"

edit 's/"3s"/"20s"/'
deploy 4 late-once-elsewhere --json
says "run 1 of late-once-elsewhere"
says "run 2 of late-once-elsewhere"
says "web listens on 3000, not on 8000"
silent '"step":"output"'
edit 's/"20s"/"3s"/'
cp "$MESH/mesh.toml" "$B/alone.toml"
edit 's|^run.web = \(.*\)|run.web = { command = \1, systemd.Service.EnvironmentFile = "/etc/missing.env" }|'
deploy 4 late-once
says "Failed to load environment files"
cp "$B/alone.toml" "$MESH/mesh.toml"
edit 's|^run.web = \(.*\)|run.web = { command = \1, systemd.Unit.ConditionPathExists = "/srv/mounted" }|'
deploy 4 late-once
says "ConditionPathExists=/srv/mounted"
says "grid logs app box"
cp "$B/alone.toml" "$MESH/mesh.toml"
seen "a passing crash did not hide the next run, and systemd's lines stayed where they had the only cause"

edit 's|^check.http = .*|check = ["sh", "-c", "echo health.py failed to log in; seq -f part-%g 10 20; exit 1"]|'
edit 's|"perl", "server.pl"|"sh", "-c", "seq 40; exec perl server.pl"|'
deploy 4 checked
says "health.py failed to log in"
for part in {10..20}; do says "part-$part"; done
says "run 1 of checked"
cp "$B/alone.toml" "$MESH/mesh.toml"
seen "a user's check kept its lines beside those of a healthy process"

at box sh -c 'cat >/srv/stall-journal' <<'END'
systemctl kill --signal STOP systemd-journald
systemd-run --quiet sh -c 'sleep 2; systemctl kill --signal CONT systemd-journald'
END
edit 's|^run.web = \(.*\)|run.web = { command = \1, systemd.Service = { ExecStartPre = "+sh /srv/stall-journal", RestartSec = "30" } }|'
deploy 4 unseen-crash
says "run 1 of unseen-crash has the key [redacted]"
cp "$B/alone.toml" "$MESH/mesh.toml"
seen "a crash showed its output, although journald read that only afterwards"

at box sh -c 'cat >/usr/local/bin/date && chmod +x /usr/local/bin/date' <"$TOOLS/rust-date/bin/date"
# Starts the process just after a time whose fraction has a leading zero, and makes that the time of the send.
at box sh -c 'cat >/srv/move-mark' <<'END'
second=$(($(date +%s) + 1))
until [ "$(date +%s)" -ge $second ]; do sleep 0.02; done
sleep 0.1
touch -d "@$second.099999999" /var/lib/grid/shop/run/started.apply.app
END
settings='{ ExecStartPre = "+sh /srv/move-mark", RestartSec = "30" }'
edit "s|^run.web = \(.*\)|run.web = { command = \1, systemd.Service = $settings }|"
deploy 4 ubuntu-crash
shows_the_crash ubuntu-crash
at box rm /usr/local/bin/date
cp "$B/alone.toml" "$MESH/mesh.toml"
seen "a crash showed its output with the date of Rust coreutils"

at box sh -c 'cat >/etc/systemd/system/keeper.service' <<'END'
[Service]
ExecStart=sh -c 'key=$$(cat /etc/keeper.conf); while sleep 0.5; do echo "connecting with $$key"; done'
ExecReload=true
[Install]
WantedBy=multi-user.target
END
cat >>"$MESH/mesh.toml" <<'END'
[secrets.kept]
env = "KEPT"
[services.keeper]
node = "box"
units = ["keeper"]
files = [{ path = "/etc/keeper.conf", template = "keeper.j2", mode = "0600" }]
check = ["grep", "-q", "first", "/etc/keeper.conf"]
limits.check = "2s"
END
echo '{{ secrets.kept }}' >"$MESH/keeper.j2"
KEPT=first-value-of-the-key deploy 0 late-once
KEPT=second-value-of-the-key deploy 4 late-once -v
silent first-value
edit 's/"first"/"key"/'
KEPT=second-value-of-the-key deploy 0 late-once
edit 's/"-q", "key"/"-q", "first"/'
KEPT=second-value-of-the-key deploy 4 late-once -v
silent first-value
says "grid logs keeper box"
cp "$B/alone.toml" "$MESH/mesh.toml"
deploy 0 late-once
seen "a reloaded daemon did not reveal the former value of a secret"

if [ "${GRID_TEST_TIER-}" = all ]; then
  edit 's/"3s"/"20s"/'
  deploy 0 late-mortal
  at box touch /srv/late-mortal.doomed
  deploy 4 crash-again
  says "the rollback failed: app: still failing after 20 s"
  at box rm /srv/late-mortal.doomed
  deploy 0 late-mortal
  at box touch /srv/late-mortal.doomed
  at box systemctl kill grid.shop.app.web
  edit 's|8000/"|8000/other"|'
  deploy 4 late-mortal
  says "failed at check of app: still failing after 20 s"
  edit 's|8000/other"|8000/"|'
  seen "a rollback, and a check without \`apply\`, waited for the whole limit"

  deploy 0 good
  cp "$MESH/mesh.toml" "$B/alone.toml"
  cat >>"$MESH/mesh.toml" <<'END'
[services.needy]
node = "box"
run.main = ["sh", "-c", "echo >>/srv/needy; [ -e /srv/helped ] || { sleep 3; exit 1; }; sleep 1d"]
check = ["test", "-e", "/srv/helped"]
limits.check = "36s"
[services.helper]
node = "box"
run.main = ["sh", "-c", "until [ $(cat /srv/needy | wc -l) -ge 7 ]; do sleep 0.2; done; touch /srv/helped; sleep 1d"]
END
  deploy 0 good
  says "needy failed while other services were starting"
  cp "$B/alone.toml" "$MESH/mesh.toml"
  edit 's/"20s"/"11m"/'
  deploy 0 good
  echo late-crash-aging >"$MESH/version"
  grid 0 push --behind &
  within 90 is 5 starts late-crash-aging
  # This stands in for ten minutes without a failure.
  at box touch /srv/late-crash-aging.cured
  at box sh -c "systemctl restart grid.shop.app.web && systemctl reset-failed grid.shop.app.web"
  wait $!
  seen "a service that was due its second try, and a limit in which failures age out, kept waiting"
  edit 's/"11m"/"3s"/'
fi

edit 's/"3s"/"90s"/; s/PORT = 8000, //; s|"http://127.0.0.1:8000/"|"/"|'
echo 'web = { domains = ["shop.example"], https = false, overlap = true }' >>"$MESH/mesh.toml"
deploy 0 good-again
deploy 4 overlap-crash -v
says "so the check cannot pass"
says "[output of web, which exited with status 3:]"
while read -r line; do says "$line"; done <"$MESH/trace"
follow_advice 0 logs
says "run 1 of overlap-crash"
seen "a crash of the temporary instance ended its check, and -v showed its whole output"
