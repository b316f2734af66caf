#!/usr/bin/env bash
# bed: an image shaped like Rails 8's runs as production and staging on one machine, with overlap and a rollback
# needs: root ip nsenter cgroup2 curl busybox haproxy postgresql bare
# slow
# tier: all
# all: docker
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
install_engine box
build_on box
new_mesh shop <<END
[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql", host = "127.0.0.1" }

[services.app]
node = "box"
image = { build = ".", port = 80 }
consumes = ["db"]
env.STAGE = "production"
persist = ["/rails/storage/"]
assets = ["/rails/public/assets/"]
migrate = ["sql", "CREATE TABLE IF NOT EXISTS posts (title text)"]
web = { domains = ["shop.example"], https = false, overlap = true }
limits.check = "90s"
END
# Staging reaches the same server at the machine's own address, which alone pg_hba.conf admits.
mkdir "$MESH/env"
cat >"$MESH/env/staging.toml" <<END
[mesh]
name = "staging"
[nodes]
box = { address = "$(address box)", user = "root", firewall = false }
[services.db]
provides.host = "$(address box)"
[services.app]
consumes = { db = { database = "staging" } }
env.STAGE = "staging"
check = { http = "/up" }
web.domains = ["staging.example"]
END

# HAProxy stands in for Thruster, which also listens before the application does, and BusyBox's httpd for Puma.
psql=$(compgen -G '/usr/lib/postgresql/*/bin/psql' | tail -n 1)
program_layer "$MESH/base" /usr/sbin/haproxy "$psql"
script() { printf '%s\n' '#!/bin/sh' "${@:2}" | install -D /dev/stdin "$MESH/$1"; }
script base/bin/sql "exec $psql"' -Atq "$DATABASE_URL" -c "$1"'
script rails/bin/docker-entrypoint 'sql "SELECT 1" >/dev/null && exec "$@"'
script rails/bin/thrust 'haproxy -q -f thruster.cfg &' 'sleep 2' 'exec "$@"'
script rails/public/cgi-bin/version 'printf "\r\n"' 'echo $STAGE $(cat /rails/version) ${PORT-}'
script rails/public/cgi-bin/upload 'head -c "$CONTENT_LENGTH" >/rails/storage/upload' \
  "sql \"INSERT INTO posts VALUES ('\$STAGE')\"" 'printf "\r\nsaved"'
script rails/public/cgi-bin/data 'printf "\r\n"' 'echo $(sql "TABLE posts") $(cat /rails/storage/upload)'
sed -i 's/printf "/&Content-Type: text\/plain\\r\\n/' "$MESH"/rails/public/cgi-bin/*
echo ok >"$MESH/rails/public/up"
printf '%s\n' global 'maxconn 100' 'listen thruster' 'mode http' 'retries 0' 'bind :80' 'server puma 127.0.0.1:3000' \
  >"$MESH/rails/thruster.cfg"
install -D /dev/null "$MESH/rails/storage/.keep"
dockerfile 'WORKDIR /rails' 'USER 1000:1000' 'ENTRYPOINT ["/rails/bin/docker-entrypoint"]' 'EXPOSE 80' \
  'HEALTHCHECK CMD wget -qO- http://127.0.0.1/up' 'CMD ["./bin/thrust", "httpd", "-f", "-p", "3000", "-h", "public"]' \
  'COPY --chown=1000:1000 rails /rails' >"$MESH/Dockerfile"
release() {
  rm -rf "$MESH/rails/public/assets" && mkdir "$MESH/rails/public/assets"
  echo "$1" | tee "$MESH/rails/version" >"$MESH/rails/public/assets/app-$1.css"
}
site() { get box "$2" -H "Host: $1.example" "${@:3}"; }
visit() {
  until [ -e "$B/stop" ]; do
    site "$1" /cgi-bin/version >>"$B/$1.responses" 2>>"$B/failures" || :
    sleep 0.5
  done
}
assert_data_is_kept() {
  expect "production photo" site shop /cgi-bin/data
  expect "staging draft" site staging /cgi-bin/data
}

release v1
grid 0 push --all
grid 0 --env staging push --all
expect "production v1" site shop /cgi-bin/version
expect "staging v1" site staging /cgi-bin/version
expect saved site shop /cgi-bin/upload --data photo
expect saved site staging /cgi-bin/upload --data draft
assert_data_is_kept
expect "1000 production ok" inside app 'id -u; sql "TABLE posts"; wget -qO- http://127.0.0.1:3000/up'
seen "each environment serves its own application, database and upload"

read -r _ _ inner < <(at box cat /run/grid-networks/shop.app/grid-network.shop.app.main)
for target in "127.0.0.1 3000" "$inner 3000" "$inner 80"; do
  ! connects box "${target% *}" "${target#* }" || fail "the machine reaches $target"
done
expect closed in_container grid.staging.app.web "nc -w 3 $inner 80 </dev/null 2>/dev/null || echo closed"
expect ok in_container grid.staging.app.web "wget -qO- --header 'Host: shop.example' http://$(address box)/up"
seen "only the balancer leads into a container"

visit shop &
visit staging &
release v2
grid 0 push --behind
silent "was killed"
expect "production v2" site shop /cgi-bin/version
for version in v1 v2; do expect $version site shop /assets/app-$version.css; done
grid 0 --env staging push --behind
expect "staging v2" site staging /cgi-bin/version
grid 0 rollback app
expect "production v1" site shop /cgi-bin/version
expect v2 site shop /assets/app-v2.css
touch "$B/stop"
wait
[ ! -s "$B/failures" ] || fail "requests failed: $(sort "$B/failures" | uniq -c)"
expect "production v1 production v2" eval "sort -u '$B/shop.responses' | xargs"
expect "staging v1 staging v2" eval "sort -u '$B/staging.responses' | xargs"
assert_data_is_kept
probes_are_healthy
seen "deployed and rolled back with both versions' assets; none of $(cat "$B"/*.responses | wc -l) requests failed"
