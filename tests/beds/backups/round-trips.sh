#!/usr/bin/env bash
# bed: generated databases survive a backup, a move and a restore (without a variant: PostgreSQL)
# needs: root sshd postgresql python3
# slow
# tier: all
# default: mariadb
# all: postgresql-18 mysql-9
# needs@mariadb: root sshd mariadbd python3
# needs@postgresql-18: root sshd postgresql conda:postgresql-18 python3
# needs@mysql-9: root sshd conda:mysql-9 python3
#
# SEED=N is the first case, and CASES=N their count. The database caseN has the seed N.
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
if [ "${GRID_TEST_TIER:-}" = all ]; then cases=100; else cases=3; fi
options=()
[ "$KIND" = mysql ] || options=(-c autovacuum=off)
for name in db1 db2; do
  in_memory "$name" 6g
  start_server "$name" "${options[@]}"
done
sed '/^\[services.shop\]/,$d; s/^name = "bed"/name = "@MESH@"/; s,/machines/,&@MESH@-,' "$MESH/mesh.toml" \
  >"$B/provider.toml"
python3 -B "$BEDS/support/round_trips/driver.py" --grid "$GRID" --bed "$B" --kind "$KIND" --port "$PORT" \
  --seed "${SEED:-1}" --cases "${CASES:-$cases}"
