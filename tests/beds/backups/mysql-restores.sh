#!/usr/bin/env bash
# bed: MySQL databases with a history are restored and moved exactly, or stay unchanged (without a variant: MariaDB)
# needs: root sshd mariadbd
# tier: all
# all: mysql-9
# needs@mysql-9: root sshd conda:mysql-9
# shellcheck disable=SC2016
. "$(dirname "$0")/../support/bed.sh"
BED_VARIANT=${BED_VARIANT:-mariadb}
# shellcheck source=tests/beds/support/database/two-servers.sh
. "$BEDS/support/database/two-servers.sh"
for name in db1 db2; do
  in_memory $name 2g
  start_server $name --log-bin --server-id=1 --max-allowed-packet=16M --skip-log-bin-trust-function-creators
done
grid 0 push --all
live=db1
shop() { mysql_admin "$B/$live" --comments shop <<<"$1"; }

shop 'SET GLOBAL log_bin_trust_function_creators = 1; /*!80400 SET restrict_fk_on_non_standard_key = OFF */;
  CREATE TABLE orders (id int PRIMARY KEY, n int, latitude float, details json, scan longblob, KEY (n));
  INSERT INTO orders VALUES (1, 1, 52.520008, JSON_ARRAY(12345678901234567890.10), REPEAT(0x00, 9000000));
  CREATE TABLE legacy (n int, FOREIGN KEY (n) REFERENCES orders (n));
  CREATE TABLE prices (n int) /*M! WITH SYSTEM VERSIONING */; INSERT INTO prices VALUES (1); UPDATE prices SET n = 2;
  CREATE TRIGGER shop.doubling BEFORE INSERT ON shop.orders FOR EACH ROW SET NEW.n = NEW.n * 2 -- twice
  ;
  CREATE FUNCTION total() RETURNS int RETURN (SELECT SUM(n) FROM orders);
  CREATE VIEW sums AS SELECT SUM(n) AS n FROM orders; CREATE VIEW overview AS SELECT n FROM sums;
  SET GLOBAL log_bin_trust_function_creators = 0;'
is_original() { # CONSUMER
  expect $'52.5200080871582\t[12345678901234567890.10]\t1' \
    as "$1" 'SELECT CAST(latitude AS DOUBLE), details, scan = REPEAT(0x00, 9000000) FROM orders'
  expect $'11\t11' as "$1" 'BEGIN; INSERT INTO orders (id, n) VALUES (9, 5); SELECT n, total() FROM overview; ROLLBACK'
  [ "$BED_VARIANT" != mariadb ] || expect 3 as "$1" 'SELECT SUM(n) FROM prices FOR SYSTEM_TIME ALL'
  expect $'16777216\t0\t0' shop "SELECT @@max_allowed_packet, @@log_bin_trust_function_creators + 0, COUNT(*)
    FROM information_schema.SCHEMATA WHERE SCHEMA_NAME REGEXP '[.](new|try)-'"
}
grid 0 backup db "$B/db.age" --verify

mkdir "$MESH/env"
cat >"$MESH/env/staging.toml" <<END
mesh.name = "staging"
nodes.db2 = false
nodes.db1 = { address = "$(address db1)", root = "$B/machines/staging-db1" }
nodes.web = { address = "$(address web)", root = "$B/machines/staging-web" }
services.shop.consumes.db.database = "staging_shop"
services.reports = false
END
sed -i 's/^consumes = \["db"\]/consumes = { db = {} }/' "$MESH/mesh.toml"
grid 0 --env staging push --all
grid 0 --env staging restore db "$B/db.age" --yes
is_original staging/shop
seen "staging got the trigger and the function, with binary logging on"

cp "$B/db2/bin/mariadb" "$B/client"
sed -i 's|^exec |sed s/52.5200080871582/52.52/ \| |' "$B/db2/bin/mariadb"
grid 4 move db db2
says 'column orders.latitude'
is_original shop
cp "$B/client" "$B/db2/bin/mariadb"
admin db2 'DROP USER `bed.shop.1`'
grid 0 move db db2
live=db2
is_original shop
seen "a move named a column that changed on the way, then copied every value, and views without their definer"

shop 'CREATE DATABASE billing; CREATE TABLE billing.bills (id int, FOREIGN KEY (id) REFERENCES shop.orders (id));
  CREATE VIEW billed AS SELECT COUNT(*) FROM billing.bills;
  CREATE USER auditor; GRANT EXECUTE ON FUNCTION total TO auditor;
  CREATE TABLE notes (a int, b int); CREATE TRIGGER stale BEFORE INSERT ON notes FOR EACH ROW SET NEW.b = 1;
  ALTER TABLE notes DROP b;'
grid 4 backup db "$B/stale.age"
says 'trigger stale names the missing column notes.b'
shop 'INSERT INTO orders (id, n) VALUES (2, 1); INSERT INTO billing.bills VALUES (1), (2)'
grid 1 restore db "$B/stale.age" --yes
matches 'trigger stale: .*--force'
expect 2 as shop 'SELECT COUNT(*) FROM orders'
expect 2 as shop 'SELECT COUNT(*) FROM information_schema.TRIGGERS'
grid 0 restore db "$B/stale.age" --yes --force
says 'not restored in shop: trigger stale'
says '1 rows of `billing`.`bills` have no parent'
is_original shop
expect 2 as shop 'SELECT * FROM billed'
kept=$(shop "SHOW DATABASES LIKE 'shop.old-%'")
expect 2 shop "SELECT COUNT(*) FROM \`$kept\`.orders"
seen "a trigger that cannot be created was named, and left out only with the flag"

shop 'ALTER TABLE notes ADD b int; CREATE TRIGGER stale BEFORE INSERT ON notes FOR EACH ROW SET NEW.b = 1;
  CREATE VIEW stale AS SELECT b FROM notes; ALTER TABLE notes DROP b; UPDATE orders SET scan = NULL;
  CREATE TABLE discarded (a int); ALTER TABLE discarded DISCARD TABLESPACE;
  CREATE TABLE corrupt (a int) ENGINE MyISAM; FLUSH TABLES;'
echo garbage >"$B/db2/data/shop/corrupt.MYI"
grid 0 restore db "$B/db.age" --yes
is_original shop
expect shop shop "SELECT UNIQUE_CONSTRAINT_SCHEMA FROM information_schema.REFERENTIAL_CONSTRAINTS
  WHERE CONSTRAINT_SCHEMA = 'billing'"
expect total shop "SELECT Routine_name FROM mysql.procs_priv WHERE User = 'auditor'"
grid 0 status --probe
says "$kept"
seen "a damaged database was replaced, and kept another database's foreign key and the grant on its function"
