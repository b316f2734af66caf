"""Generates MySQL and MariaDB databases: random tables, and a sample of the server's engines and kinds of object.

In the templates, {db} is the database, {name} an awkward identifier and {definer} a DEFINER clause.
"""

import functools
import random

from model import Case, Server
from mysql_values import collations, column_type

NAMES = ["plain", "select", "two words", "it's", "back`tick", 'é"漢', "a\\b", "x.y", "#end", "(1", "*/;", "%s&", "a\tb"]
MODES = ["", "ANSI", "TRADITIONAL", "NO_BACKSLASH_ESCAPES", "ANSI_QUOTES,PIPES_AS_CONCAT"]
SESSION = "SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = 'ALLOW_INVALID_DATES,NO_AUTO_VALUE_ON_ZERO'"
REFUSAL_SHARE = 0.08

TABLES = [
    """CREATE TABLE {name} (a int, b int AS (a + 1) STORED, c int AS (a * 2) VIRTUAL, d float INVISIBLE, KEY (c));;
    INSERT INTO {name} (a, d) VALUES (1, 1.0000001), (1, 1.0000001), (NULL, NULL)""",
    """CREATE TABLE {name} (id int PRIMARY KEY, up int, b int, FOREIGN KEY (up) REFERENCES {name} (id),
    FOREIGN KEY (b) REFERENCES base (id) ON DELETE CASCADE);; INSERT INTO {name} VALUES (2, NULL, 1), (1, 2, 2)""",
    """/*!80400 SET restrict_fk_on_non_standard_key = OFF */;;
    CREATE TABLE {name} (n int, CONSTRAINT legacy FOREIGN KEY (n) REFERENCES base (n))""",
    """CREATE TABLE {name} (a int) PARTITION BY RANGE (a)
    (PARTITION low VALUES LESS THAN (0), PARTITION high VALUES LESS THAN MAXVALUE);;
    INSERT INTO {name} VALUES (-1), (1)""",
    """CREATE TABLE {name} (a text, p point NOT NULL, FULLTEXT (a), SPATIAL (p), KEY prefix (a(5) DESC));;
    INSERT INTO {name} VALUES ('some words', POINT(1, 2))""",
    """CREATE TABLE {name} (a varchar(9) CHARSET utf8mb4 NOT NULL DEFAULT '😀?', b varbinary(3) DEFAULT 0xFF005C,
    c bit(3) DEFAULT 5, d timestamp DEFAULT '2020-01-01' ON UPDATE CURRENT_TIMESTAMP, f float DEFAULT 52.520008,
    e int DEFAULT (1 + 2) COMMENT 'it''s\\n`{db}`.`x`', CONSTRAINT positive CHECK (e > 0));;
    INSERT INTO {name} VALUES ()""",
    """CREATE TABLE part (a int) ENGINE MyISAM;; INSERT INTO part VALUES (1);;
    CREATE TABLE {name} (a int) ENGINE MERGE UNION (part) INSERT_METHOD LAST""",
    """CREATE TABLE twin (a int);; CREATE TABLE Twin (b float);; INSERT INTO Twin VALUES (0.1)""",
]
OBJECTS = [
    """CREATE {definer} VIEW zz AS SELECT id, n, 'é;' AS s FROM base WHERE n > 0 WITH CHECK OPTION;;
    CREATE ALGORITHM = TEMPTABLE {definer} SQL SECURITY INVOKER VIEW {name} AS SELECT * FROM zz;;
    CREATE {definer} VIEW aa AS SELECT zz.s FROM {name} JOIN zz USING (id)""",
    """CREATE TABLE {db} (base date);;
    CREATE {definer} VIEW {name} AS SELECT base, EXTRACT(YEAR FROM base) AS y FROM {db}""",
    """CREATE {definer} FUNCTION {name}(x int) RETURNS int RETURN x + (SELECT COUNT(*) FROM base);;
    CREATE {definer} VIEW calling AS SELECT {db}.{name}(n) AS n FROM base""",
    """CREATE {definer} PROCEDURE {name}(OUT x text) COMMENT 'DEFINER=`a`@`b`' BEGIN /* it's */
    SET x = '\n\nDELIMITER ;\n-- Dump completed\nCREATE DEFINER=`a`@`b` é\\\\'; # "\n END""",
    """CREATE {definer} TRIGGER {db}.{name} BEFORE INSERT ON {db}.base FOR EACH ROW SET NEW.n = NEW.N * 2 -- NEW.x\n;;
    CREATE {definer} TRIGGER zfirst BEFORE INSERT ON base FOR EACH ROW PRECEDES {name} SET @a = 'OLD.gone'""",
    """CREATE TABLE audit (n int);; CREATE {definer} TRIGGER {name} AFTER INSERT ON base FOR EACH ROW
    BEGIN INSERT INTO {db}.audit VALUES (NEW.`n`); /* done */ END""",
    """SET time_zone = '+05:30';; CREATE {definer} EVENT {name} ON SCHEDULE EVERY '1:30' HOUR_MINUTE
    STARTS '2037-01-01' COMMENT 'PRESERVE ENABLE' DO DELETE FROM {db}.base WHERE 'é' = '' -- all\n""",
    """CREATE {definer} EVENT {name} ON SCHEDULE AT '2020-01-01' ON COMPLETION PRESERVE DISABLE DO DELETE FROM base""",
    """SET NAMES latin1;; CREATE {definer} PROCEDURE `ß`(`é` int) COMMENT 'é a ß' SELECT 'é';;
    CREATE TABLE `é` (n int);; CREATE {definer} TRIGGER `ß` BEFORE INSERT ON `é` FOR EACH ROW DO 'é';;
    CREATE {definer} EVENT `é` ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' COMMENT 'ß' DO DO 'é';;
    CREATE {definer} VIEW western AS SELECT 'é' AS e;; ALTER DATABASE COLLATE latin1_bin""",
]
MARIADB = [
    """CREATE SEQUENCE {name} START 7 INCREMENT 3 NOCACHE;; CREATE SEQUENCE down INCREMENT -1 CYCLE;;
    CREATE TABLE counted (a int DEFAULT NEXTVAL({name}), b int DEFAULT (NEXTVAL(down) + 1));;
    INSERT INTO counted VALUES (), ();; CREATE {definer} VIEW latest AS SELECT LASTVAL(down) AS n""",
    """CREATE TABLE {name} (a int PRIMARY KEY, f float) WITH SYSTEM VERSIONING;;
    INSERT INTO {name} VALUES (1, 0.1), (2, 0.2);; UPDATE {name} SET f = f * 3;; DELETE FROM {name} WHERE a = 1""",
    """CREATE TABLE {name} (a int, s timestamp(6) AS ROW START, e timestamp(6) AS ROW END,
    PERIOD FOR SYSTEM_TIME (s, e)) WITH SYSTEM VERSIONING PARTITION BY SYSTEM_TIME;;
    INSERT INTO {name} (a) VALUES (1);; UPDATE {name} SET a = 2""",
    """CREATE TABLE {name} (a int, s date, e date, PERIOD FOR p (s, e), UNIQUE (a, p WITHOUT OVERLAPS));;
    INSERT INTO {name} VALUES (1, '2020-01-01', '2021-01-01')""",
    """CREATE TABLE {name} (a int CHECK (a > 0), b blob UNIQUE);;
    SET STATEMENT check_constraint_checks = 0 FOR INSERT INTO {name} VALUES (-1, 'x')""",
    """SET sql_mode = ORACLE;; CREATE {definer} PACKAGE pack AS FUNCTION f RETURN int; END;;
    CREATE {definer} PACKAGE BODY pack AS FUNCTION f RETURN int AS BEGIN RETURN 1; END; END""",
]
MYSQL = [
    """CREATE TABLE {name} (a int, j json, KEY f ((a + 1)) INVISIBLE, KEY m ((CAST(j AS UNSIGNED ARRAY))),
    CONSTRAINT lax CHECK (a > 0) NOT ENFORCED);; INSERT INTO {name} VALUES (-1, '[1, 2]')""",
    """SET sql_generate_invisible_primary_key = ON;; CREATE TABLE {name} (a int);;
    SET sql_generate_invisible_primary_key = OFF;; INSERT INTO {name} VALUES (1), (2);; DELETE FROM {name} LIMIT 1""",
    """CREATE TABLE {name} (p point SRID 4326);; INSERT INTO {name} VALUES (ST_GeomFromText('POINT(52 113)', 4326))""",
]
# By the text that a refusal must contain.
DEFECTS = {
    "trigger stale": """CREATE TABLE bad (a int, b int);;
    CREATE TRIGGER stale BEFORE INSERT ON bad FOR EACH ROW SET NEW.b = 1;; ALTER TABLE bad DROP b""",
    "view stale": "CREATE TABLE bad (a int);; CREATE VIEW stale AS SELECT a FROM bad;; DROP TABLE bad",
    "bad.vote": "CREATE TABLE bad (vote enum('👍', 'no') CHARSET utf8mb4);; INSERT INTO bad VALUES (1)",
}
MARIADB_DEFECTS = {
    "bad.s": """CREATE TABLE bad (a int, s bigint unsigned AS ROW START, e bigint unsigned AS ROW END,
    PERIOD FOR SYSTEM_TIME (s, e)) WITH SYSTEM VERSIONING;; INSERT INTO bad (a) VALUES (1);; UPDATE bad SET a = 2""",
}
MYSQL_DEFECTS = {"bad.j": "CREATE TABLE bad (j json);; INSERT INTO bad VALUES (JSON_ARRAY(X'CAFE'))"}


@functools.cache
def is_mariadb(server: Server) -> bool:
    return "MariaDB" in server.sql("SELECT VERSION()")


@functools.cache
def engines(server: Server) -> list[str]:
    return server.sql(
        """SELECT ENGINE FROM information_schema.ENGINES WHERE SUPPORT IN ('YES', 'DEFAULT')
        AND ENGINE NOT IN ('PERFORMANCE_SCHEMA', 'SEQUENCE', 'MRG_MYISAM') ORDER BY 1"""
    ).split()


def awkward_name(suffix: str, rng: random.Random) -> str:
    return f"`{rng.choice(NAMES).replace('`', '``')}{suffix}`"


def random_table(server: Server, name: str, rng: random.Random) -> list[str]:
    types = [column_type(server, rng) for _ in range(rng.randint(1, 10))]
    columns = [f"{awkward_name(str(index), rng)} {kind.sql} NULL" for index, kind in enumerate(types)]
    options = rng.choice(["", "", "", "ROW_FORMAT REDUNDANT", "ROW_FORMAT COMPRESSED", "ENGINE MyISAM"])
    rows = [", ".join(rng.choice([*kind.values, "NULL"]) for kind in types) for _ in range(rng.choice([0, 1, 12, 12]))]
    inserts = [f"INSERT INTO {name} VALUES ({row})" for row in rows]
    return [f"CREATE TABLE {name} ({', '.join(columns)}) {options}", *inserts]


def generate(server: Server, database: str, rng: random.Random) -> Case:
    statements = [
        SESSION,
        f"ALTER DATABASE COLLATE {rng.choice(collations(server)[rng.choice(['utf8mb4', 'latin1'])])}",
        "CREATE TABLE base (id int AUTO_INCREMENT PRIMARY KEY, n int, KEY (n)) AUTO_INCREMENT 1000",
        "INSERT INTO base VALUES (0, 1), (1, 1), (2, 5)",
    ]
    if rng.choice([True, False]):
        statements.append(f"CREATE TABLE other (a int NOT NULL) ENGINE {rng.choice(engines(server))}")
        statements.append("INSERT INTO other VALUES (1), (1)")
    for index in range(rng.randint(1, 4)):
        statements += random_table(server, awkward_name(f"t{index}", rng), rng)
    templates = TABLES + OBJECTS + (MARIADB if is_mariadb(server) else MYSQL)
    for index, template in enumerate(rng.sample(templates, rng.randint(3, 8))):
        if template in OBJECTS:
            statements.append(f"SET sql_mode = '{rng.choice(MODES)}'")
        name = awkward_name(f"o{index}", rng)
        statements += [template.format(db=database, name=name, definer="DEFINER = `@ACCOUNT@`@`%`"), SESSION]
    refusal = None
    if rng.random() < REFUSAL_SHARE:
        defects = DEFECTS | (MARIADB_DEFECTS if is_mariadb(server) else MYSQL_DEFECTS)
        refusal = rng.choice(list(defects))
        statements.append(defects[refusal])
    return Case("DELIMITER ;;\n" + "".join(f"{statement};;\n" for statement in statements), refusal)
