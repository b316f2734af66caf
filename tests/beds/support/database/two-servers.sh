# shellcheck shell=bash disable=SC2034
# Two machines, db1 and db2, each with an SQL server, and the consumers `shop` and `reports` on the machine web.
# $BED_VARIANT selects the server. A managed one is reached with a restricted admin login.
# shellcheck source=tests/beds/support/database-servers.sh
. "$BEDS/support/database-servers.sh"
variant=${BED_VARIANT:-postgresql}
select_server "${variant%+managed}"
PORT=$((PORT_BASE + 1)) SETTINGS=""
export ADMIN_PASSWORD="planted \"admin\" \$word"
[[ $variant != *+managed ]] || SETTINGS=', admin = { user = "operator", secret = "admin" }'

# Gives a server that has not started yet a disk of its own.
in_memory() { # MACHINE SIZE
  mkdir "$B/$1"
  mount -t tmpfs -o "size=$2,mode=755" tmpfs "$B/$1"
}
start_server() { # MACHINE [SERVER OPTION...]
  if [ "$KIND" = postgresql ]; then
    postgresql_start "$B/$1" "$PORT" -h "$(address "$1")" -c fsync=off "${@:2}"
    ln -sf "$(dirname "$(readlink "$B/$1/bin/psql")")"/pg_{dump,restore} "$B/$1/bin/"
    admin "$1" "CREATE USER operator CREATEROLE CREATEDB PASSWORD '$ADMIN_PASSWORD'"
  else
    mysql_start "$B/$1" "$PORT" --bind-address="$(address "$1")" --event-scheduler=ON \
      --innodb-flush-log-at-trx-commit=2 "${@:2}"
    sed "s|$(command -v mysql) |$(command -v mysqldump) |" "$B/$1/bin/mariadb" |
      install /dev/stdin "$B/$1/bin/mariadb-dump"
    local more='CONNECTION ADMIN'
    [ -z "${SERVER_BIN:-}" ] || more='CONNECTION_ADMIN, SHOW_ROUTINE'
    admin "$1" "CREATE USER operator IDENTIFIED BY '$ADMIN_PASSWORD';
      GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, CREATE TEMPORARY TABLES,
        LOCK TABLES, CREATE VIEW, SHOW VIEW, CREATE ROUTINE, ALTER ROUTINE, EXECUTE, EVENT, TRIGGER,
        CREATE USER, PROCESS, $more
      ON *.* TO operator WITH GRANT OPTION"
  fi
}
admin() { # MACHINE SQL [DATABASE]
  if [ "$KIND" = postgresql ]; then
    postgresql_admin "$B/$1" -d "${3:-postgres}" <<<"$2"
  else
    mysql_admin "$B/$1" -e "$2" ${3:+"$3"}
  fi
}
# Runs SQL with the binding that a consumer has. A name like staging/shop selects the environment.
as() { # CONSUMER SQL
  local binding
  binding=$(binding "$([[ $1 = */* ]] && echo "${1%/*}-")web" "${1#*/}" db)
  if [ "$KIND" = postgresql ]; then
    psql -XqtAw -v ON_ERROR_STOP=1 "$(<"$binding/uri")" <<<"$2"
  else
    MYSQL_PWD=$(<"$binding/password") mysql --no-defaults -NB ${SERVER_BIN:+--get-server-public-key} \
      -h "$(<"$binding/host")" -P "$PORT" -u "$(<"$binding/username")" "$(<"$binding/database")" <<<"$2"
  fi
}
is_refused() { ! as "$1" 'SELECT 1' >/dev/null 2>&1; }

# Each insert into `orders` is doubled by a trigger. The text resembles the statements that a restore rewrites.
create_schema() {
  if [ "$KIND" = postgresql ]; then
    as shop 'CREATE EXTENSION citext; CREATE TABLE orders (id serial PRIMARY KEY, n int, note citext);
      CREATE FUNCTION twice() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n = NEW.n * 2; RETURN NEW; END $$;
      CREATE TRIGGER doubling BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION twice();
      CREATE FUNCTION total() RETURNS bigint LANGUAGE sql AS $$ SELECT sum(n) FROM orders $$;
      ALTER DATABASE shop SET search_path = "Odd, name", public;'
  else
    as shop 'CREATE TABLE orders (id serial PRIMARY KEY, n int, note text); ALTER DATABASE COLLATE utf8mb4_bin;
      CREATE TRIGGER doubling BEFORE INSERT ON orders FOR EACH ROW SET NEW.n = NEW.n * 2;
      CREATE FUNCTION total() RETURNS int READS SQL DATA RETURN (SELECT sum(n) FROM orders);
      CREATE EVENT tidy ON SCHEDULE EVERY 1 DAY DO DELETE FROM orders WHERE n < 0;
      ALTER DATABASE COLLATE utf8mb4_general_ci;'
  fi
  as shop "CREATE VIEW sums AS SELECT sum(n) AS n FROM orders; INSERT INTO orders (n, note) VALUES (1, '$NOTE')"
}
# shellcheck disable=SC2016
NOTE='DEFINER=`a`@`b` PRESERVE ENABLE é'
order() { as "$1" "INSERT INTO orders (n) VALUES ($2)"; }
# The total, through the routine and the view.
has_total() { # CONSUMER TOTAL
  expect "$2" as "$1" 'SELECT total()'
  expect "$2" as "${1/shop/reports}" 'SELECT n FROM sums'
  expect "$NOTE" as "$1" 'SELECT note FROM orders WHERE id = 1'
  as "$1" 'ALTER TABLE orders ADD extra int; ALTER TABLE orders DROP extra'
  [ "$KIND" = postgresql ] || expect ENABLED as "$1" 'SELECT STATUS FROM information_schema.EVENTS'
  [ "$KIND" = mysql ] || expect '"Odd, name", public' as "$1" 'SHOW search_path'
}

# Kills the controller at the note that starts with $1.
kill_at() { # NOTE ARGUMENT...
  rm -f "$B/stopped"
  GRID_STOP_AT=$1 GRID_STOP_FILE=$B/stopped "$GRID" --mesh "$MESH" "${@:2}" >"$OUT" 2>&1 </dev/null &
  within 120 test -e "$B/stopped"
  kill -KILL $!
  wait $! 2>/dev/null || :
}
stop_servers() {
  local file
  for file in "$B"/*.pid; do [ ! -e "$file" ] || server_stop "${file%.pid}"; done
  for file in "$B"/db[12]; do ! mountpoint -q "$file" || umount --lazy "$file"; done
}
# shellcheck disable=SC2154
trap 'code=$?; set +e; trap - ERR; stop_servers; (exit "$code"); bed_close' EXIT

export LC_ALL=C.UTF-8
grid 0 init "$B/fresh"
machines db1 db2 web
# Points each machine's clients at its own server.
cat >"$B/route" <<END
case \$GRID_RELEASE in *db1/*) server=$B/db1 ;; *) server=$B/db2 ;; esac
exec env PGHOST=\$server PATH=\$server/bin:/usr/bin:/bin "\$@"
END
{
  mesh_head
  nodes
  cat <<END
[secrets.admin]
env = "ADMIN_PASSWORD"
[services.db]
node = "db1"
provides = { kind = "$KIND", port = $PORT, via = ["sh", "$B/route"]$SETTINGS }
[services.shop]
node = "web"
consumes = ["db"]
[services.reports]
node = "web"
consumes = { db = { database = "shop", access = "read" } }
END
} >"$MESH/mesh.toml"
