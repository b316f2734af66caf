#!/usr/bin/env bash
# bed: containers behave as under `docker run --init`, and keep their files
# needs: root ip nsenter cgroup2 curl busybox redis-server bare
# needs@containerd: root ip nsenter cgroup2 curl busybox redis-server bare-testing
# needs@podman-testing: root ip nsenter cgroup2 curl busybox redis-server bare-testing
# slow
# tier: all
# all: docker containerd podman-testing
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/containers.sh
. "$BEDS/support/containers.sh"
# shellcheck source=tests/beds/support/engines.sh
. "$BEDS/support/engines.sh"

# Bare machines have no cgroup controllers, so this wrapper records the options that need one, and drops them.
record_cgroup_limits() {
  at box install /dev/stdin "/usr/local/bin/$engine" <<END
#!/bin/sh
for word; do
  shift
  case \$word in --memory=* | --cpu-quota=*) echo "\$word" >>/run/limits ;; *) set -- "\$@" "\$word" ;; esac
done
exec /usr/bin/$engine "\$@"
END
}
deployed_image() { at box "$engine" container inspect --format '{{.Config.Image}}' "$1"; }

like_docker_run() {
  new_mesh same <<'END'
[services.app]
node = "box"
image = { build = ".", port = 80, publish = 8080 }
persist = ["/data/", "/shared/", "/new/"]
files = [{ path = "/etc/nginx/conf.d/site.conf", content = "declared" }]
run.web.command = ["{image}"]
run.web.systemd.Service = { MemoryMax = "64M", CPUQuota = "50%", LimitNOFILE = "500:600", LimitNPROC = 4000 }
END
  echo packaged | install -D /dev/stdin "$MESH/base/etc/nginx/conf.d/default.conf"
  dockerfile 'RUN mkdir -m 750 /data && mkdir -m 1777 /shared && touch /data/seed /data/root /shared/x &&'\
' ln -s seed /data/link && chown 1000:7 /data /data/seed' 'USER app:postgres' \
    'CMD httpd -f -p 80; echo never' >"$MESH/Dockerfile"
  record_cgroup_limits
  grid 0 push --all
  at box rm "/usr/local/bin/$engine"
  expect "--cpu-quota=50000 --memory=$((64 << 20))" at box sh -c 'xargs </run/limits; rm /run/limits'
  at box "$engine" run --detach --name reference --init --volume data:/data --volume shared:/shared \
    --ulimit nofile=500:600 --ulimit nproc=4000 --sysctl net.ipv4.ip_unprivileged_port_start=0 \
    "$(deployed_image grid.same.app.web)" >/dev/null
  local facts='id -u; id -g; echo "${PORT-unset}"; cat /proc/1/comm; grep -E "open files|processes" /proc/1/limits
    stat -c "%n %u:%g %A" /data/* /shared/*; stat -c "%u %A" /data; stat -c %A /shared'
  expect "$(in_container reference "$facts")" in_container grid.same.app.web "$facts"
  at box sh -c "$engine rm --force reference && $engine volume rm data shared" >/dev/null
  expect "packaged declared" in_container grid.same.app.web 'cat /etc/nginx/conf.d/*; touch /new/file; rm /data/*'
  at box test ! -e /etc/nginx
  seen "the user, the init, the limits and the new volumes are those of the reference, and the file is mounted"

  edit_mesh 's/declared/changed/; s/MemoryMax.*%", //'
  grid 0 push --all
  silent "was killed"
  expect "changed file" in_container grid.same.app.web 'cat /etc/nginx/conf.d/site.conf; echo; ls /data; ls /new'
  at box "$engine" kill grid-network.same.app.main >/dev/null
  grid 0 status --probe
  says "has lost its network"
  printf '#!/bin/sh\ntrap exit TERM\n"$@" &\nwait\n' | install /dev/stdin "$MESH/base/bin/tini"
  echo 'ENTRYPOINT ["/bin/tini"]' >>"$MESH/Dockerfile"
  grid 0 push --all
  expect tini in_container grid.same.app.web 'cat /proc/1/comm'
  remove_services app
  expect "" at box sh -c "{ $engine ps --all; $engine network ls; systemctl --state active; } | grep 'same[.]app'"
  seen "a shell stopped at once, an emptied volume stayed empty, an image kept its init, and the removal left nothing"
}

# Records the number of each upload that the application acknowledges.
upload() {
  local number=0
  until [ -e "$B/uploaded" ]; do
    get box ":8081/cgi-bin/upload?$((++number))" >>"$B/uploads" 2>/dev/null || :
    sleep 0.2
  done
}
assert_uploads_are_served() {
  local acknowledged
  acknowledged=$(sort "$B/uploads")
  [ "$acknowledged" ] || fail "no upload was acknowledged"
  expect "" comm -23 <(echo "$acknowledged") <(get box :8081/cgi-bin/list | sort)
}
late_persist() {
  new_mesh late <<'END'
[services.app]
node = "box"
image = { build = ".", network = "host" }
caches = ["/volume/"]
env.START = "true"
END
  printf '%s\n' '#!/bin/sh' 'touch /data/$QUERY_STRING && printf "Content-Type: text/plain\r\n\r\n$QUERY_STRING\n"' |
    install -D /dev/stdin "$MESH/base/cgi-bin/upload"
  printf '%s\n' '#!/bin/sh' 'printf "Content-Type: text/plain\r\n\r\n"; ls /data' |
    install /dev/stdin "$MESH/base/cgi-bin/list"
  dockerfile 'RUN mkdir /data /unused /volume /other && chown app /data /volume /other' \
    'VOLUME /volume' 'USER app' \
    'CMD $START || exit; trap "sleep 1; exit" TERM; httpd -f -p 8081 & wait' >"$MESH/Dockerfile"
  GRID=${GRID_BASELINE:-$GRID} grid 0 push --all
  in_container grid.late.app.web 'for path in data volume other; do echo $path >/$path/file; done
    head -c 2000000 /dev/zero >/data/large' >/dev/null
  upload &
  local uploader=$!
  edit_mesh 's,^caches.*,persist = ["/data/"\, "/unused/"\, "/volume/"],'
  at box mount --mkdir -t tmpfs -o size=1m tmpfs /var/lib/grid/late/data
  grid 4 push --all
  says "keeping /data/ of grid.late.app.web needs"
  assert_uploads_are_served
  at box mount -o remount,size=20m /var/lib/grid/late/data
  seen "without room for the files of a late \`persist\`, the container kept running"

  # Only the copies of containers' files ask for ACLs.
  printf '%s\n' '#!/bin/sh' 'case $* in *--acls*) echo "tar: read error" >&2; exit 2 ;; esac; exec /bin/tar "$@"' |
    at box install /dev/stdin /usr/local/bin/tar
  grid 4 push --all
  says "failed to copy /data/ of grid.late.app.web, which keeps running: tar: read error"
  assert_uploads_are_served
  at box rm /usr/local/bin/tar
  seen "a copy that fails refused the release before the container stopped"

  edit_mesh 's/"true"/"false"/; $a test = ["cat", "/data/file"]'
  grid 4 push --all
  says "rolled back"
  says 'also wrote to /other/, which `persist` lacks'
  expect other at box sh -c 'tar -xOf /var/lib/grid/late/data/.kept.app.*/other.tar'
  assert_uploads_are_served
  expect volume in_container grid.late.app.web 'cat /volume/file'
  edit_mesh 's/"false"/"true"/; s/, "\/volume\/"]/]\ncaches = ["\/volume\/"]/'
  grid 0 push --all --accept-data app
  says "/volume/ is no longer persistent"
  touch "$B/uploaded"
  wait $uploader
  assert_uploads_are_served
  expect "" at box find /var/lib/grid/late -name before-stop
  expect "data 1000" in_container grid.late.app.web 'cat /data/file; stat -c %u /data/file'
  seen "all $(wc -l <"$B/uploads") uploads outlasted a failing successor, its rollback and the next version"
}

# Redis is process 1, has several threads, and writes its first file as it stops.
late_persist_of_a_server() {
  new_mesh saved <<'END'
[services.app]
node = "box"
image = { path = "oci", port = 6379, init = false }
persist = ["/data/inner/"]
END
  program_layer "$MESH/base" /usr/bin/redis-server /usr/bin/redis-cli
  oci_layout "$MESH/oci" '{"Env": ["PATH=/bin:/usr/bin"], "Cmd": ["redis-server", "--dir", "/data"]}' "$MESH/base"
  grid 0 push --all
  expect OK in_container grid.saved.app.web 'echo inner >/data/inner/file; redis-cli set key value'
  edit_mesh 's,inner/,,'
  grid 0 push --all
  silent "was killed"
  silent "also wrote"
  expect "value inner" in_container grid.saved.app.web 'redis-cli get key; cat /data/inner/file'
  seen "a widened \`persist\` kept the file that a server saved as it stopped"

  # The lock stands in for a slow copy.
  in_container grid.saved.app.web 'mkdir /more; echo more >/more/file' >/dev/null
  at box systemd-run --quiet --unit slow flock /var/lib/grid/saved/images/app sleep 600
  edit_mesh 's,^persist = .,limits.test = "25s"\n&"/more/"\, ,'
  grid 4 push --all
  says "it stops for their copy"
  grid 4 push --all
  says "is still copying"
  at box systemctl stop slow
  within 90 is "value more" in_container grid.saved.app.web 'redis-cli get key; cat /more/file'
  seen "a copy outlasted its push, and the old version came back with the files"
}

entrypoint() {
  new_mesh entry <<'END'
[services.app]
node = "box"
image = { build = ".", entrypoint = [], network = "host" }
persist = ["/data/"]
migrate = ["touch", "/data/migrated"]
run = { web = ["{image}"], work = ["sh", "-c", "touch /data/worked; exec sleep 1d"] }
END
  dockerfile 'ENTRYPOINT touch /data/booted; exec sleep 1d' 'CMD ["false"]' >"$MESH/Dockerfile"
  grid 0 push --all
  expect "booted migrated worked" inside app 'ls /data'
  edit_mesh 's/entrypoint = \[/&"env", "WORD=a $b"/; s/web = ..{image}.., //'
  grid 0 push --all
  expect 'a $b' inside app 'echo "$WORD"'
  seen "\`entrypoint\` replaced an ENTRYPOINT that ignores its arguments"
}

healthcheck() {
  new_mesh health <<'END'
[services.app]
node = "box"
image = { build = ".", port = 8082 }
env.ENDING = "sleep 9; exit 1"
limits.check = "15s"
END
  dockerfile 'HEALTHCHECK CMD ["sh", "-c", "echo not\nls \"/is ready\""]' 'CMD httpd -p 8082; eval "$ENDING"' \
    >"$MESH/Dockerfile"
  grid 4 push --all
  says "rolled back"
  edit_mesh "s,sleep 9; exit 1,sleep 5; touch '/is ready'; sleep 1d,; s/15s/90s/"
  grid 0 push --all
  in_container grid.health.app.web 'rm "/is ready"' >/dev/null
  grid 0 status --probe
  says "the image's HEALTHCHECK fails"
  seen "HEALTHCHECK failed a container that crashes after 9 s, and awaited a slow one"
}

failed_starts() {
  new_mesh failed <<'END'
[services.app]
node = "box"
image = { build = ".", port = 80 }
env.START = "echo Error: no database; seq 60; exit 3"
limits.check = "15s"
END
  dockerfile 'CMD eval "$START"' >"$MESH/Dockerfile"
  grid 4 push --all
  expect 1 grep -c "Error: no database" "$OUT"
  silent ".service: "
  follow_advice 0 logs
  says "Error: no database"
  edit_mesh 's/^env.START.*/env.START = "httpd -f -p 8080"/'
  grid 4 push --all
  says "the container listens on 8080, not on 80"
  says limits.check
  says image.port
  seen "a container's crash showed its error once, and a wrong port was named"
}

held_requests() {
  new_mesh held <<END
[services.app]
node = "box"
image = { build = ".", port = 80 }
env = { PORT = 80, VERSION = "v1" }
web = { domains = ["$(address box)"], https = false }
END
  # The program ends some time after its listener, as one that finishes its requests does.
  dockerfile 'CMD echo $VERSION >/index.html; sleep 3; httpd -f -p $PORT & trap "kill $!; sleep 2" TERM; wait' \
    >"$MESH/Dockerfile"
  grid 0 push --all
  until [ -e "$B/stop" ]; do
    get box >>"$B/responses" 2>&1 || :
    sleep 0.1
  done &
  edit_mesh s/v1/v2/
  grid 0 push --all
  within 30 grep -q v2 "$B/responses"
  touch "$B/stop"
  wait $!
  expect "v1 v2" eval "sort -u '$B/responses' | xargs"
  seen "without \`overlap\`, requests waited for the application instead of failing at the proxy"
}

# A container and a second database stand in for Kamal's deployment. The loading commands are the manual's.
from_kamal() {
  new_mesh shop </dev/null
  rm "$MESH/mesh.toml"
  dockerfile 'RUN mkdir -p /rails/storage && chown app /rails/storage' 'USER app' \
    'CMD ["httpd", "-f", "-h", "/rails/storage"]' 'RUN touch /rails/storage/up' 'COPY . /project' >"$MESH/Dockerfile"
  printf '%s\n' .kamal/secrets '*.csv' >"$MESH/.gitignore"
  for file in .kamal/secrets public/{export.csv,index.html}; do install -D /dev/null "$MESH/$file"; done
  install -D /dev/stdin "$MESH/config/deploy.yml" <<END
service: shop
servers: { web: [$(address box)], job: { hosts: [$(address box)], cmd: sleep 1d } }
proxy: { host: shop.example }
env: { secret: [DATABASE_URL] }
volumes: ["storage:/rails/storage"]
accessories: { db: { image: "postgres:17" } }
END
  grid 0 init "$MESH"
  edit_mesh 's/email = "[^"]*"/https = false/; s/^web\|^check/#&/; s/port = 80/&, publish = 8099/'
  grid 0 push --all
  local rows='CREATE TABLE notes (id serial); INSERT INTO notes DEFAULT VALUES'
  at box su - postgres -c "createdb old && psql -qc '$rows' old && pg_dump -Fc old" >"$HOME/dump"
  at box "$engine" run --name old --volume storage:/rails/storage "$(deployed_image grid.shop.app.web)" \
    sh -c 'echo upload >/rails/storage/file'
  at box "$engine" cp old:/rails/storage/. - >"$HOME/files.tar"
  sed -n '/^## Moving from Kamal/,$p' "$REPOSITORY/docs/tasks/recipes.md" | sed -n '/^   grid /,/```/ { /```/!p; }' |
    sed 's/^   grid /"$0" --mesh "$1" /' >"$B/cut-over"
  bash -ec "$(cat "$B/cut-over")" "$GRID" "$MESH"
  edit_mesh 's/^#\(web\|check\)/\1/; s/, publish = 8099//'
  grid 0 push --all
  expect upload get box /file -H 'Host: shop.example'
  expect /project/public/index.html in_container grid.shop.app.web 'find /project -name secrets -o -path "*/public/*"'
  expect written in_container grid.shop.app.job 'touch /rails/storage/file && echo written'
  expect "1 2" at box sh -c 'psql -qAt "$(cat /var/lib/grid/shop/current/services/app/bindings/db/uri)" \
    -c "ALTER TABLE notes ADD title text; INSERT INTO notes DEFAULT VALUES; SELECT id FROM notes" | xargs'
  seen "the manual's cut-over from Kamal kept the rows and the uploads"
}

# $GRID_BASELINE is a release whose containers got neither limits nor mounts. Its limits bind podman itself, which
# cannot raise them on a bare machine, so they exceed the defaults of containers.sh.
upgrade() {
  new_mesh upgrade <<'END'
[services.app]
node = "box"
image = { build = ".", network = "host" }
persist = ["/data/", "/empty/"]
files = [{ path = "/etc/upgrade.conf", content = "mounted" }]
run.web = { command = ["{image}"], systemd.Service = { LimitNOFILE = 2000, LimitNPROC = 5000, TimeoutStopSec = 2 } }
END
  dockerfile 'RUN mkdir /data /empty && touch /data/seed /empty/seed' 'USER app' \
    'CMD ["httpd", "-f", "-p", "8084", "-h", "/data"]' >"$MESH/Dockerfile"
  GRID=$GRID_BASELINE grid 0 push --all
  in_container grid.upgrade.app.web 'echo kept >/data/index.html' >/dev/null
  grid 0 plan
  says "now gets LimitNOFILE=2000"
  says "now get /etc/upgrade.conf"
  GRID_ENGINE=missing grid 0 push --all
  expect kept get box :8084/
  expect "/data/index.html 2000 mounted" in_container grid.upgrade.app.web \
    'find /data /empty -type f; ulimit -n; cat /etc/upgrade.conf'
  edit_mesh 's/network = "host"/port = 8084, publish = "0.0.0.0:8084"/'
  grid 0 push --all
  expect kept get box :8084/
  grid 0 rollback app
  expect kept get box :8084/
  seen "a container kept its data and port through the upgrade, a change to a private network, and its rollback"
}

machines box
install_engine box
build_on box
scenarios like_docker_run late_persist late_persist_of_a_server entrypoint healthcheck failed_starts held_requests \
  from_kamal ${GRID_BASELINE:+upgrade}
