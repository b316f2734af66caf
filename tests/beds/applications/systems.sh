#!/usr/bin/env bash
# bed: unusual machines work or get the right hint (without a variant: Debian 13 with bash as sh; testing has uutils and sudo-rs)
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# all: testing
# needs@testing: root ip nsenter cgroup2 curl bare-testing
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
[ "$BED_VARIANT" != testing ] || BM_DIR=$TOOLS/bare-testing
machines box
at box sh -ec 'useradd -m maria; install -D -o maria -m 600 /root/.ssh/authorized_keys /home/maria/.ssh/authorized_keys
  usermod -p "*" maria; echo "maria ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/maria'
if [ "$BED_VARIANT" = testing ]; then
  at box sh -ec 'apt-get -qq update; apt-get -qq install rust-coreutils sudo-rs
    for tool in /usr/lib/cargo/bin/coreutils/*; do [ ! -e /usr/bin/${tool##*/} ] || /usr/bin/coreutils ln -sf coreutils /usr/bin/${tool##*/}; done
    ln -sf sudo-rs /usr/bin/sudo; mv --version; sudo --version' >"$OUT" 2>&1
  says uutils
  says sudo-rs
else
  at box ln -sf bash /bin/sh
fi
grid 0 init "$B/fresh"
mkdir "$MESH/app"
cat >"$MESH/app/server.pl" <<'END'
use IO::Socket;
my $listener = IO::Socket::INET->new(LocalAddr => "127.0.0.1:$ENV{PORT}", Listen => 8, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  while (<$client>) { last if /^\r$/ }
  my @answers = (`cat version vendor/library; redis-cli --no-auth-warning -u "\$REDIS_URL" PING; grep NoNewPrivs /proc/self/status`, $ENV{UID});
  print $client "HTTP/1.0 200 -\r\n\r\n@answers";
}
END
echo library >"$MESH/app/library"
cat >"$MESH/mesh.toml" <<END
[mesh]
name = "bed"
[nodes.box]
address = "$(address box)"
user = "maria"
become = "sudo"
firewall = false
[services.cache]
node = "box"
packages = ["redis-server"]
provides = { kind = "redis" }
[services.app]
node = "box"
packages = ["awk"]
user = "app"
consumes = ["cache"]
files = [{ path = ".", source = "app/" }, { path = "/opt/tools", link = "/usr/bin" }]
persist = ["media/"]
env = { UID = 1234 }
dependencies = { inputs = ["library"], output = "vendor", build = ["install", "-D", "library", "vendor/library"] }
build = ["sh", "-c", "cat version >>media/versions"]
run.web = { command = ["perl", "server.pl"], systemd.Service.NoNewPrivileges = "no" }
check = { http = "/", contains = "PONG" }
web = { domains = ["$(address box)"], https = false, overlap = true }
END
page() { get box | xargs; }
for version in v1 v2 v3; do
  echo $version >"$MESH/app/version"
  grid 0 push --all
  expect "$version library PONG NoNewPrivs: 0 1234" page
  sed -i 's|link = "/usr/bin"|link = "/missing"|' "$MESH/mesh.toml"
done
grid 0 rollback app
grid 0 backup app "$B/app.age"
grid 0 restore app "$B/app.age" --yes
grid 0 status --probe --exit-code
expect "v2 library PONG NoNewPrivs: 0 1234" page
seen "deployed, rolled back and restored, with a virtual package, UID and NoNewPrivileges"

password() { at box head -n 1 /var/lib/grid/bed/current/services/cache/grants.txt; }
first=$(password)
grid 0 rotate --secret grid-admin-cache
cp "$MESH/mesh.toml" "$B/mesh.toml"
sed -i 's/^provides = .*/&\ncheck = ["false"]\nlimits.check = "1s"/' "$MESH/mesh.toml"
grid 4 push --all
cp "$B/mesh.toml" "$MESH/mesh.toml"
grid 0 rotate --secret grid-admin-cache
grid 0 push --all
at box systemctl restart redis-server
expect PONG at box env "REDISCLI_AUTH=$(password)" redis-cli PING
[[ $(at box env "REDISCLI_AUTH=$first" redis-cli PING 2>&1) = *WRONGPASS* ]] || fail "the first password still works"
! at box grep -rqF -e "$first" /var/lib/grid /etc/redis || fail "the first password is still on the machine"
rm -rf "$MESH/.grid"
grid 0 push --all --take-over
expect PONG at box env "REDISCLI_AUTH=$(password)" redis-cli PING
seen "the generated password of Redis survived a rolled-back rotation, a restart and the loss of the store"

at box sh -ec 'mkdir -p /opt/slow/DEBIAN /opt/debs; cd /opt; touch /opt/hang
  printf "Package: slow\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n" >slow/DEBIAN/control
  printf "#!/bin/sh\nwhile [ -e /opt/hang ]; do sleep 1; done\n" >slow/DEBIAN/postinst; chmod 755 slow/DEBIAN/postinst
  dpkg-deb --build slow debs/slow.deb >/dev/null
  { cat slow/DEBIAN/control; echo "Filename: slow.deb"; echo "Size: $(stat -c %s debs/slow.deb)"
    echo "SHA256: $(sha256sum <debs/slow.deb | cut -c-64)"; } >debs/Packages
  echo "deb [trusted=yes] file:/opt/debs ./" >>/etc/apt/sources.list'
printf '[services.slow]\nnode = "box"\npackages = ["slow"]\nlimits.setup = "15s"\n' >>"$MESH/mesh.toml"
grid 4 push --all
says 'limits = { setup'
silent 'the machine is unchanged'
at box sh -c 'pkill -KILL -x dpkg; rm /opt/hang'
sed -i /limits.setup/d "$MESH/mesh.toml"
grid 0 push --all
expect "" at box dpkg --audit
seen "the push after a timeout inside dpkg finished the installation"

# A full disk leaves this state: a small package is unpacked, and its larger dependency is not.
at box sh -ec 'cd /opt; dpkg --remove slow; mkdir -p small/DEBIAN
  { sed s/slow/small/ slow/DEBIAN/control; echo "Depends: slow"; } >small/DEBIAN/control
  dpkg-deb --build small; dpkg --unpack small.deb' >/dev/null
sed -i 's/^packages = \["slow"\]/packages = ["small"]/' "$MESH/mesh.toml"
grid 0 push --all
expect "" at box dpkg --audit
expect "ii ii " at box dpkg-query --show --showformat '${db:Status-Abbrev}' slow small
seen "a push installed the missing dependency of an unpacked package"

if [ "$BED_VARIANT" != testing ]; then
  for setting in requiretty noexec; do
    at box sh -c "echo 'Defaults $setting' >/etc/sudoers.d/setting"
    grid 4 push --all
    says "!$setting"
  done
  at box rm /etc/sudoers.d/setting
fi
at box sh -c 'mount --bind /var/lib/grid /var/lib/grid && mount -o remount,bind,noexec /var/lib/grid'
printf 'files = [{ path = "script", content = "#!/bin/sh", mode = "0755" }]\napply = ["./script"]\n' >>"$MESH/mesh.toml"
grid 4 push --all
says 'mounted with `noexec`'
seen "sudo's restrictions and a noexec mount were named"
