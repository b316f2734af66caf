#!/usr/bin/env bash
# Changes one small layer of an image of Debian's packages, and compares its delivery at 50 Mbit/s with `save | zstd | ssh load`.
#
#   GRID=PROGRAM benches/image.sh
#
# Needs root and `tests/setup`.
# shellcheck disable=SC2016
. "$(dirname "$0")/../tests/beds/support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
machines box builder
for name in box builder; do
  allow_containers "$name"
  # With vfs, every layer is a copy of all those below it.
  at "$name" sh -c 'sed -i s/vfs/overlay/ /etc/containers/storage.conf; mkdir -p /var/lib/containers; mount -t tmpfs tmpfs /var/lib/containers
    DEBIAN_FRONTEND=noninteractive apt-get -qq install podman catatonit zstd' >/dev/null 2>&1
done
at builder sh -ec 'mkdir /shared; tar -C / -c bin lib lib64 etc usr | podman import --quiet - localhost/base >/dev/null; podman images --format "image: {{.Size}}"'
PYTHONPATH=$BEDS/../../benches python3 -B -c 'import signal, sys, time, link
proxy = link.Link(22, sys.argv[1])
signal.signal(signal.SIGUSR1, lambda *_: print(proxy.bytes, flush=True))
print(proxy.port, flush=True)
time.sleep(3600)' "$(address box)" >"$B/link" &
link=$!
within 10 test -s "$B/link"
port=$(cat "$B/link")
bytes() { kill -USR1 $link && sleep 0.2 && tail -n 1 "$B/link"; }
sed -i "s/^$(address box) /[127.0.0.1]:$port /" "$HOME/.ssh/known_hosts"
grid 0 init "$B/fresh"
printf '[mesh]\nname = "bench"\n[nodes.box]\naddress = "127.0.0.1"\nport = %s\nuser = "root"\n[services.app]\nnode = "box"\nimage = "localhost/app"\nrun.web = { command = ["sleep", "1d"], systemd.Service.TimeoutStopSec = 1 }\n' "$port" >"$MESH/mesh.toml"
export TMPDIR=$B/disks/builder/upper/shared GRID_ENGINE=$B/engine
printf '#!/bin/bash\nexec "%s" at builder podman "${@/#%s//shared}"\n' "$BEDS/support/bare-machines.sh" "${TMPDIR//\//\\/}" | install /dev/stdin "$GRID_ENGINE"
release() {
  at builder sh -ec 'mkdir -p /app; cd /app; cp -r /usr/share/perl5 .; cp /usr/bin/bash perl5; date +%N >perl5/version
    printf "FROM localhost/base\nCOPY perl5 /app\n" >Containerfile; podman build --quiet --tag localhost/app . >/dev/null'
}
milliseconds() { echo $(((${EPOCHREALTIME/./} - started) / 1000)); }
release
grid 0 push box
echo "layer: $(at builder sh -c 'tar -C /app -c perl5 | zstd | wc -c') bytes compressed"
for _ in 1 2 3; do
  release
  before=$(bytes) started=${EPOCHREALTIME/./}
  ours=$("$GRID" --mesh "$MESH" push --behind 2>&1 | while read -r line; do [[ $line != *"loaded the image"* ]] || milliseconds; done)
  sent=$(($(bytes) - before))
  release
  started=${EPOCHREALTIME/./}
  at builder sh -c 'podman save localhost/app | zstd' |
    ssh -p "$port" -i "$BM_DIR/key" -o "UserKnownHostsFile=$HOME/.ssh/known_hosts" root@127.0.0.1 'zstd -d | podman load' >/dev/null 2>&1
  theirs=$(milliseconds)
  echo "grid: loaded after $ours ms, $sent bytes in the whole push; peer: $theirs ms; $((100 * ours / theirs))%"
done
