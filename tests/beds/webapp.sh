#!/usr/bin/env bash
# bed: examples/webapp goes from bare machines through an upgrade, a halt, a rotation and a rollback, and no request fails
# needs: root ip nsenter cgroup2 curl bare
# slow
# shellcheck source=tests/beds/bed.sh
. "$(dirname "$0")/bed.sh"
# shellcheck source=tests/beds/bare.sh
. "$BEDS/bare.sh"

versions() { for name in web1 web2 web3; do get "$name" :8080/health | cut -d' ' -f1; done | xargs; }
sql() {
  grid 0 exec web1 --service app -- psql -Atc "$1"
  sed 's/^web1 | //' "$OUT"
}
rolled_back() { at "$1" grep -c rolled-back /var/lib/grid/webapp/log || :; }
all_serve() { [ "$(cut -d' ' -f2 "$B/responses" | sort -u | xargs)" = "web1 web2 web3" ]; }

export REDIS_PASSWORD=redis-admin-of-the-bed
machines edge data web1 web2 web3 staging
grid 0 init "$B/fresh"
# Only the addresses differ from the example.
cp -a "$REPOSITORY/examples/webapp/." "$MESH"
for last in 0 1 2 3 4 5; do sed -i "s/10\.0\.0\.1$last/$BM_NET.1$((last + 1))/" "$MESH/mesh.toml" "$MESH/env/staging.toml"; done
[ "$(cat "$MESH/mesh.toml" "$MESH"/env/*.toml | wc -l)" -lt 80 ] || fail "the example has 80 lines of TOML or more"

grid 0 --env staging push --all
within 30 get staging >"$OUT" 2>/dev/null
says "v1 edge hello from staging, visit 1"
bare down staging
unset 'MACHINES[-1]'
grid 0 push --all
expect "v1 v1 v1" versions
within 30 get edge /health >/dev/null 2>&1
expect UTF8 sql 'SHOW server_encoding'
seen "deployed to staging and to production, with one push each"

touch "$B/responses"
until [ -e "$B/stop" ]; do
  get edge >>"$B/responses" 2>>"$B/failures" || :
  sleep 0.05
done &
requests=$!
within 30 all_serve

grid 0 diff --exit-code
echo "ALTER TABLE visits ADD COLUMN IF NOT EXISTS at timestamptz;
  CREATE TABLE IF NOT EXISTS migrations (); INSERT INTO migrations DEFAULT VALUES;" >>"$MESH/app/schema.sql"
sed -i 's/"v1"/"v2"/; s/(visitor) VALUES (%s)/(visitor, at) VALUES (%s, now())/' "$MESH/app/server.py"
grid 6 diff --exit-code
says '-VERSION = "v1"'
says '+VERSION = "v2"'
grid 0 push --behind
expect "v2 v2 v2" versions
expect 1 sql 'SELECT count(*) FROM migrations'
seen "upgraded, with one run of the migration"

sed -i 's/"v2"/"v3"/; s/PGDATABASE/PGDATABSE/' "$MESH/app/server.py"
grid 4 push web2
says "rollout of app halted"
sed -i 's/timeout client 30s/timeout client 40s/' "$MESH/haproxy.cfg.j2"
grid 4 push edge
says "rollout of app halted"
at edge grep -q 'client 40s' /etc/haproxy/haproxy.cfg || fail "the unrelated change was not delivered"
expect "v2 v2 v2" versions
seen "a bad build halted, and stayed halted through an unrelated push"

before=$(sql 'SELECT session_user')
grid 0 rotate db/app cache/app
grid 4 push --behind
after=$(sql 'SELECT session_user')
[ "$after" != "$before" ] || fail "the application still logs in as $before"
expect "v2 v2 v2" versions
expect "0 1 0" echo "$(rolled_back web1)" "$(rolled_back web2)" "$(rolled_back web3)"
seen "accounts rotated during the halt; the bad build reached web2 only, once"

grid 0 rollback app --to 1
grid 0 push --all
expect "v1 v1 v1" versions
expect "$after" sql 'SELECT session_user'
# One run each for v2 and for the bad build.
expect 2 sql 'SELECT count(*) FROM migrations'
seen "rolled back to v1 with the rotated accounts and no migration"

before=$(at web3 pgrep -o gunicorn)
grid 0 restart app
[ "$(at web3 pgrep -o gunicorn)" != "$before" ] || fail "the application was not restarted"
seen "restarted"

touch "$B/stop"
wait "$requests"
[ ! -s "$B/failures" ] || fail "requests failed: $(sort "$B/failures" | uniq -c)"
expect "$(wc -l <"$B/responses")" sql 'SELECT count(*) FROM visits'
seen "$(wc -l <"$B/responses") requests, none failed, each stored once"
