#!/usr/bin/env bash
# bed: machines back themselves up with a write-only key, and only their true, complete archives win a recovery
# needs: root ip nsenter cgroup2 curl git age python3 bare conda:minio conda:minio-client
# slow
# all: move old-export debian-12
# shellcheck disable=SC2016
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/minio.sh
. "$BEDS/support/minio.sh"
preinstall postgresql atlas
preinstall mariadb-server web
machines atlas
BM_DISK_SIZE=2G machines web
MINIO_HOST=$BM_NET.1
export NO_PROXY=$MINIO_HOST no_proxy=$MINIO_HOST
minio_start_directly
python3 "$BEDS/support/webhook.py" "$BM_NET.1" "$PORT_BASE" "$B/hook" &
url=s3://grid/backups root=/var/lib/grid/shop identity=$XDG_CONFIG_HOME/grid/identity.txt

keys() { s3 "grid?list-type=2&prefix=${1//\//%2F}" | { grep -o '<Key>[^<]*' || :; } | cut -c6-; }
count() { keys "backups/shop/_base/$1/" | wc -l; }
newest() { keys "backups/shop/_base/$1/" | tail -n 1; }
has_uploads() { for service; do [ "$(count "$service")" != 0 ] || return; done; }
edit() { sed -i "$1" "$MESH/mesh.toml"; }
in_app() { at "${2:-web}" sh -ec "cd $root/current/services/app; $1"; }
back_up() { at "$1" systemctl start "grid.shop.grid-backup.${2:-$1}.service" 2>/dev/null; }
report() { at "$1" sh -c "sh $root/current/commands/grid-watch/watch report" >/dev/null; }
commit_mesh() {
  git init -q "$MESH"
  git -C "$MESH" add .
  git -C "$MESH" -c user.name=maria -c user.email=maria@example.com commit -qm 'Declare the mesh'
  git clone -q --bare "$MESH" "$B/origin"
}
lose_machines() {
  local name MACHINES=()
  for name in atlas web; do
    bare down $name
    ssh-keygen -R "$(address $name)" -f "$HOME/.ssh/known_hosts" >/dev/null 2>&1
  done
  machines atlas web
  rm -rf "$MESH"
  git clone -q "$B/origin" "$MESH"
}
lose_store() { for key in $(keys store/); do s3 "grid/$key" -X DELETE; done; }

awk -v RS='```' 'sub(/^json\n/, "") && /PutObject/' "$REPOSITORY/docs/tasks/backups.md" |
  sed 's/my-bucket/grid/' >"$B/policy.json"
mc admin policy create bed write-only "$B/policy.json"
mc admin user add bed machines machines-secret
mc admin policy attach bed write-only --user machines

cat >"$MESH/data" <<'END'
postgresql() { psql -qAtc "$1" "$(cat bindings/db/uri)"; }
mysql() {
  (cd bindings/maria &&
    MYSQL_PWD=$(cat password) mariadb -NB -h "$(cat host)" -u "$(cat username)" -e "$1" "$(cat database)")
}
redis() { redis-cli --no-auth-warning -u "$(cat bindings/queue/uri)" "$@"; }
sqlite() { sqlite3 state.sqlite3 "$1"; }
case $1 in
migrate) for engine in postgresql mysql sqlite; do $engine "CREATE TABLE IF NOT EXISTS orders (note text)"; done ;;
order)
  for engine in postgresql mysql sqlite; do $engine "INSERT INTO orders VALUES ('$2')"; done
  redis RPUSH shop:app:jobs "$2" >/dev/null && echo "$2" >"media/$2"
  ;;
show)
  for engine in postgresql mysql sqlite; do $engine "SELECT note FROM orders ORDER BY 1" | xargs; done
  redis LRANGE shop:app:jobs 0 -1 | xargs && ls media | xargs && cat media/* | sha256sum
  ;;
*) "$@" ;;
esac
END
cat >"$MESH/mesh.toml" <<END
mesh.name = "shop"
defaults = { user = "root", firewall = false }
nodes.atlas.address = "$(address atlas)"
nodes.web.address = "$(address web)"
secrets = { bucket.env = "BUCKET_KEY", app-key.generate = 32, unread.generate = 32 }
notify.webhook = "http://$BM_NET.1:$PORT_BASE/chat"
services.db = { node = "atlas", packages = ["postgresql"], provides.kind = "postgresql" }
services.queue = { node = "atlas", packages = ["redis-server"], provides = { kind = "redis", data = true } }
services.maria = { node = "web", packages = ["mariadb-server"], provides.kind = "mysql" }
[services.app]
node = "web"
packages = ["postgresql-client", "redis-tools", "sqlite3"]
consumes = ["db", "maria", "queue"]
persist = ["media/", "state.sqlite3"]
files = [{ path = "data", source = "data" }]
env.APP_KEY = "{{ secrets['app-key'] }}"
migrate = ["sh", "-e", "data", "migrate"]
run.worker = ["sleep", "infinity"]
[backup]
to = "$url"
key = "{{ secrets.bucket }}"
endpoint = "$AWS_ENDPOINT_URL"
END
grid 0 init "$B/fresh"

export BUCKET_KEY=$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY
grid 4 push --all
says 'the store is on this computer'
says '`grid store migrate s3://BUCKET/PATH`'
in_app 'sh -e data order first'
grid 0 store migrate s3://grid/store
edit '1a mesh.store = "s3://grid/store"'
grid 4 push --behind
says 'its key can write to the store at s3://grid/store'
grid 0 restart app
! at atlas grep -rqF "$AWS_SECRET_ACCESS_KEY" $root || fail "the refused key has reached a machine"
BUCKET_KEY=machines:wrong
grid 4 push --behind
says 'SignatureDoesNotMatch'
BUCKET_KEY=machines:machines-secret
grid 0 diff
silent machines-secret
silent machines:wrong
seen "a local store, a key for the store and a wrong key each held only the backups"

# More than one part, and more than a pipe holds.
in_app 'head -c 11M /dev/urandom >media/video
  sh data postgresql "CREATE TABLE logs AS SELECT repeat(md5(n::text), 32) FROM generate_series(1, 25000) n"'
edit '$a schedule = "*:*:0/10"'
grid 0 push --behind
expect_format aa5c690b-samples/tested-backup-key at atlas grep -H '' $root/setup/.grid-backup.tested
within 120 has_uploads db queue maria app
edit '$d'
grid 0 push --behind
grid 0 run grid-backup atlas
says 'backed up db'
grid 0 run grid-backup web
grid 0 ps grid-backup
matches 'grid-backup.atlas +atlas +scheduled'
grid 0 status --probe --exit-code
grid 0 backup --list $url
matches "MiB +scheduled: app on web +$url/shop/_base/app/web/"
for inside in shop shop/_base shop/_base/app/web; do
  grid 0 backup --list $url/$inside
  says 'scheduled: app on web'
done
s3 "grid/$(newest app)" | age -d -i "$identity" | tar -t >"$OUT"
says 1/00000001
! at web journalctl | grep -qF "$(newest app | sed 's/.*Z-//')" || fail "the journal has the name of an object"
expect '' at web grep -rl AGE-SECRET-KEY $root
seen "the timer uploaded every database and path"

if [ "${BED_VARIANT-}" = old-export ]; then
  add_files() { printf '[services.%s]\nnode = "web"\npersist = ["files/"]\n' "$1" >>"$MESH/mesh.toml"; }
  add_files notes
  grid 0 push --behind
  at web sh -c "echo old >$root/current/services/notes/files/a"
  back_up web
  grid 0 backup --all $url
  grid 0 move notes atlas --yes
  add_files later
  grid 0 push --behind
  at atlas sh -c "echo moved >$root/current/services/notes/files/a"
  at web sh -c "echo added >$root/current/services/later/files/a"
  in_app 'sh -e data order second'
  data=$(in_app 'sh -e data show')
  back_up atlas
  back_up web
  commit_mesh
  lose_machines
  lose_store
  grid 0 restore --all $url --yes
  expect "$data" in_app 'sh -e data show'
  expect moved at atlas cat $root/current/services/notes/files/a
  expect added at web cat $root/current/services/later/files/a
  seen "an old manual backup gave the secrets, and hid neither a move nor a new service"
  exit
fi

# With /run/stall, the dump of the job stops in its middle, with its locks.
at atlas sh -ec 'program=$(echo /usr/lib/postgresql/*/bin/pg_dump) && mv "$program" "$program.real"
  cat >"$program" && chmod +x "$program"' <<'END'
#!/bin/bash
set -o pipefail
grep -q grid-backup /proc/self/cgroup || exec "$0.real" "$@"
"$0.real" "$@" | { head -c 20M; while [ -e /run/stall ]; do touch /dev/shm/stalled; sleep 0.2; done; cat; }
END
await_stall() { at atlas rm -f /dev/shm/stalled && within 60 at atlas test -e /dev/shm/stalled; }
stall_dump() {
  saved=$(count db)
  at atlas touch /run/stall
  back_up atlas &
  job=$!
  await_stall
}
job_fails() { # CAUSE
  at atlas rm /run/stall
  ! wait $job || fail "the job succeeded"
  expect "$saved" count db
  grid 6 status --probe --exit-code
  [[ $(tr -s ' \n' ' ' <"$OUT") = *"the backup of db has failed: "*"$1"* ]] || fail "the probe does not say: $1"
}
stall_dump
at atlas runuser -u postgres -- psql -qAtc \
  "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'pg_dump'" >/dev/null 2>&1
job_fails pg_dump
report atlas
grep -q 'shop on atlas: the backup of db has failed\. ' "$B/hook" || fail "no message: $(cat "$B/hook")"
stall_dump
mc admin user disable bed machines
job_fails 'status 403'
mc admin user enable bed machines
stall_dump
grid 0 rotate db/app
await_stall
grid 0 restore db $url --yes
matches "the backup of db is [0-9]+ (s|min) old: $url/shop/_base/db/atlas/"
await_stall
expect "$saved" count db
if [ "${BED_VARIANT-}" = move ]; then
  grid 0 move db web
  wait $job
  expect "$saved" count db
  at atlas rm /run/stall
  back_up web
  grid 0 restore db $url --yes
  says "$url/shop/_base/db/web/"
  seen "a move ended the dump, and the new machine took the backups over"
  exit
fi
bare reboot atlas
wait $job || :
expect "$saved" count db
at atlas touch -d '2 days ago' $root/setup/.grid-backup.saved
grid 6 status --probe --exit-code
says 'the backup is overdue'
report atlas
grep -q 'shop on atlas: the backup is overdue' "$B/hook" || fail "no message: $(cat "$B/hook")"
seen "a dead dump, a failing bucket, a rotation, a restore and a reboot left no object, and blocked nothing"

at atlas runuser -u postgres -- sh -c 'cd / && createdb stray && psql -qc "CREATE TABLE t ()" stray'
grid 4 run grid-backup atlas
says 'the backup of db is incomplete: no service declares the database stray'
expect $((saved + 1)) count db
at atlas runuser -u postgres -- sh -c 'cd / && dropdb stray'
in_app 'cp state.sqlite3 media/bad.db && yes | head -c 200 | dd of=media/bad.db bs=1 seek=4096 conv=notrunc status=none
  truncate -s 512 media/bad.db-journal && sh data sqlite "INSERT INTO orders VALUES (1)"'
grid 4 run grid-backup web
says 'media/bad.db is corrupt'
grid 0 restore app $url --yes
says 'the newest backup lacks media/ on web'
expect 2 in_app 'test ! -e media/bad.db && sh data sqlite "SELECT count(*) FROM orders"'
saved=$(count app)
at web sh -c 'fallocate -l "$(df --output=avail -B1 / | tail -n 1)" /filler; cat /dev/zero >>/filler' 2>/dev/null || :
back_up web || :
at web rm /filler
expect $((saved + 1)) count app
seen "an undeclared database was reported, a corrupt file cost only its own path, and a full disk stopped no upload"

# The clone keeps its timer and its key until the end.
MACHINES+=(ghost)
bare clone web ghost >/dev/null
in_app 'echo stale >media/first' ghost
back_up ghost web
back_up web
grid 1 restore app $url --yes
says 'two hosts take turns to upload app'
in_app 'sh -e data order second'
edit '/^env.APP_KEY/a env.VERSION = "2"'
grid 0 push --behind
back_up atlas
back_up web
grid 0 status --probe --exit-code
data=$(in_app 'sh -e data show')
in_app 'rm media/*'
back_up web
back_up ghost web
# A forgery by web, which has the proofs of its own services.
mkdir "$B/forged"
s3 "grid/$(keys backups/shop/_base/db/ | head -n 1)" | age -d -i "$identity" | tar -xC "$B/forged"
sed -i "s/\"proof\":\"[^\"]*/\"proof\":\"$(at web cat $root/current/commands/grid-backup/proof.maria)/" "$B/forged/backup.json"
forged=backups/shop/_base/db/atlas/$(date -u +%Y-%m-%dT%H%M%SZ)-forged.age
(cd "$B/forged" && tar -c backup.json 0/* end) | age -e -i "$identity" >"$B/forged.age"
AWS_ACCESS_KEY_ID=machines AWS_SECRET_ACCESS_KEY=machines-secret s3 "grid/$forged" -T "$B/forged.age"
grid 1 restore db "s3://grid/$forged" --yes
says 'the machine in its path has not written it'

mkdir "$MESH/env"
cat >"$MESH/env/staging.toml" <<END
mesh.name = "shop"
backup = false
notify = false
nodes = { atlas = false, web = false, local = { courier = "local", root = "$B/staging" } }
[services]
db = false
queue = false
maria = false
app = { node = "local", packages = false, consumes = false, migrate = false, run = false }
END
grid 0 --env staging push --all
grid 1 --env staging restore app $url --yes
says 'has no complete backup'
grid 0 --env staging backup --all $url
grid 0 --env staging backup --list $url
silent scheduled
grid 0 backup --list $url
silent manual
grid 0 --env staging restore app $url/shop/_base --yes
expect second cat "$B/staging/current/services/app/media/second"
seen "staging shared the path, and took production's files only from their own directory"

commit_mesh
lose_machines
grid 0 restore --all $url --yes
says "$forged is skipped: the machine in its path has not written it"
says 'it comes from a host that had been replaced'
says 'media/ on web has become empty'
expect "$data" in_app 'sh -e data show'
grid 0 status --probe --exit-code
seen "a fresh clone recovered every row, key and upload, past a forgery, a replaced host and emptied files"

s3 "grid/$forged" -X DELETE
lose_machines
lose_store
grid 1 restore --all $url --yes
says 'pass --force'
grid 4 restore --all $url --yes --force
says 'the secret app-key has changed since the backup'
silent 'the secret unread'
expect "$data" in_app 'sh -e data show'
grid 0 status --probe --exit-code
seen "without the store, --force brought the data back, and named the lost secret"

in_app 'rm media/*'
back_up web
grid 1 restore app $url --yes
says 'pass --force'
grid 4 restore app $url --yes --force
expect "$data" in_app 'sh -e data show'
seen "an empty upload under the new store did not hide the files from before it"
