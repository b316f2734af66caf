#!/usr/bin/env bash
# bed: the mounts of `image.options` become volumes with their files, and wrong options stop no container
# needs: root ip nsenter cgroup2 curl busybox bare
# slow
# tier: all
# all: docker
#
# With GRID_BASELINE=PROGRAM, which is 095922ea or later, that release starts the containers with mounts.
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
# shellcheck source=tests/beds/support/engines.sh
. "$BEDS/support/engines.sh"

release() {
  echo "$1" >"$MESH/base/www/version"
  oci_layout "$MESH/oci" '{"Env": ["PATH=/bin"], "Cmd": ["sleep", "1d"]}' "$MESH/base"
}
# The input continues the service's table.
application() { # MESH OPTION...
  name=$1
  new_mesh "$name" <<END
[services.app]
node = "box"
image.path = "oci"
image.network = "host"
image.options = []
persist = []
$(cat)
END
  mkdir -p "$MESH/base/www/photos" "$MESH/base/real"
  ln -s real "$MESH/base/link"
  release v1
  options "${@:2}"
}
set_list() { edit_mesh "s|^$1 = .*|$1 = [$([ $# = 1 ] || printf '"%s", ' "${@:2}")]|"; }
options() { set_list image.options "$@"; }
persist() { set_list persist "$@"; }
deploy_first() { GRID=${GRID_BASELINE:-$GRID} grid 0 push --all; }
in_app() { in_container "grid.$name.app.web" "$1"; }
invocation() { at box systemctl show --value --property InvocationID "grid.$name.app.web"; }

upload() {
  local number=0
  until [ -e "$B/uploaded" ]; do
    get box ":8081/cgi-bin/add?$((++number))" >>"$B/uploads" 2>/dev/null || :
    sleep 0.2
  done
}
album() {
  application album --volume=/srv/album:/www/photos <<'END'
env.START = "true"
run.web = ["sh", "-c", "$START && trap 'sleep 1; exit' TERM && { httpd -f -p 8081 -h /www & wait; }"]
run.worker = ["sh", "-c", "trap 'echo stopped >>/www/photos/log; exit' TERM; sleep 1d & wait"]
test = ["cat", "/www/photos/first"]
END
  printf '%s\n' '#!/bin/sh' 'touch /www/photos/$QUERY_STRING && printf "Content-Type: a\r\n\r\n$QUERY_STRING\n"' |
    install -D /dev/stdin "$MESH/base/www/cgi-bin/add"
  release v1
  at box sh -c 'mkdir /srv/album && echo photo >/srv/album/first && chown 7:8 /srv/album/first'
  deploy_first
  upload &
  local uploader=$! source
  options
  persist /www/photos/
  # Only the copies of containers' files ask for ACLs.
  printf '%s\n' '#!/bin/sh' 'case $* in *--acls*) echo "tar: read error" >&2; exit 2 ;; esac; exec /bin/tar "$@"' |
    at box install /dev/stdin /usr/local/bin/tar
  grid 4 push --all
  says "failed to copy /srv/album, which stays in use: tar: read error"
  within 30 is photo get box :8081/photos/first
  at box rm /usr/local/bin/tar

  edit_mesh 's/"true"/"false"/'
  grid 4 push --all
  says "rolled back"
  source=$(at box ls -l /srv/album)
  within 30 is photo get box :8081/photos/first
  get box ':8081/cgi-bin/add?between' >>"$B/uploads"
  edit_mesh 's/"false"/"true"/'
  release v2
  grid 0 push --all
  says "/srv/album is no longer used for /www/photos/"
  silent ".container"
  grid 0 rollback app --to 1
  touch "$B/uploaded"
  wait $uploader
  expect "v1 photo 7:8" in_app 'cd /www; cat version photos/first; stat -c %u:%g photos/first'
  expect "" comm -23 <(sort "$B/uploads") <(in_app 'ls /www/photos' | xargs -n 1 | sort)
  expect "$source" at box ls -l /srv/album
  grid 0 status --probe
  silent "lacks the files"
  seen "all $(wc -l <"$B/uploads") uploads outlasted a failed copy, a failing version, a good one and a rollback"
}

spellings() {
  at box mkdir -p /srv/{"a b",outer/part,inner,linked,disk,maps}
  at box "$engine" volume create --opt type=none --opt o=bind --opt device=/srv/disk disk >/dev/null
  application spell '--mount=type=bind,src=/srv/a b,dst=/bind//' -v named:/named -v disk:/disk -v /srv/outer:/outer \
    -v /srv/inner:/www/photos -v /srv/linked:/link --mount=type=volume,target=/anonymous --tmpfs=/memory \
    -v /srv/maps:/maps:ro </dev/null
  deploy_first
  local paths="bind named disk outer/part www/photos real anonymous layer"
  in_app "mkdir /layer; for path in $paths memory; do echo \$path >/\$path/file; done" >/dev/null
  at box touch /srv/maps/file
  options -v /srv/outer:/outer
  persist /{bind,named,disk,outer/part,www,real,anonymous,layer,memory,maps}/
  grid 0 push --all
  says "because the mount was read-only"
  says "because the mount was temporary"
  expect "$paths v1" in_app "for path in $paths; do cat /\$path/file; done
    cat /www/version; find /memory /maps -type f"
  in_app 'echo later | tee /www/photos/file /real/file' >/dev/null
  grid 0 rollback app
  expect "later named" in_app 'cat /www/photos/file /named/file'
  is later in_app 'cat /real/file' || says "hides the persistent /real/"
  seen "each kind of writable mount kept its files, also inside and around a volume"
}

inside_volume() {
  at box sh -c 'cd /srv && for name in photos empty own; do mkdir in-$name && echo mounted >in-$name/file; done'
  application inside </dev/null
  echo sample >"$MESH/base/www/photos/sample"
  mkdir "$MESH/base/www/own"
  echo sample >"$MESH/base/www/own/file"
  release v1
  persist /www/
  deploy_first
  in_app 'echo edited >/www/own/file' >/dev/null
  options -v /srv/in-photos:/www/photos -v /srv/in-empty:/www/empty -v /srv/in-own:/www/own
  deploy_first
  options
  # The mounts are copied in the order of their paths, so this one fails after /www/empty is filled.
  local photos=/var/lib/grid/inside/data/app/www/photos
  grid 4 push --all
  says "/www/own/ would lose file of /srv/in-own"
  at box sh -c 'echo edited >/srv/in-own/file'
  at box mount --bind -o ro $photos $photos
  grid 4 push --all
  says "failed to copy /srv/in-photos"
  at box umount $photos
  expect "$(tar -xOf "$REPOSITORY/tests/fixtures/upgrade/c34a39f1-mysql-admin.tar.gz" ./records/unfinished)" \
    at box cat /var/lib/grid/inside/images/app/.unfinished
  within 30 in_app 'echo later >/www/empty/file' >/dev/null
  grid 0 push --all
  says "/srv/in-photos is no longer used for /www/photos/, which is persistent: its files are copied"
  says "/srv/in-own is no longer used for /www/own/, which is persistent: no file is copied"
  expect "mounted later edited" in_app 'cd /www; cat photos/file empty/file own/file'
  expect "" at box "$engine" ps --all --quiet --filter status=created
  seen "a mount inside a volume replaced only the image's files, and those of a failed copy"
}

around_mount() {
  at box mkdir /srv/around /srv/refill
  application around <<'END'
test = ["true"]
check = ["cat", "/www/photos/sample"]
limits.check = "3s"
END
  echo first >"$MESH/base/www/photos/sample"
  release v1
  grid 0 push --all
  persist /www/
  options -v /srv/refill:/www/photos
  grid 4 push --all
  options
  grid 0 push --all
  expect first in_app 'cat /www/photos/sample'

  application refill </dev/null
  echo first >"$MESH/base/www/photos/sample"
  release v1
  grid 0 push --all
  persist /www/
  options -v /srv/refill:/www/photos
  grid 0 push --all
  expect "" at box ls -A /var/lib/grid/refill/data/app/www/photos
  grid 0 rollback app
  expect first in_app 'cat /www/photos/sample'
  seen "the image's files were below a mount again after a failed push, and after a rollback"

  local name
  for name in gone read-only moved; do
    at box mkdir /srv/$name
    application $name -v /srv/$name:/www/photos </dev/null
    persist /www/
    echo first >"$MESH/base/www/photos/sample"
    release v1
    grid 0 push --all
    case $name in
    gone) options && at box rmdir /srv/gone ;;
    read-only) options -v /srv/read-only:/www/photos:ro && grid 0 push --all && options ;;
    moved)
      in_app 'echo upload >/www/photos/file' >/dev/null
      echo second >"$MESH/base/www/photos/sample" && release v2
      options -v /srv/moved:/www/uploads
      ;;
    esac
    grid 0 push --all --accept-data app
    expect "$(cat "$MESH/base/www/photos/sample")" in_app 'cat /www/photos/sample'
  done
  seen "the image's files returned after a mount that had no source, was read-only, or got another target"
  grid 0 rollback app
  echo first >"$MESH/base/www/photos/sample" && release v1
  options
  grid 0 rollback app --end
  grid 0 push --all
  expect upload in_app 'cat /www/photos/file'
  seen "the files of a version that was rolled back did not outrank the mount's uploads"

  application retried -v /srv/around:/www/photos <<<'test = ["true"]'
  grid 0 push --all
  in_app 'echo upload >/www/photos/file' >/dev/null
  persist /www/
  edit_mesh 's/"true"/"false"/'
  echo second >"$MESH/base/www/photos/sample" && release v2
  grid 4 push --all
  edit_mesh 's/"false"/"true"/'
  echo third >"$MESH/base/www/photos/sample" && release v3
  grid 0 push --all
  options
  grid 0 push --all
  expect upload in_app 'cat /www/photos/file'
  seen "the placeholder of a failed version did not outrank the mount's uploads"
}

accepted() {
  at box mkdir /srv/skipped
  application accept -v /srv/skipped:/bind -v skipped:/named </dev/null
  deploy_first
  in_app 'mkdir /layer; touch /bind/file /named/file /layer/file' >/dev/null
  options
  persist /{bind,named,layer}/
  grid 0 push --all --accept-data app
  says "because the push has --accept-data"
  expect /layer/file in_app 'find /bind /named /layer -type f'
  seen "--accept-data skipped the mounts, and kept the container's own files"
}

second_attempt() {
  at box mkdir /srv/again
  application again -v /srv/again:/data <<'END'
test = ["true"]
run.web = ["{image}"]
run.job = { command = ["sh", "-c", "sleep 20; echo job >/data/job"], schedule = "yearly" }
END
  deploy_first
  cp "$MESH/mesh.toml" "$B/mounted.toml"
  options
  persist /data/
  edit_mesh 's/"true"/"false"/'
  at box systemctl start --no-block grid.again.app.job
  grid 4 push --all
  expect job in_app 'cat /data/job; echo between >/data/file'
  cp "$B/mounted.toml" "$MESH/mesh.toml"
  grid 0 push --all
  says "/data/ lacks the files that app wrote to /var/lib/grid/again/data/app/data"
  in_app 'echo latest >/data/file' >/dev/null
  at box systemctl stop grid.again.app.web
  options
  persist /data/
  grid 0 push --all
  expect latest in_app 'cat /data/file'
  expect between at box sh -c 'cat /var/lib/grid/again/data/.kept.app.*/data/file'
  seen "a copy waited for a job, and the files of a stopped container replaced those of an abandoned copy"
}

conflicts() {
  at box mkdir /srv/trial
  application trial -v /srv/trial:/data <<'END'
run.web.command = ["{image}"]
END
  edit_mesh 's/network = "host"/network = "private"/'
  grid 0 push --all
  local started
  started=$(invocation)
  persist /data/
  if [ "$engine" = podman ]; then
    options --pid=host -v unborn:/more
    grid 4 push --all
    says 'together with `image.init`'
    options --ipc=host
    edit_mesh '$a image.shm_size = "100m"'
    grid 4 push --all
    says 'together with `image.shm_size`'
  fi
  options --unknown=1
  grid 4 push --all
  silent "together with"
  expect "$started" invocation
  expect "" at box sh -c "{ $engine ps --all; $engine volume ls; } | grep -E 'grid-trial|unborn|Created'"
  options --pid=host
  edit_mesh '$a image.init = false'
  grid 0 push --all
  expect systemd in_app 'cat /proc/1/comm'
  seen "conflicts with grid's options named their keys, and touched no container or volume"
}

unwritable() {
  application owner --user=app --cap-drop=ALL </dev/null
  persist /data/
  grid 0 push --all
  options --cap-drop=ALL
  grid 0 push --behind
  says "app cannot write the files of user 1000 in /data/"
  expect 1000 in_app 'touch /data/file 2>/dev/null || stat -c %u /data'
  options --cap-drop=DAC_OVERRIDE
  program_layer "$MESH/base" /usr/bin/setpriv
  release v2
  edit_mesh '$a run.web = ["/usr/bin/setpriv", "--reuid=1000", "sleep", "1d"]'
  grid 0 push --all
  silent "cannot write"
  seen "root without capabilities got a warning, unless its process changed to the volume's owner"
}

console() {
  application console </dev/null
  grid 0 push --all
  TERM=vt220 python3 "$REPOSITORY/tests/terminal.py" '# ' $'echo $TERM $(cat /www/version) $((6 * 7))\n' \
    'vt220 v1 42' $'until stty size | grep "4[0] 120"; do echo wait$((1)); sleep 1; done\n' wait1 resize \
    '40 120' $'sh -c "echo asleep$((1)); sleep 99"\n' asleep1 $'\x03' '^C' $'exit 7\n' \
    -- "$GRID" --mesh "$MESH" exec -t box --service app -- sh >"$OUT" || :
  says "exited with 7"
  python3 "$REPOSITORY/tests/terminal.py" -- "$GRID" --mesh "$MESH" exec -t box --service app --timeout 8s -- sh \
    >"$OUT" || :
  says "timed out"
  within 30 is "" at box "$engine" ps --quiet --filter name=grid-command
  seen "a console ran in an image without \`script\`, and its timeout left no container"
}

revoked_rollback() {
  application back <<'END'
consumes = ["accounts"]
[services.accounts]
node = "box"
provides = { kind = "custom", port = 1, template = "accounts.j2", load = ["true"], check = ["true"] }
END
  revoke() { grid 0 revoke accounts/app --yes && grid 0 push --behind; }
  issue() { grid 0 issue accounts/app && grid 0 push --behind; }
  touch "$MESH/accounts.j2"
  grid 0 push --all
  release v2
  grid 0 push --all
  grid 0 rollback app
  revoke
  issue
  expect v1 in_app 'cat /www/version'
  revoke
  at box sh -c "$engine images --format '{{.Repository}}:{{.Tag}}' | grep /back/ | xargs $engine rmi" >/dev/null
  issue
  says "returns to its declared version"
  expect v2 in_app 'cat /www/version'
  seen "the image of a rollback outlasted a revocation, and its loss ended the rollback"
}

machines box
install_engine box
scenarios album spellings inside_volume around_mount accepted second_attempt conflicts unwritable console revoked_rollback
