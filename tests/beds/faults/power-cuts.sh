#!/usr/bin/env bash
# bed: after a power cut that loses the page cache, the site serves, and the next push succeeds
# needs: root ip nsenter cgroup2 curl openssl python3 mkfs.ext4 /dev/loop-control bare
# slow
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"

edit() { sed -i "$1" "$MESH/mesh.toml"; }
cycle_power() { bare cut box && bare boot box; }
visit() { curl --noproxy '*' -fsS --max-time 20 --cacert "$B/root.pem" --resolve "shop.example:443:$(address box)" https://shop.example/; }
# Cuts the power when the machine calls `checkpoint $1`.
push_until() { # POINT
  local push
  at box sh -c "sync -f /; touch /run/stop-at-$1"
  grid 4 push --all &
  push=$!
  within 300 at box test -e /run/reached
  # Another test's sync may have saved this file. A server that starts may get data, and is then left alone.
  [ "$1" != packages ] || at box sh -c 'cd /etc/postgresql/*/main && : >postgresql.conf && sync postgresql.conf'
  bare cut box
  wait $push
  bare boot box
}

machines ca
BM_DISK_SIZE=3g machines box
start_authority
point shop.example box
trust_authority box
allow_containers box
at box bash -e <<'END'
rm /etc/dpkg/dpkg.cfg.d/unsafe-io
# The sync of one file commits the journal, so the other new files come back empty.
install /dev/stdin /usr/bin/checkpoint <<<'#!/bin/sh
[ ! -e "/run/stop-at-$1" ] || { echo >/commit && sync /commit && touch /run/reached && sleep 600; }'
echo 'DPkg::Post-Invoke { "checkpoint packages"; };' >/etc/apt/apt.conf.d/checkpoint
END
grid 0 init "$B/fresh"
cat >"$MESH/mesh.toml" <<END
mesh.name = "bed"
nodes.box = { address = "$(address box)", user = "root", firewall = false }
[services.db]
node = "box"
packages = ["postgresql", "ca-certificates"]
provides.kind = "postgresql"
END
push_until packages
seen "a cut after dpkg left $(at box find /etc/postgresql /etc/ssl /etc/ca-certificates.conf -type f -empty | wc -l) empty files"
at box sh -c 'sleep 1; echo rows >/var/lib/postgresql/export.sql; echo notes >/etc/ssl/certs/notes.txt'
grid 4 push --all
says "a purge could delete the data in /var/lib/postgresql"
says "apt-get purge"
at box rm /var/lib/postgresql/export.sql
grid 0 push --all
says "installing ca-certificates postgresql again"
at box test -s /etc/ssl/certs/ca-certificates.crt -a -s /etc/ca-certificates.conf -a -s /etc/ssl/certs/notes.txt
seen "the packages were installed again, but not while that could have lost data"

cat >"$MESH/server.pl" <<'END'
use IO::Socket;
$SIG{TERM} = sub { system "checkpoint restart"; exit };
my $listener = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  print $client "HTTP/1.0 200 -\r\n\r\nserving" if do { local $/ = "\r\n\r\n"; <$client> };
}
END
cat >>"$MESH/mesh.toml" <<END
[services.app]
node = "box"
consumes = ["db"]
files = [{ path = "server.pl", source = "server.pl" }]
run.web = ["perl", "server.pl"]
web = { domains = ["shop.example"], email = "ops@shop.example", acme = "$ACME" }
END
grid 0 push --all
matches '^app is at https://shop.example \(certificate expires 2'
serial=$(served_serial)
cycle_power
within 30 is serving visit
point www.shop.example box
grid 0 push --all
expect "$serial" served_serial
edit 's/"shop.example"/&, "www.shop.example"/'
grid 0 push --behind
seen "a certificate and its account survived a cut just after their order"

echo >>"$MESH/server.pl"
push_until restart
within 30 is serving visit
grid 0 push --behind
seen "the only server, which was drained at the cut, served again without a command"

install_on box podman catatonit
at box install /dev/stdin /usr/local/bin/podman <<<'#!/bin/sh
[ "$1" = load ] || exec /usr/bin/podman "$@"
/usr/bin/podman "$@" && checkpoint load'
program_layer "$B/base" /bin/sleep
oci_layout "$MESH/oci" '{"Cmd": ["/bin/sleep", "infinity"], "User": "1000"}' "$B/base"
printf '[services.boxed]\nnode = "box"\nimage.path = "oci"\nimage.network = "host"\n' >>"$MESH/mesh.toml"
push_until load
grid 0 push --behind
cycle_power
within 30 is serving visit
grid 0 push --all
seen "an image worked after a cut during its load, and after one just after its push"
