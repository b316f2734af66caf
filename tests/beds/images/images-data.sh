#!/usr/bin/env bash
# bed: no command destroys an SQLite database that a container has written outside `persist`
# needs: root ip nsenter cgroup2 curl busybox sqlite3 redis-server bare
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

AT_RISK="a restart would delete the SQLite data that app has written in"

# The application ignores its binding, and stores a row for each request in $FILE. The input continues its table.
application() { # MESH PORT FILE
  name=$1 port=$2
  new_mesh "$name" <<END
[services.app]
node = "box"
image = { path = "oci", port = 80, publish = "0.0.0.0:$port" }
env = { FILE = "$3", VERSION = "v1" }
$(cat)
END
  local base=$MESH/base
  program_layer "$base" /usr/bin/{sqlite3,redis-server,redis-cli,awk}
  rm "$base/bin/awk"
  install -D /dev/null "$base/app/db/.gitkeep"
  sqlite3 "$base/app/shipped.db" 'PRAGMA journal_mode = WAL; CREATE TABLE t (x)' >/dev/null
  install /dev/stdin "$base/bin/sql" <<'END'
#!/bin/sh
exec sqlite3 "$FILE" '.output /dev/null' '.dbconfig no_ckpt_on_close on' '.timeout 9000' \
  'PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS t (x)' .output "$@"
END
  install -D /dev/stdin "$base/app/cgi-bin/add" <<'END'
#!/bin/sh
sql "INSERT INTO t VALUES ($QUERY_STRING)" && printf 'Content-Type: text/plain\r\n\r\n%s\n' "$QUERY_STRING"
END
  install /dev/stdin "$base/app/start" <<'END'
#!/bin/sh
sql && exec httpd -f -p 80 -h /app
END
  oci_layout "$MESH/oci" '{"Env": ["PATH=/bin:/usr/bin"], "Cmd": ["/app/start"]}' "$base"
}
redis_provider() { # PORT
  cat <<END
[services.queue]
node = "box"
image = { path = "oci", port = 6379 }
persist = ["/data/"]
run.server = ["sh", "-c", "touch /data/acl && exec redis-server --dir /data --aclfile /data/acl --protected-mode no"]
provides = { kind = "redis", host = "127.0.0.1", port = $1 }
END
}
in_app() { in_container "grid.$name.app.web" "$1"; }
add() { get box ":$port/cgi-bin/add?$1"; }
state() { in_app 'echo $VERSION; sql "SELECT x FROM t"'; }
# The rows of the first copy of database $1 that the last command set aside.
rows_set_aside() {
  local directory
  directory=$(sed -n "s,.*set aside $1 of grid[^ ]* in \([^ ]*\).*,\1,p" "$OUT" | head -n 1)
  sqlite3 "$BM_DISKS/box/upper$directory$1" 'SELECT x FROM t'
}
invocations() { at box systemctl show --value --property InvocationID "$@" | xargs; }

# With $GRID_BASELINE, that release starts the containers.
ignored_database() {
  application kutt 8081 /app/db/data.sqlite <<END
consumes = ["db", "queue"]
persist = ["/media/"]

[services.db]
node = "box"
packages = ["postgresql"]
provides = { kind = "postgresql", host = "127.0.0.1" }

$(redis_provider 6381)
END
  local line='persist = ["/app/db/", "/media/"]' units=('postgresql@*' 'grid.kutt.*') before
  if [ "${GRID_BASELINE-}" ]; then
    GRID=$GRID_BASELINE grid 0 push --all
  else
    grid 4 push --all
    says "$line"
  fi
  before=$(invocations "${units[@]}")
  expect 3 wc -w <<<"$before"
  expect 1 add 1
  edit_mesh s/v1/v2/
  grid 4 push --all
  says "$AT_RISK /app/db/data.sqlite; to keep it, set: $line"
  edit_mesh s/v2/v1/
  grid 4 push --all
  says "$line"
  grid 6 status --probe --exit-code
  says "$AT_RISK"
  says "has no table, although app runs"
  grid 0 backup db "$B/db.age"
  says "has no table, although app runs"
  grid 1 backup app "$B/app.age" --stop
  says "$AT_RISK"
  grid 4 restart app --flush
  says "$AT_RISK"
  grid 0 rotate db/app --yes
  grid 4 push --behind
  says "$AT_RISK"
  expect "v1 1" state
  expect "$before" invocations "${units[@]}"
  seen "a new version, a stop for a backup, a restart and a rotation were refused"

  units=('postgresql@*' 'grid.kutt.queue.*')
  before=$(invocations "${units[@]}")
  edit_mesh "s/v1/v2/; s|^persist.*media.*|$line|"
  grid 0 push --all
  expect "v2 1" state
  at box su - postgres -c 'psql -q app -c "CREATE TABLE t ()"'
  grid 0 status --probe --exit-code
  silent "has no table"
  expect "$before" invocations "${units[@]}"
  seen "the printed line kept the row, and no provider has restarted"
}

write_rows() {
  local number=0
  while add $((++number)) >>"$B/rows" 2>/dev/null; do sleep 0.05; done
}
beside_code() {
  application code 8082 /app/data.db <<<'migrate = ["true"]'
  grid 4 push --all
  says "--accept-data app"
  silent "persist = "
  edit_mesh 's,/app/data.db,/data/data.db,; s/v1/v2/; $a persist = ["/data/"]'
  grid 4 push --all
  says "a volume would hide the code in /app/"
  at box mount --mkdir -t tmpfs -o size=64k tmpfs /var/lib/grid/code/set-aside
  grid 4 push --all --accept-data app
  says "KiB free"
  expect v1 state
  at box umount /var/lib/grid/code/set-aside
  write_rows &
  grid 0 push --all --accept-data app
  wait $!
  silent "was killed"
  [ -s "$B/rows" ] || fail "no row was acknowledged"
  expect "" comm -23 <(sort "$B/rows") <(rows_set_aside /app/data.db | sort)
  expect v2 state
  grid 0 set-aside
  says web/app/data.db
  seen "--accept-data set aside all $(wc -l <"$B/rows") acknowledged rows, and stopped nothing without room for them"
}

emergencies() {
  application urgent 8083 :memory: <<<"consumes = [\"queue\"]
limits.check = \"10s\"
$(redis_provider 6383)"
  write() { in_app "FILE=/app/db/late sql 'INSERT INTO t VALUES ($1)'" >/dev/null; }
  grid 0 push --all
  edit_mesh s/v1/v2/
  grid 0 push --all
  write 1
  grid 0 rollback app
  expect 1 rows_set_aside /app/db/late
  expect v1 state
  write 2
  grid 4 restart app
  grid 0 rotate queue/app --cut --yes
  grid 0 push --behind
  expect 2 rows_set_aside /app/db/late
  write 3
  edit_mesh 's,:memory:,/app/db/late,; s/port = 80,/port = 81,/'
  grid 0 rollback app --end
  grid 4 push --all --accept-data app
  says "rolled back"
  expect 3 rows_set_aside /app/db/late
  write 4
  grid 0 revoke queue/app --yes
  grid 0 push --behind
  expect 4 rows_set_aside /app/db/late
  seen "a rollback, --cut, a failing version and a revocation each set the database aside"
}

other_files() {
  application other 8084 :memory: <<<'caches = ["/index/", "*.cache"]'
  grid 0 push --all
  silent "a crash or reboot"
  in_app 'mkdir -p /tmp /run /index /root/.cache /uploads/a; echo one >/uploads/a/one
    for FILE in /tmp/a /run/a /index/a /root/.cache/a /app/a.cache /app/shipped.db; do sql; done
    chown -R app /app' >/dev/null
  grid 0 push --all
  says 'set: persist = ["/uploads/"]'
  seen "caches and a database that was only read blocked nothing"

  in_app 'FILE=/app/shipped.db sql "INSERT INTO t VALUES (1)"' >/dev/null
  at box "$engine" kill grid-network.other.app.main >/dev/null
  grid 4 push --all
  says "$AT_RISK /app/shipped.db"
  grid 0 push --all --accept-data app
  expect 1 rows_set_aside /app/shipped.db
  seen "a row in the log of a shipped database stopped a repair"
}

uploads() {
  application uploads 8085 :memory: </dev/null
  local aside=/var/lib/grid/uploads/set-aside line='persist = ["/uploads/"]' version
  install /dev/stdin "$MESH/base/app/cgi-bin/add" <<'END'
#!/bin/sh
mkdir -p /uploads && touch "/uploads/$QUERY_STRING" && printf 'Content-Type: text/plain\r\n\r\n%s\n' "$QUERY_STRING"
END
  oci_layout "$MESH/oci" '{"Env": ["PATH=/bin:/usr/bin"], "Cmd": ["/app/start"]}' "$MESH/base"
  grid 0 push --all
  for version in 2 3; do
    at box rm -rf $aside
    add 0 >"$B/rows"
    write_rows &
    edit_mesh "s/\"v[0-9]\"/\"v$version\"/"
    grid 0 push --behind
    says "$line"
    wait $!
    expect "" comm -23 <(sort "$B/rows") <(at box find $aside -type f -printf '%f\n' | sort)
  done
  grid 0 status --probe --exit-code
  says "$line"
  expect 1 add 1
  grid 4 backup --all "$B/backups"
  says "$line"
  seen "each push set aside every acknowledged upload, the probe warned, and the backup failed"

  at box mount -t tmpfs -o size=64k tmpfs $aside
  edit_mesh s/v3/v4/
  grid 4 push --all
  says "KiB free"
  edit_mesh s/v4/v3/
  grid 0 push --all
  grid 0 rollback app
  says "in /uploads/ are lost"
  at box umount $aside
  { add latest && at box find $aside -path '*/web/uploads/*' -type f -printf '%f\n'; } | sort -u >"$B/uploads"
  edit_mesh "s/v3/v5/; \$a $line"
  grid 0 rollback app --end
  grid 0 push --all
  silent "a crash or reboot"
  expect "$(xargs <"$B/uploads")" in_app 'ls /uploads'
  in_app 'echo note >/app/note' >/dev/null
  grid 4 backup app "$B/uploads.age" --stop
  says 'add "/app/note" to `caches`'
  expect note at box sh -c "cat $aside/app/*/web/app/note"
  seen "lack of room stopped a new version but no rollback, and the printed line brought the uploads back"
}

numeric_user() {
  application numeric 8086 :memory: </dev/null
  oci_layout "$MESH/oci" '{"Env": ["PATH=/bin"], "User": "4321:4322", "Cmd": ["sleep", "1d"]}' "$MESH/base"
  edit_mesh 's/, port = .*/, network = "host" }/'
  grid 0 push --all
  [ "$engine" != podman ] || expect 2 in_app 'cat /etc/passwd /etc/group | grep -c :4322:'
  edit_mesh s/v1/v2/
  grid 0 push --all
  silent "set aside"
  silent "a crash or reboot"
  seen "the engine's entries for a numeric user did not count as data"
}

machines box
install_engine box
scenarios ignored_database beside_code emergencies other_files uploads numeric_user
