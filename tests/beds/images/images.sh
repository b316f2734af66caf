#!/usr/bin/env bash
# bed: an image whose process ignores SIGTERM is built, deployed, rotated and rolled back, and no request fails
# needs: root ip nsenter cgroup2 curl bare
# slow
# all: docker podman+faults docker+faults
#
# The controller is a bare machine too, for its engine. The variants with `faults` deploy from an OCI directory,
# on the machine's network.
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
# shellcheck source=tests/beds/support/engines.sh
. "$BEDS/support/engines.sh"

machines box
allow_containers box
[ "$engine" = podman ] || apt_install box "$engine_packages"
grid 0 init "$B/fresh"
program_layer "$MESH/base" /bin/sh /bin/cat /usr/bin/perl /usr/bin/id /usr/bin/stat /bin/sleep
mkdir -p "$MESH"/{base/etc,app/app}
printf '%s::/app:/bin/sh\n' app:x:4321:4321 guest:x:4400:4400 >"$MESH/base/etc/passwd"
cat >"$MESH/app/app/server.pl" <<'END'
$SIG{TERM} = "IGNORE";
my $version = `cat /app/version`;
die "cannot start\n" if $version =~ /crashing/;
socket(S, 2, 1, 0) && setsockopt(S, 1, 2, 1) && bind(S, pack("S n x12", 2, $ENV{PORT} // 80))
  && listen(S, 64) or die $!;
while (accept(C, S)) {
  open(UPLOAD, ">", $1) or die "$1: $!" if <C> =~ m,^GET (/uploads/\d+),;
  while (<C>) { last if /^\r$/ }
  syswrite C, "HTTP/1.0 200 -\r\n\r\n$version";
  close C;
}
END
cat >"$MESH/mesh.toml" <<END
[mesh]
name = "bed"
[nodes]
box = { address = "$(address box)", user = "root", firewall = false }
[secrets]
key.generate = 24
[services.accounts]
node = "box"
provides = { kind = "custom", port = 1, template = "accounts.j2", load = ["true"], check = ["true"] }
[services.app]
nodes = ["box"]
image = { build = ".", port = 80 }
consumes = ["accounts"]
persist = ["/app/media/"]
env = { KEY = "{{ secrets.key }}", LINES = "one\ntwo", PATH = "/bin:/usr/bin" }
migrate = ["sh", "-c", "cat /app/version >>/app/media/migrations"]
run.web = { command = ["perl", "/app/server.pl"], systemd.Service.TimeoutStopSec = 2 }
run.job = { command = ["sh", "-c", "id -u >/app/media/job"], schedule = "yearly" }
check = { http = "/" }
limits.check = "20s"
web = { domains = ["$(address box)"], https = false, overlap = true }
END
touch "$MESH/accounts.j2"
containers() { at box "$engine" ps --all --format '{{.Names}}' | grep -v ^grid-network | xargs; }
load() {
  until [ -e "$B/stop" ]; do
    get box >/dev/null 2>>"$B/failures" || :
    sleep 0.1
  done
}
serves() { # VERSION
  expect "$1" get box
  expect grid.bed.app.web containers
  [ ! -s "$B/failures" ] || fail "requests failed: $(sort "$B/failures" | uniq -c)"
}
sent() { sed -n 's/.*loaded the image of app, \([0-9]*\) KiB sent/\1/p' "$OUT"; }

if [[ $BED_VARIANT = *+faults ]]; then
  sed -i 's/^image = .*/image = { path = "oci", network = "host" }/' "$MESH/mesh.toml"
  release() {
    echo "$1" >"$MESH/app/app/version"
    oci_layout "$MESH/oci" "${CONFIG:-{\"User\":\"app\"\}}" "$MESH/base" "$MESH/app"
  }
  release v1
  grid 0 push --all
  load &
  ARCHITECTURE=s390x release v2
  grid 4 push --all
  says "the image is for linux/s390x"
  release v3
  sed -i 's/cannot start/cannot stary/' "$MESH"/oci/blobs/sha256/*
  grid 4 push --all
  says "is corrupt"
  serves v1
  seen "a wrong architecture and a damaged layer were refused"

  release v4
  at box sh -c 'for path in /var/tmp /var/lib/docker/tmp; do
      [ ! -d $path ] || mount -t tmpfs -o size=8k tmpfs $path; done'
  grid 4 push --all
  matches '[Nn]o space left'
  at box sh -c 'umount /var/tmp /var/lib/docker/tmp 2>/dev/null || :'
  serves v1
  for version in v4 v5 v6; do
    release $version
    grid 0 push --all
  done
  serves v6
  expect 3 at box sh -c "$engine images --quiet | wc -l"
  seen "a full disk was named, and old images were pruned"

  CONFIG='{"User":"app","Volumes":{"/app/media/nested":{}}}' release v7
  grid 4 push --all
  says "a restart would empty its volume /app/media/nested"
  CONFIG='{"User":"4322"}' release v7
  grid 4 push --all
  says "two versions cannot share /app/media"
  serves v6
  expect "4321 4321" inside app 'stat -c %u /app/media /app/media/migrations'
  release v6
  seen "an undeclared volume was refused, and a migration under another user left the data to the running version"

  sed -i 's/^run.web = .*/&\ntest = ["sleep", "1000"]\nlimits.test = "5s"/' "$MESH/mesh.toml"
  grid 4 push --all
  serves v6
  sed -i '/test = /d' "$MESH/mesh.toml"
  touch "$B/stop"
  grid 0 backup app "$B/app.age"
  inside app 'echo later >/app/media/migrations' >/dev/null
  grid 0 restore app "$B/app.age" --yes
  inside app 'echo restored >>/app/media/migrations; cat /app/media/migrations' | grep -qx 'v1 v4 v5 v6 v7.* restored'
  CONFIG='{}' release root
  grid 0 push --all
  expect "0 4321" inside app 'id -u; stat -c %u /app/media'
  grid 0 unassign app
  grid 0 push --all
  expect "" at box sh -c "$engine ps --all --quiet; $engine images --quiet"
  seen "a timeout left no container, a backup was restored, and the removal left no image"
  exit
fi

[ "$engine" != podman ] || preinstall podman builder
machines builder
install_engine builder
build_on builder
install -D /dev/null "$MESH/empty/uploads/.keep"
printf 'FROM scratch\nCOPY base /\nCOPY --chown=4321 empty /\nCOPY app /\nUSER app\n' >"$MESH/Containerfile"
echo '**/*.log' >"$MESH/.dockerignore"
echo private >"$MESH/app/app/debug.log"
release() { echo "$1" >"$MESH/app/app/version"; }
release v1
grid 0 status
says "app needs a build"
sed -i 's|port = 80|&, devices = ["/dev/plain", "vendor.example/card=all"], shm_size = "200m"|' "$MESH/mesh.toml"
# Debian's Docker has CDI turned off.
[ "$engine" = podman ] || sed -i 's|vendor.example/card=all|/dev/plain:/dev/card|' "$MESH/mesh.toml"
grid 4 push --all
says "the machine has no device /dev/plain"
first=$(sent)
for name in box builder; do
  at $name sh -ec 'echo "c /dev/plain 0600 - - - 1:5" >/etc/tmpfiles.d/plain.conf; systemd-tmpfiles --create plain.conf
    mkdir -p /etc/cdi; cat >/etc/cdi/card.json' <<'END'
{"cdiVersion": "0.5.0", "kind": "vendor.example/card",
 "devices": [{"name": "all", "containerEdits": {"deviceNodes": [{"path": "/dev/card", "hostPath": "/dev/plain"}]}}]}
END
done
grid 0 push --resume
expect "1:5 1:5 200" inside app 'stat -c %t:%T /dev/plain /dev/card; echo $(($(stat -fc "%b * %S" /dev/shm) >> 20))'
expect opened inside app ': <>/dev/plain <>/dev/card && echo opened'
seen "the container's user opened a device by its path and one by its CDI name, and its shared memory"
load &
expect "4321 one two ignored" inside app 'id -u; echo "$LINES"; test -s $SERVICE_BINDING_ROOT/accounts/password &&
  cat $SERVICE_BINDING_ROOT/accounts/password >/dev/null && ! test -e /app/debug.log && echo ignored'
at box systemctl start grid.bed.app.job
expect 4321 inside app 'cat /app/media/job'
upload() {
  local number=0
  while [ ! -e "$B/uploaded" ] && sleep 0.2; do ! get box /uploads/$((++number)) >/dev/null || echo $number; done
}
get box /uploads/0 >/dev/null
upload >"$B/uploads" &
release v2
earlier=$(logins box)
grid 0 push --behind
touch "$B/uploaded" && wait $!
says 'persist = ["/app/media/", "/uploads/"]'
at box sh -c "find /var/lib/grid/bed/set-aside -type f; $engine diff grid.bed.app.web" | sed 's,.*/,,' | sort >"$B/kept"
expect "" comm -23 <(sort "$B/uploads") "$B/kept"
expect $((earlier + 1)) logins box
says "was killed"
[ "$(sent)" -lt $((first / 50)) ] || fail "$(sent) KiB were sent for a small layer, after $first"
serves v2
seen "built and deployed twice, the second time with one layer, and kept the uploads of both instances"

key=$(inside app 'echo $KEY')
grid 0 rotate --secret key
GRID_ENGINE=missing grid 0 push --behind
[ "$(inside app 'echo $KEY')" != "$key" ] || fail "the container has the old secret"
key=$(inside app 'echo $KEY')
! at box sh -c 'cat /proc/[0-9]*/cmdline /etc/systemd/system/grid*' 2>/dev/null | grep -aqF -e "$key" ||
  fail "the secret is in an argument or a unit"
release crashing
GRID_ENGINE=missing grid 4 push --behind
says "no container engine"
grid 4 push --behind
says "cannot start"
serves v2
GRID_ENGINE=missing grid 0 rollback app --to 1
silent "loaded the image"
serves v1
expect "v1 v2 crashing" inside app 'cat /app/media/migrations'
seen "rotated and rolled back without an engine, and survived an image that crashes"

printf 'version https://git-lfs.github.com/spec/v1\noid sha256:%064d\nsize 4096\n' 0 >"$MESH/app/app/model"
grid 4 push --behind
says "Git LFS pointers in place of source files: app/app/model"
GRID_ENGINE=missing grid 0 restart app
serves v1
rm "$MESH/app/app/model"
seen "a new gap in the build context held the version, and no restart"

touch "$B/stop"
bare reboot box
within 90 is v1 get box 2>/dev/null
expect grid.bed.app.web containers
within 30 probes_are_healthy
sed -i "s/^box = .*/&\nbuilder = { address = \"$(address builder)\", user = \"root\" }/
  s/^nodes = .*/nodes = [\"box\", \"builder\"]/" "$MESH/mesh.toml"
at builder "$engine" system prune --all --force >/dev/null
GRID_ENGINE=missing grid 4 push builder
says "app does not start on builder"
GRID_ENGINE=missing grid 0 push builder --accept-data app
expect v1 get builder / -H "Host: $(address box)"
seen "came back after a reboot, and a new machine got the image from the first"

sed -i 's|^nodes = .*|nodes = ["box"]|; s|^persist = \[|&"/uploads/", |' "$MESH/mesh.toml"
release v3
grid 0 rollback app --end
grid 0 push --behind --accept-data app
expect "" comm -23 <(sort "$B/uploads") <(at box ls /var/lib/grid/bed/data/app/uploads | sort)
seen "a new volume took back the uploads that earlier deploys had set aside"

options='"-u", "guest", "--read-only", "--cap-drop=all", "--cap-add", "NET_RAW", "--volume=/srv/in $box *:/in"'
edit_mesh "s|port = 80|&, options = [$options, \"--unknown=1\"]|; s/, overlap = true//"
started=$(at box systemctl show --property InvocationID grid.bed.app.web)
grid 4 push box
says 'the machine has no /srv/in $box *'
at box install -d -m 1777 '/srv/in $box *'
grid 4 push --resume
says "$engine refuses \`image.options\`"
expect "$started" at box systemctl show --property InvocationID grid.bed.app.web
edit_mesh 's/, "--unknown=1"//'
grid 0 push box
facts='id -u; true <>/dev/plain >>/app/media/migrations >/in/file <$SERVICE_BINDING_ROOT/accounts/password &&
  perl -ne "print if s/^CapBnd:\s0*// or s/^\S+ \/ \S+ (r.).*/\$1/" /proc/self/status /proc/mounts'
expect "4400 2000 ro" inside app "$facts"
expect "4400 2000 ro" in_container grid.bed.app.web "$facts"
expect v3 get box /uploads/0
expect "0:600 0:1777 " at box stat --printf '%u:%a ' /dev/plain '/srv/in $box *'
grid 0 backup app "$B/app.age"
says 'app can write to /srv/in $box * on its machine, which grid does not back up or move'
seen "wrong options stopped nothing, and the right ones applied to the process and to a command"

at box sh -c 'cd /srv/in* && echo photo >photo'
edit_mesh 's|options = [^]]*|options = ["--cap-drop=all", "--user=0", "--pid=host"|; s|^persist = \[|&"/in/", |'
if [ "$engine" = podman ]; then
  started=$(at box systemctl show --property InvocationID grid.bed.app.web)
  grid 4 push box
  says 'together with `image.init`'
  expect "$started" at box systemctl show --property InvocationID grid.bed.app.web
fi
edit_mesh 's/, "--pid=host"//; /^migrate/d'
grid 0 push box
says '/srv/in $box * is no longer used for /in/'
says "app cannot write the files of user 4400 in /app/media/"
python3 "$REPOSITORY/tests/terminal.py" -- "$GRID" --mesh "$MESH" exec -t box --service app -- cat /in/photo >"$OUT"
says photo
seen "a mount became a volume with its files, which a console read in an image without \`script\`"

at box sh -c 'mkdir "/srv/a,\"b" && echo mounted >"/srv/a,\"b/photo"'
quoted=$(paste -sd, <<'END'
'--mount=type=volume,src=memory,dst=/memory,volume-opt=type=tmpfs,volume-opt=device=tmpfs,"volume-opt=o=size=1m,nodev"'
'--mount=type=bind,"src=/srv/a,""b","dst=/app/media/album"'
END
)
edit_mesh "s|options = [^]]*|options = [$quoted|"
at box sh -c 'cd /var/lib/grid/bed/data/app/app*media && mkdir album && echo stored >album/photo'
grid 0 push box
expect "mounted tmpfs" inside app 'cat /app/media/album/photo; stat -fc %T /memory'
edit_mesh 's|options = [^]]*|options = [|'
grid 4 push box
says '/app/media/album/ would lose photo of /srv/a,"b'
grid 0 push --keep-versions
expect mounted inside app 'cat /app/media/album/photo'
grid 0 push box --accept-data app
says '/srv/a,"b is no longer used for /app/media/album/'
expect stored inside app 'cat /app/media/album/photo'
grid 0 rollback app
says "at /app/media/album, because \`persist\` covers that path"
expect stored inside app 'cat /app/media/album/photo'
seen "mounts with quoted fields were deployed, and the removal of one that hid other files waited for an order"

grid 0 rollback app --end
echo 'run.worker = { command = ["sh", "-c", "echo $GRID_COPY >/uploads/copy-$GRID_COPY; exec sleep 1d"], count = 1 }' >>"$MESH/mesh.toml"
grid 0 push box
invocations() { at box systemctl show --property InvocationID grid.bed.app.web grid.bed.app.worker; }
started=$(invocations)
edit_mesh 's/count = 1/count = 3/'
GRID_ENGINE=missing grid 0 push --keep-versions
expect "1 2 3" inside app 'cat /uploads/copy-*'
at box "$engine" exec --user 0 grid.bed.app.worker_3 sh -c 'echo third >/app/result'
edit_mesh 's/count = 3/count = 2/'
GRID_ENGINE=missing grid 0 push --keep-versions
expect third at box find /var/lib/grid/bed/set-aside -path '*/worker_3/app/result' -exec cat {} +
expect "$started" invocations
at box systemctl restart grid.bed.app.worker
expect readable in_container grid.bed.app.worker_2 'test -s $SERVICE_BINDING_ROOT/accounts/password && echo readable'
expect "" at box "$engine" ps --all --quiet --filter name=worker_3
seen "copies of a container came and went beside the running ones, and the files of the last were set aside"
