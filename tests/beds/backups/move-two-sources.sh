#!/usr/bin/env bash
# bed: one move gathers the databases of two servers on a third, also after an undo (without a variant: PostgreSQL)
# needs: root sshd postgresql
# tier: all
# all: mariadb
# needs@mariadb: root sshd mariadbd
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
sed -i "s,\*) server=$B/db2,*web/*) server=$B/web ;; &," "$B/route"
for name in db1 db2 web; do start_server $name; done
grid 0 push --all
create_schema

# A consumer that arrives before the data has moved gets its database on the new server.
printf '[services.blog]\nnode = "web"\nconsumes = ["db"]\n' >>"$MESH/mesh.toml"
grid 0 assign db db2
grid 4 push --all
as blog 'CREATE TABLE posts (n int); INSERT INTO posts VALUES (7)'
hosts() { for name in shop blog; do echo "$(<"$(binding web $name db)/host")"; done | xargs; }
expect "$(address db1) $(address db2)" hosts

kill_at verifying move db web
grid 4 push --behind
order shop 1
grid 0 move db
expect "$(address web) $(address web)" hosts
has_total shop 4
expect 7 as blog 'SELECT n FROM posts'
seen "both databases arrived"
