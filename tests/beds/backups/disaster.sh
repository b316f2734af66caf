#!/usr/bin/env bash
# bed: a manual backup brings back a destroyed mesh and its store (without a variant: PostgreSQL)
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# all: mariadb
# shellcheck source=tests/beds/support/bed.sh
. "$(dirname "$0")/../support/bed.sh"
# shellcheck source=tests/beds/support/bare.sh
. "$BEDS/support/bare.sh"
export MAIL_PASSWORD="two words"
if [ "${BED_VARIANT-}" = mariadb ]; then
  kind=mysql server=mariadb-server client=mariadb-client
  cat <<'END'
cd bindings/db || exit
MYSQL_PWD=$(cat password) exec mariadb -NB -h "$(cat host)" -u "$(cat username)" -e "$1" "$(cat database)"
END
else
  kind=postgresql server=postgresql client=postgresql-client
  cat <<'END'
exec psql -qAtc "$1" "$(cat bindings/db/uri)"
END
fi >"$MESH/sql"

replace() { # MACHINE...: by bare ones, at the same addresses unless others are free
  local name
  for name; do
    bare down "$name"
    ssh-keygen -R "$(address "$name")" -f "$HOME/.ssh/known_hosts" >/dev/null 2>&1
  done
  mapfile -t MACHINES < <(printf '%s\n' "${MACHINES[@]}" | grep -vxF "$(printf '%s\n' "$@")" || :)
  machines "$@"
}
declare_mesh() {
  cat <<END
[mesh]
name = "bed"
[defaults]
user = "root"
firewall = false
[nodes]
atlas = { address = "$(address atlas)" }
web = { address = "$(address web)" }
[secrets]
key.generate = 32
mail.env = "MAIL_PASSWORD"
[services.db]
node = "atlas"
packages = ["$server"]
provides = { kind = "$kind" }
[services.shop]
node = "web"
packages = ["$client"]
user = "shop"
consumes = ["db"]
persist = ["media/"]
files = [{ path = "server.pl", source = "server.pl" }, { path = "sql", source = "sql" }]
env = { KEY = "{{ secrets.key }}", MAIL_PASSWORD = "{{ secrets.mail }}" }
migrate = ["sh", "sql", "CREATE TABLE IF NOT EXISTS orders (id serial)"]
run.web = ["perl", "server.pl"]
check = { http = "http://127.0.0.1:8000/", contains = "orders" }
END
} >"$MESH/mesh.toml"
cat >"$MESH/server.pl" <<'END'
use IO::Socket;
my $listener = IO::Socket::INET->new(LocalPort => 8000, Listen => 8, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  my $request = <$client>;
  while (<$client>) { last if /^\r$/ }
  system 'sh sql "INSERT INTO orders VALUES (DEFAULT)" && echo "$KEY" >>media/receipts' if $request =~ /order/;
  print $client "HTTP/1.0 200 -\r\n\r\n",
    `sh sql "SELECT concat(count(*), ' orders') FROM orders"; grep -c -e "\$KEY" media/receipts`;
}
END
page() { get web ":8000/${1-}" | xargs; }
mkdir "$B/safe" && cd "$B/safe"
machines atlas web
grid 0 init "$B/fresh"
declare_mesh
grid 0 push --all
page order >/dev/null
grid 0 backup --all backups --verify
says 'backed up and verified shop on atlas'
expect "2 orders 2" page order

grid 0 backup --all backups --verify --keep 14
at web systemctl stop ssh
grid 4 backup --all backups
expect "db.age index.json store.grid" sh -c 'cd backups/*.incomplete && echo *'
seen "an unreachable machine left a backup of the rest"

rm -rf "$MESH/.grid"
replace web atlas
declare_mesh
GRID_STOP_AT='copying media' GRID_STOP_FILE=$B/stopped \
  "$GRID" --mesh "$MESH" restore --all backups --yes >"$OUT" 2>&1 </dev/null &
within 600 test -e "$B/stopped"
kill -KILL $!
wait $! 2>/dev/null || :
grid 0 restore --all backups --yes
silent 'next: delete'
expect "3 orders 3" page order
grid 0 restore --all backups --yes
expect "3 orders 3" page
grid 0 status --probe --exit-code
seen "rows, uploads and the generated secret came back on new machines, with a killed and a repeated recovery"

replace atlas
grid 4 push --all
says 'database shop of db is empty on atlas'
answer=$(at web sh -c 'cd /var/lib/grid/bed/current/services/shop && sh sql "SELECT 1"' 2>&1 || :)
[[ $answer =~ FATAL|denied|not\ allowed ]] ||
  fail "the running application reached an empty database"
grid 0 push --behind --accept-data db
says 'ran the migration of shop'
expect "1 orders 4" page order
seen "a reinstalled server kept the application out until the flag, which ran its migration"
