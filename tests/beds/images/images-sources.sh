#!/usr/bin/env bash
# bed: images are built with options, pulled, read back after a load, and replaced when they are lost
# needs: root ip nsenter cgroup2 curl busybox bare
# needs@containerd: root ip nsenter cgroup2 curl busybox bare-testing
# slow
# tier: all
# all: docker containerd
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
# shellcheck source=tests/beds/support/engines.sh
. "$BEDS/support/engines.sh"

worker() { # NAME KEYS_OF_IMAGE
  new_mesh "$1" <<END
[secrets]
token.env = "TOKEN"
key.command = ["printf", "first-line\\nlast-line\\n"]
[services.app]
node = "box"
image = { $2, network = "host" }
run.work = ["sleep", "1d"]
END
}
delete_images() { at "$1" "$engine" system prune --all --force >/dev/null; }
sent() { sed -n 's/.*loaded the image of app, \([0-9]*\) KiB sent/\1/p' "$OUT"; }
export TOKEN=first-private-value

build_options() {
  worker options 'build = ".", target = "app", args = { GREETING = "a b" }, secrets = { NPM_TOKEN = "token", ssh = "key" }'
  mkdir -p "$MESH"/app/{.venv/bin,log}
  touch "$MESH"/app/log/{.keep,today}
  ln -s /usr/bin/python3 "$MESH/app/.venv/bin/python"
  printf '%s\n' '**/.venv' 'app/log/*' '!app/log/.keep' '!*.md' >"$MESH/.dockerignore"
  dockerfile 'FROM base AS app' 'COPY app /app' 'ARG GREETING' \
    'RUN --mount=type=secret,id=NPM_TOKEN echo $GREETING $(wc -c </run/secrets/NPM_TOKEN) >/built' \
    'RUN --mount=type=secret,id=ssh test $(wc -l </run/secrets/ssh) = 2' \
    'FROM base' 'RUN false' >"$MESH/Dockerfile"
  grid 0 push --all
  expect "a b 19 /app/log/.keep" inside app 'cat /built; find /app ! -type d'
  TOKEN=other grid 0 push --behind
  silent "building"
  edit_mesh 's/a b/c/'
  grid 0 push --behind
  expect "c 19" inside app 'cat /built'
  seen "the options and .dockerignore reached the build, and only the argument changed the version"
}

# The registry also stands in for Docker Hub, to which the machines have no route.
start_registry() {
  apt_install builder docker-registry
  at builder bash -e <<'END'
printf '%s\n' 'version: 0.1' 'storage: {inmemory: {}}' 'http: {addr: "127.0.0.1:5000"}' >/etc/docker/registry/config.yml
systemctl restart docker-registry
mkdir -p /etc/containers/registries.conf.d
printf '[[registry]]\nprefix = "%s"\nlocation = "127.0.0.1:5000"\ninsecure = true\n' docker.io 127.0.0.1:5000 \
  >/etc/containers/registries.conf.d/local.conf
sed -i '/mirrors/!s|^{|{"registry-mirrors": ["http://127.0.0.1:5000"], |' /etc/docker/daemon.json
! systemctl is-active --quiet docker || systemctl restart docker
END
  within 30 connects builder 127.0.0.1 5000
}
publish() { # VERSION
  local name=127.0.0.1:5000/library/redis:7
  echo "$1" >"$MESH/base/version"
  tar -C "$MESH/base" -c . | at builder "$engine" import --change 'ENV PATH=/bin' - $name >/dev/null 2>&1
  at builder "$engine" push --quiet $name >/dev/null
  delete_images builder
}
pulled_image() {
  start_registry
  worker pulled 'name = "127.0.0.1:5000/absent:1"'
  grid 4 push --all
  says "app has no image"
  edit_mesh 's|127.0.0.1:5000/absent:1|redis:7|'
  publish v1
  grid 0 push --all
  says "pulling redis:7"
  publish v2
  grid 0 push --all
  says "app keeps its image"
  expect v1 inside app 'cat /version'
  seen "a missing image was pulled, and a deployed one was not replaced"
}

lost_image() {
  worker lost 'build = "."'
  dockerfile 'RUN cat /proc/sys/kernel/random/uuid >/built' >"$MESH/Dockerfile"
  grid 0 push --all
  local first second
  first=$(inside app 'cat /built')
  delete_images builder
  grid 0 push --all
  silent "building"
  at box sh -c 'systemctl disable --quiet --now grid.lost.app.work
    rm -r /var/lib/grid/lost /etc/systemd/system/grid.lost.*'
  delete_images box
  at box systemctl stop ssh
  grid 4 push --all
  silent "building"
  at box systemctl start ssh
  grid 0 push --all
  says "so it is replaced"
  second=$(inside app 'cat /built')
  [ "$first" != "$second" ] || fail "the image was not built again"
  grid 0 status --exit-code
  grid 2 rollback app
  says "neither this computer nor a machine of the service has it"
  grid 0 push --all
  silent "building"
  expect "$second" inside app 'cat /built'
  seen "a lost image was built again once its machine had answered, and the earlier version was not"

  echo 'RUN touch /later' >>"$MESH/Dockerfile"
  grid 0 push --all
  grid 0 rollback app
  at box sh -c 'systemctl disable --quiet --now grid.lost.app.work
    rm -r /var/lib/grid/lost /etc/systemd/system/grid.lost.*'
  delete_images box
  delete_images builder
  grid 0 push --all
  says "returns to its declared version"
  expect /later inside app 'ls /later'
  grid 0 status --exit-code
  seen "a rollback whose image was lost with its machine ended, and blocked no push"
}

older_image() {
  worker older 'name = "localhost/wiki:latest"'
  printf '%s\n' 'env.NOTE = "first"' 'check = ["sh", "-c", "! grep -q broken /version"]' 'limits.check = "3s"' >>"$MESH/mesh.toml"
  local version
  for version in v1 v2 v3 broken; do
    echo $version >"$MESH/base/version"
    tar -C "$MESH/base" -c . | at builder "$engine" import --change 'ENV PATH=/bin' - localhost/wiki:$version >/dev/null 2>&1
    sleep 1
  done
  pull() { at builder "$engine" tag "localhost/wiki:$1" localhost/wiki:latest; }
  runs() { expect "$1" inside app 'cat /version; echo $NOTE'; }
  pull v2
  GRID=${GRID_BASELINE:-$GRID} grid 0 push --all
  pull v1
  edit_mesh 's/first/second/'
  grid 4 push --all
  says "app keeps its image"
  says '`grid push --behind --older`'
  runs "v2 second"
  grid 0 push --behind --older
  runs "v1 second"
  grid 0 push --all
  pull v3
  grid 0 push --all
  pull broken
  grid 4 push --all
  pull v3
  grid 0 push --all
  runs "v3 second"
  grid 0 rollback app
  runs "v1 second"
  seen "an older pull needed --older, unlike a newer one, the return from a failed one, and a rollback"
}

failed_images() {
  worker failed 'path = "oci"'
  printf '%s\n' 'check = ["sh", "-c", "! grep -q broken /version"]' 'limits.check = "3s"' >>"$MESH/mesh.toml"
  mkdir "$MESH/app" "$MESH/library"
  deploy() { # EXIT VERSION
    echo "$2" >"$MESH/app/version"
    oci_layout "$MESH/oci" '{"Env":["PATH=/bin"]}' "$MESH"/{base,library,app}
    grid "$1" push --all
  }
  deploy 0 v1
  deploy 0 v2
  head -c 100K /dev/urandom >"$MESH/library/new"
  for version in 1 2 3 4; do deploy 4 broken$version; done
  deploy 0 v3
  [ "$(sent)" -lt 10 ] || fail "the fix sent the layer of the failed version again"
  expect 3 at box sh -c "$engine images | grep -c grid/failed/app"
  for version in v2 v1; do
    grid 0 rollback app
    expect $version inside app 'cat /version'
  done
  seen "four failed versions displaced no image of a rollback"
}

# containerd gets room for the archive, but not for the unpacked layer.
fill_disk() {
  if [ "$BED_VARIANT" = containerd ]; then
    at box sh -c 'mount -o remount,size=$(($(df --output=used $0 | tail -n 1) + 12000))k $0' /var/lib/containerd
  else
    at box sh -c 'for path in /var/tmp /var/lib/docker/tmp; do
      [ ! -d $path ] || mount -t tmpfs -o size=8k tmpfs $path; done'
  fi
}
free_disk() {
  at box sh -c 'mount -o remount,size=50% /var/lib/containerd; umount /var/tmp /var/lib/docker/tmp; true' 2>/dev/null
}
whole_loads() {
  worker loads 'path = "oci"'
  mkdir "$MESH/app" "$B/saved"
  release() { echo "$1" >"$MESH/app/version" && oci_layout "$MESH/oci" '{"Env":["PATH=/bin"]}' "$MESH"/{base,app}; }
  release v1
  grid 0 push --all
  release v2
  grid 0 push --all
  [ "$(sent)" -lt 10 ] || fail "$(sent) KiB were sent for a small layer"
  at box sh -c "$engine save \$($engine inspect --format {{.Config.Image}} grid.loads.app.work)" 2>/dev/null |
    tar -x -C "$B/saved"
  grep -rq BusyBox "$B/saved" || fail "the machine's image lacks the layer that was not sent"
  head -c 8M /dev/zero >"$MESH/app/large"
  release v3
  fill_disk
  grid 4 push --all
  matches '[Nn]o space left'
  silent "loaded the image"
  free_disk
  expect v2 in_container grid.loads.app.work 'cat /version'
  grid 0 push --all
  says "loaded the image"
  expect v3 in_container grid.loads.app.work 'cat /version'
  seen "a partial archive gave a whole image, and a load on a full disk did not count"
}

machines box builder
install_engine box
install_engine builder
build_on builder
scenarios build_options pulled_image lost_image older_image failed_images whole_loads
