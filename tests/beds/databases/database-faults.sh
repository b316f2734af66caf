#!/usr/bin/env bash
# bed: database accounts with replicas, poolers, backups and servers that were changed by hand (without a variant: PostgreSQL)
# needs: root sshd postgresql pgbouncer
# tier: all
# all: redis mariadb postgresql+managed mariadb+managed postgresql-18 postgresql-18+managed valkey-9 mysql-9 mysql-9+managed
# needs@redis: root sshd redis-server
# needs@mariadb: root sshd openssl mariadbd
# needs@postgresql+managed: root sshd openssl postgresql
# needs@mariadb+managed: root sshd openssl mariadbd
# needs@postgresql-18: root sshd postgresql conda:postgresql-18 pgbouncer
# needs@postgresql-18+managed: root sshd openssl postgresql conda:postgresql-18
# needs@valkey-9: root sshd conda:valkey-9
# needs@mysql-9: root sshd openssl conda:mysql-9
# needs@mysql-9+managed: root sshd openssl conda:mysql-9
#
# CASES="NAME..." selects cases. Each starts and ends with a working consumer `shop`.
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/common.sh
. "$BEDS/support/database/common.sh"
# shellcheck source=tests/beds/support/database/postgresql-faults.sh
. "$BEDS/support/database/$KIND-faults.sh"

is_known() {
  "$GRID" --mesh "$MESH" status >"$OUT" 2>&1 || :
  silent uncertain
}
# Keeps the current binding of a consumer under the name `old`.
remember() { cp -rT "$B/bound/$1" "$B/bound/old"; }
# Provider `cache` on the database's machine, with a consumer on that machine and one on the other.
neighbours() { listed cache '"atlas"' && looks_up near cache '"atlas"' && looks_up far cache '"borealis"'; }

failing_neighbour() {
  open_session shop
  remember shop
  TABLES=$'[services.broken]\nnode = "atlas"\ntest = ["false"]'
  grid 0 rotate db/shop --cut
  push 4
  within 10 disconnected old
  refused "$LOGIN_FAILED" get old first
  returns 1 get shop first
  is_known
  TABLES=
  push
  seen "another service's failing test did not keep a cut account open"
}

lost_mark() {
  CONSUMERS[wiki]=
  push
  put wiki page 2
  local user
  user=$(entry wiki username)
  remove_mark "$user"
  CONSUMERS[blog]=
  TABLES=$(neighbours)
  push 4
  says "account $user exists and was not created by grid.bed.db"
  says '1 failed'
  is_known
  put blog post 3
  returns 2 get wiki page
  holds atlas services/near
  holds borealis services/far

  open_session shop
  grid 0 revoke db/shop db/wiki
  push 4
  says "account $user may still be open"
  within 10 disconnected shop
  refused "$LOGIN_FAILED" get shop first
  delete_account "$user"
  grid 0 issue db/shop
  unset 'CONSUMERS[wiki]' 'CONSUMERS[blog]'
  TABLES=
  push
  idle
  seen "an account without its mark was named, and blocked neither a revocation, nor a new consumer, nor another provider"
}

conflicting_account() {
  create_stranger bed.taken.1
  create_stranger bed.beside.1
  CONSUMERS[taken]=
  push 4
  lacks borealis services/taken
  unset 'CONSUMERS[taken]'
  TABLES=$'[services.beside]\nnode = "atlas"\nconsumes = ["db"]'
  push 4
  says 'account bed.beside.1 exists and was not created by grid.bed.db'
  lacks atlas services/beside
  is_known
  TABLES=
  push
  seen "a consumer whose account failed did not start, on the provider's machine or another"
}

unreachable_provider() {
  grid 0 rotate db/shop --cut
  cut_off atlas
  push 4
  matches 'db/shop.* may still be open on atlas'
  start_sshd atlas
  push
  silent 'may still be open'
  seen "the push named an account that it could not close"
}

start
create_operator
push
put shop first 1
for case in ${CASES:-failing_neighbour lost_mark conflicting_account unreachable_provider $KIND_CASES}; do
  "$case"
  # The next case's consumer would wait for the database of one that leaves in the same push.
  push
  returns 1 get shop first
done
