#!/usr/bin/env bash
# bed: data moves between bare machines under outside writers, and a controller killed at each phase loses no write (without a variant: PostgreSQL)
# needs: root ip nsenter cgroup2 bare
# slow
# tier: all
# all: mariadb files
#
# The variant `files` has Redis, which saves `dump.rdb` by rename as it stops.
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
machines web one two
grid 0 init "$B/fresh"
printf '[mesh]\nname = "bed"\n[defaults]\nuser = "root"\nfirewall = false\n[nodes]\n' >"$MESH/mesh.toml"
for name in web one two; do echo "$name = { address = \"$(address $name)\" }"; done >>"$MESH/mesh.toml"

# `session` runs its input in one session, with the application's binding or, given a host, as an account made by hand.
# shellcheck disable=SC2016
case ${BED_VARIANT:-postgresql} in
postgresql)
  server='packages = ["postgresql"]
provides = { kind = "postgresql" }' client=postgresql-client
  # A refused writer reconnects all the time, and Debian's wrapper takes longer to start than psql.
  session='uri=postgresql://legacy:legacy@$1/app; [ "$1" ] || uri=$(cat uri); exec /usr/lib/postgresql/*/bin/psql -XqtA -v ON_ERROR_STOP=1 "$uri"'
  write='INSERT INTO writes VALUES (&) RETURNING id;' list='SELECT id FROM writes;'
  add_legacy() { at one su postgres -c "cd / && psql -q app -c \"CREATE USER legacy PASSWORD 'legacy'; GRANT CONNECT ON DATABASE app TO legacy; GRANT ALL ON writes TO legacy\""; }
  ;;
mariadb)
  server='packages = ["mariadb-server"]
provides = { kind = "mysql" }' client=mariadb-client-core
  session='[ -z "$1" ] || exec mariadb -NBn --skip-reconnect -h "$1" -ulegacy -plegacy app; MYSQL_PWD=$(cat password) exec mariadb -NBn --skip-reconnect -h "$(cat host)" -u "$(cat username)" app'
  write='INSERT INTO writes VALUES (&) RETURNING id;' list='SELECT id FROM writes;'
  add_legacy() { at one mariadb -e "CREATE USER legacy IDENTIFIED BY 'legacy'; GRANT ALL ON app.* TO legacy"; }
  ;;
files)
  server='packages = ["redis-server"]
user = "keys"
persist = ["dump.rdb", "media/"]
files = [{ path = "version", content = "1" }]
run.server = ["redis-server", "--port", "7000", "--protected-mode", "no", "--save", "3600 1"]' client=redis-tools
  session="for host in $(address one) $(address two); do ! redis-cli -h \$host -p 7000 ping >/dev/null 2>&1 || break; done
set -f; while read -r line; do redis-cli -e -h \$host -p 7000 \$line || exit; done"
  write='INCRBY & &' list='KEYS *'
  add_legacy() { at one su keys -s /bin/sh -c 'echo picture >/var/lib/grid/bed/current/services/db/media/a'; }
  ;;
esac
printf '[services.db]\nnode = "one"\n%s\n[services.app]\nnode = "web"\npackages = ["%s"]\n' "$server" "$client" >>"$MESH/mesh.toml"
[ "$BED_VARIANT" = files ] || echo 'consumes = ["db"]' >>"$MESH/mesh.toml"
grid 0 push --all
session() { at web sh -c "cd /var/lib/grid/bed/current/services/app/bindings/db 2>/dev/null; $session" sh "$@"; }
[ "$BED_VARIANT" = files ] || session <<<'CREATE TABLE writes (id bigint PRIMARY KEY);'
add_legacy

writer() { # NAME [HOST]
  until [ -e "$B/stop" ]; do
    while [ ! -e "$B/stop" ] && echo "${EPOCHREALTIME/./}"; do sleep 0.05; done 2>/dev/null | sed -u "s/.*/$write/" |
      session "${@:2}" 2>/dev/null | grep --line-buffered -x '[0-9]*' >>"$B/acknowledged.$1" || sleep 0.2
  done
}
touch "$B"/acknowledged.{app,legacy}
writer app &
[ "$BED_VARIANT" = files ] || writer legacy "$(address one)" &
has_more() { [ "$(wc -l <"$B/acknowledged.$1")" -gt "$2" ]; }
writes_go_on() { within 30 has_more app "$(($(wc -l <"$B/acknowledged.app") + 2))"; }
none_is_missing() {
  writes_go_on
  sort -u "$B"/acknowledged.* >"$B/wanted"
  session <<<"$list" | sort >"$B/found"
  expect "" comm -23 "$B/wanted" "$B/found"
}
writes_go_on
if [ "$BED_VARIANT" = files ]; then
  for version in 2 3; do
    sed -i "s/content = \"[0-9]\"/content = \"$version\"/" "$MESH/mesh.toml"
    grid 0 push --behind
    none_is_missing
  done
  seen "two new versions kept the writes that Redis saved as it stopped"
else
  within 30 has_more legacy 2
fi

for target in two one; do
  grid 0 move db $target
  none_is_missing
done
seen "moved to a bare machine and back"

here=one there=two
for phase in "shutting the writers of db out on THERE" "shutting the writers of db out on HERE" copying "verifying" switching retiring; do
  for next in "move db" "push --behind"; do
    note=${phase/THERE/$there}
    rm -f "$B/stopped"
    GRID_STOP_AT=${note/HERE/$here} GRID_STOP_FILE=$B/stopped "$GRID" --mesh "$MESH" move db "$there" >"$OUT" 2>&1 </dev/null &
    within 120 test -e "$B/stopped"
    kill -KILL $!
    wait $! 2>/dev/null || :
    grid 6 status --exit-code
    says 'writers of db are shut out'
    # A push finishes a move whose copy is whole, and undoes any other.
    case "$next $phase" in move* | *switching | *retiring) code=0 ;; *) code=4 ;; esac
    # shellcheck disable=SC2086
    grid $code $next
    none_is_missing
    [ $code = 4 ] || read -r here there <<<"$there $here"
  done
done
rm -f "$B/stopped"
GRID_STOP_AT=retiring GRID_STOP_FILE=$B/stopped "$GRID" --mesh "$MESH" move db "$there" >"$OUT" 2>&1 </dev/null &
within 120 test -e "$B/stopped"
kill -KILL $!
wait $! 2>/dev/null || :
grid 0 assign db "$here"
grid 0 push --behind
none_is_missing
seen "a push brought back the data of a killed move that was reverted"

grid 0 move db "$there"
none_is_missing
[ "$BED_VARIANT" != files ] || expect keys at "$there" stat -Lc %U /var/lib/grid/bed/current/services/db/media/a
touch "$B/stop"
seen "killed 13 times; all $(wc -l <"$B/wanted") acknowledged writes are there, $(wc -l <"$B/acknowledged.legacy") of an account made by hand"
