# shellcheck shell=bash
# Follows the guide's pages for one machine. A Perl server stands in for the guide's Node server.

# shellcheck source=tests/beds/support/guide/pages.sh
. "$BEDS/support/guide/pages.sh"
# shellcheck source=tests/beds/support/minio.sh
. "$BEDS/support/minio.sh"

# The machines have neither Node nor a registry.
adapt_declaration() {
  sed -i -e "s/203.0.113.10/$(address box)/; s|email =|acme = \"$ACME\", &|" \
    -e 's/"nodejs", "npm"/"postgresql-client"/; s/"npm", "install"[^]]*/"mkdir", "node_modules"/' \
    -e 's/"npm", "run", "start"/"perl", "server.js"/; s/"node", "server.js"/"perl", "server.js"/' \
    -e 's/"node", "worker.js"/"sleep", "infinity"/; s/"node", "report.js"/"true"/' "$MESH/mesh.toml"
}
declare_from() { # PAGE
  block "$1" toml >"$MESH/mesh.toml"
  adapt_declaration
}
# Like the guide's server, this one creates its table before it listens.
write_server() { # GREETING
  sed -e "s/hello/$1/" -e '/^my .listener/i sql "CREATE TABLE IF NOT EXISTS visits (id int)";' \
    "$BEDS/support/guide/server.pl" >"$MESH/server.js"
}

write_project
declare_project
user=$(grep -o '^user = "app[^"]*"' "$MESH/mesh.toml")
block getting-started toml | grep -qF "$user" || fail "the guide lacks the line of grid init: $user"
adapt_declaration
write_server hello
# The README quotes this transcript, so only the real project may rewrite it.
(unset GRID_UPDATE && transcript 0 getting-started 2) || fail "update this transcript with guide@node instead"
! grep -E '^(to do|warning:) ' "$GUIDE/getting-started.md" || fail "the guide's first deploy is not clean"
expect hello visit box shop.example

write_server welcome
transcript 0 everyday 1
transcript 0 everyday 2
expect welcome visit box shop.example
printf '%s\n' 'print STDERR "MAIL_HOST is not set\n"; exit 1;' >"$MESH/server.js"
transcript 4 everyday 3
expect welcome visit box shop.example
write_server faulty
grid 0 push --behind
expect faulty visit box shop.example
transcript 0 everyday 4
expect welcome visit box shop.example
minio_start_directly
s3 my-bucket -X PUT
transcript 0 data 1
seen "the transcripts are current, and visitors got the right version after each step"

grid 0 rollback app --end
write_server hello
declare_from getting-started
echo TOKEN=local >"$MESH/.env"
grid 0 push --behind
silent warning:
at box test ! -e /var/lib/grid/shop/current/services/app/.env
rm "$MESH/.env"
expect hello visit box shop.example
seen "the hand-written declaration took the place of the generated one"

[ "${GRID_TEST_TIER:-}" = all ] || return 0

# shellcheck disable=SC2016 # the machine's shell expands it
REDIS=(exec box --raw --service app -- sh -c 'redis-cli --no-auth-warning -u "$REDIS_URL" "$@"' -)
set_mail_password() { "$GRID" --mesh "$MESH" "$@" secret set mail-password <<<"mail-password-of-the-bed" >"$OUT" 2>&1; }
deploy_staging() { # ENVIRONMENT MACHINE MORE_LINES
  { block everyday 'text file=env/staging.toml' && echo "$3"; } |
    sed "s/203.0.113.11/$(address "$2")/" >"$MESH/env/$1.toml"
  point staging.shop.example "$2"
  set_mail_password --env "$1"
  grid 0 --env "$1" push --all
  visit "$2" staging.shop.example/2 -X POST
  expect 2 visit "$2" staging.shop.example/rows
  expect 1 visit box shop.example/rows
  expect "" "$GRID" --mesh "$MESH" --env "$1" "${REDIS[@]}" rpop bull:mail:wait
  expect 1 "$GRID" --mesh "$MESH" "${REDIS[@]}" llen bull:mail:wait
}

mkdir "$MESH/env"
declare_from everyday
set_mail_password
grid 0 push --behind
visit box shop.example/1 -X POST
grid 0 "${REDIS[@]}" lpush bull:mail:wait job

machines second
trust_authority second
deploy_staging staging second ""
grid 0 backup --all "$B/backups"
says "(keys)"
seen "on its own machine, staging accepts its domain and has its own rows and jobs; production's backup has the queue"

deploy_staging shared box "$(block everyday text)"
READ_SECRET=(exec box --service app -- cat /var/lib/grid/shop/current/services/app/bindings/db/password)
grid 0 "${READ_SECRET[@]}"
! "$GRID" --mesh "$MESH" --env shared "${READ_SECRET[@]}" >"$OUT" 2>&1 || fail "staging read production's password"
says "Permission denied"
seen "on production's machine, staging has its own rows and jobs too, and cannot read production's password"
