#!/usr/bin/env bash
# bed: `grid init` deploys a new Rails project, whose data outlives a deploy and the loss of its machine
# needs: root ip nsenter cgroup2 curl openssl bare-projects
# tier: all
# all: postgresql
# slow
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
# shellcheck source=tests/beds/support/acme.sh
. "$BEDS/support/acme.sh"
# shellcheck source=tests/beds/support/projects.sh
. "$BEDS/support/projects.sh"

BM_DIR=$TOOLS/bare-projects
PAGE=/notes/1 STYLESHEET=$MESH/app/assets/stylesheets/application.css
# The gems of a registry include these libraries, and Debian's link to them.
prepare_box() { install_on box libsass-dev libxslt1.1; }
has_data() {
  expect Milk first_match "$PAGE" Milk
  site "$(first_match "$PAGE" 'href="\K[^"]+upload.txt')" --location | cmp - "$B/upload.txt"
}

machines ca
install_on ca rails ruby-pg git
at ca sh -ec "export DISABLE_SPRING=1
  rails new /srv/shop --skip-javascript --database ${BED_VARIANT:-sqlite3}
  cd /srv/shop
  bin/rails generate scaffold note title:string file:attachment
  bin/rails active_storage:install" >"$OUT" 2>&1 || fail "the generator failed"
at ca ruby -C /srv/shop <"$BEDS/support/projects/pack_gems.rb"
at ca tar -cC /srv/shop . | tar -xC "$MESH"

initialise
says "found  a Rails project"
first_push
has_no_debug_page "Routing Error"
submit /notes/new /notes authenticity_token --form 'note[title]=Milk' --form "note[file]=@$B/upload.txt"
deploy_and_recover
