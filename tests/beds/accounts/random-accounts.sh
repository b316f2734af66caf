#!/usr/bin/env bash
# bed: after random edits, failures and kills, exit 0 means that exactly the open accounts log in, with their access
# needs: root python3 postgresql redis-server
#
# SEEDS="N..." and OPERATIONS=N select the histories. Seed 4 undoes an edit whose push failed after opening an account,
# and cuts an account beside a service that cannot start.
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database-servers.sh
. "$BEDS/support/database-servers.sh"

if [ "${GRID_TEST_TIER:-}" = all ]; then seeds=({1..20}) operations=30; else seeds=(4) operations=10; fi
[ -z "${SEEDS:-}" ] || read -ra seeds <<<"$SEEDS"
grid 0 init "$B/fresh"
postgresql_start "$B/db" $((PORT_BASE + 1)) -c fsync=off
redis_start "$B/cache" $((PORT_BASE + 2)) --save ''
PATH=$B/db/bin:$PATH python3 -B "$BEDS/support/random_accounts/main.py" \
  "$GRID" "$B" "${OPERATIONS:-$operations}" "${seeds[@]}"
server_stop "$B/db"
