#!/usr/bin/env bash
# bed: the commands of docs/backups.md bring an application back after every machine is destroyed, and its restic recipe works
# needs: root ip nsenter cgroup2 curl bare
# tier: all
# shellcheck source=tests/beds/bed.sh
. "$(dirname "$0")/bed.sh"
# shellcheck source=tests/beds/bare.sh
. "$BEDS/bare.sh"
manual=$BEDS/../../docs/backups.md
# Runs the manual's block of commands that contains $1. A comment gives any exit code but 0.
follow() {
  local line code
  awk -v RS='```' -v text="$1" '/^sh\n/ && index($0, text)' "$manual" | grep '^grid ' >"$B/commands"
  while read -r line <&3; do
    code=$(sed -n 's/.*# .*exit \([0-9]\).*/\1/p' <<<"$line") line=${line%%#*}
    # shellcheck disable=SC2086
    grid "${code:-0}" ${line#grid }
  done 3<"$B/commands"
}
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
[nodes]
atlas = { address = "$(address atlas)" }
web = { address = "$(address web)" }
[secrets]
key.generate = 32
restic.env = "RESTIC_PASSWORD"
[services.db]
node = "atlas"
packages = ["postgresql"]
provides = { kind = "postgresql" }
[services.shop]
node = "web"
packages = ["postgresql-client"]
user = "shop"
consumes = ["db"]
persist = ["media/"]
files = [{ path = "server.pl", source = "server.pl" }]
env = { KEY = "{{ secrets.key }}" }
migrate = ["sh", "-c", "psql \$DATABASE_URL -c 'CREATE TABLE IF NOT EXISTS orders (id serial)'"]
run.web = ["perl", "server.pl"]
check = { http = "http://127.0.0.1:8000/", contains = "orders" }
END
  sed -n '/^\[services.offsite\]/,/^"""/{s|sftp:backup@vault:shop|/home/offsite/repository|;p}' "$manual"
} >"$MESH/mesh.toml"
cat >"$MESH/server.pl" <<'END'
use IO::Socket;
my $listener = IO::Socket::INET->new(LocalPort => 8000, Listen => 8, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  my $request = <$client>;
  while (<$client>) { last if /^\r$/ }
  system 'psql -qc "INSERT INTO orders DEFAULT VALUES" "$DATABASE_URL" && echo "$KEY" >>media/receipts' if $request =~ /order/;
  print $client "HTTP/1.0 200 -\r\n\r\n", `psql -Atc "SELECT count(*) || ' orders' FROM orders" "\$DATABASE_URL"; grep -c -e "\$KEY" media/receipts`;
}
END
page() { get web ":8000/${1-}" | xargs; }
export RESTIC_PASSWORD=planted
mkdir "$B/safe" && cd "$B/safe"
machines atlas web
grid 0 init "$B/fresh"
declare_mesh
grid 0 push --all
page order >/dev/null
expect "2 orders 2" page order

at atlas systemctl start grid.bed.offsite.nightly
grid 0 exec atlas --service offsite -- sh -c 'restic dump latest /tmp/shop.dump | pg_restore -f - | grep -A2 "^COPY public.orders" | tail -1'
says 'atlas | 2'
seen "the scheduled job stored a dump with restic"

follow 'grid store export'
rm -rf "$MESH/.grid"
replace web atlas
declare_mesh
follow 'grid store import'
silent 'next: delete'
expect "3 orders 3" page order
grid 0 status --probe --exit-code
seen "rows, uploads and the generated secret came back on new machines with exchanged addresses"

replace atlas
grid 4 push --all
says 'database shop of db is empty on atlas'
# shellcheck disable=SC2016
[[ $(at web sh -c 'psql "$(cat /var/lib/grid/bed/current/services/shop/bindings/db/uri)" -c "SELECT 1"' 2>&1) = *FATAL* ]] ||
  fail "the running application reached an empty database"
grid 0 push --behind --accept-data db
says 'ran the migration of shop'
expect "1 orders 4" page order
seen "a reinstalled server kept the application out until the flag, which ran its migration"
