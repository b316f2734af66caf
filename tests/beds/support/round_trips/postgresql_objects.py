"""Scripts for PostgreSQL's kinds of object, and for states that only history produces. Any of them combine."""

OBJECTS = [
    """CREATE TYPE mood AS ENUM ('', 'it''s'); ALTER TYPE mood ADD VALUE 'first' BEFORE '';
    CREATE TABLE moods AS SELECT unnest(enum_range(NULL::mood)) AS mood""",
    """CREATE TYPE span AS RANGE (subtype = float8); CREATE TABLE spans AS SELECT span_multirange(span(0.1, 'NaN'))""",
    """CREATE TYPE pair AS (a int, b text); CREATE TABLE pairs OF pair (PRIMARY KEY (a));
    INSERT INTO pairs VALUES (1); ALTER TABLE pairs CLUSTER ON pairs_pkey, REPLICA IDENTITY FULL""",
    """CREATE SEQUENCE spent; SELECT setval('spent', 9223372036854775807);
    CREATE SEQUENCE unused AS smallint INCREMENT -3 CYCLE; SELECT setval('unused', -7, false)""",
    """CREATE TABLE numbered (a int GENERATED ALWAYS AS IDENTITY, b serial,
    c float4 GENERATED ALWAYS AS (a / 3.0) STORED);
    INSERT INTO numbered DEFAULT VALUES; ALTER TABLE numbered RENAME TO renumbered""",
    """CREATE TABLE parted (id int PRIMARY KEY, n text) PARTITION BY RANGE (id);
    CREATE TABLE low (n text, id int NOT NULL);
    ALTER TABLE parted ATTACH PARTITION low FOR VALUES FROM (MINVALUE) TO (5);
    CREATE TABLE rest PARTITION OF parted DEFAULT; INSERT INTO parted SELECT n, n FROM generate_series(1, 9) n;
    ALTER TABLE parted ADD CHECK (id < extract(year FROM now()));
    CREATE TABLE to_parted (id int REFERENCES parted); INSERT INTO to_parted VALUES (7)""",
    """CREATE TABLE parent (a int CHECK (a < extract(year FROM now()))); CREATE TABLE child (b text) INHERITS (parent);
    ALTER TABLE parent ADD c date; INSERT INTO child VALUES (1, 'b', '2001-02-03')""",
    """CREATE TABLE no_columns (); INSERT INTO no_columns SELECT FROM generate_series(1, 3)""",
    """SELECT format('CREATE TABLE wide AS SELECT %s', string_agg(format('%s::int2 AS c%1$s', n), ','))
    FROM generate_series(1, 1600) n \\gexec""",
    """CREATE VIEW z_inner AS SELECT 1 AS db, ARRAY[1, 2] AS a;
    CREATE VIEW a_outer WITH (security_barrier) AS SELECT a[1:db] FROM z_inner""",
    """CREATE MATERIALIZED VIEW filled AS SELECT 1 AS n; CREATE UNIQUE INDEX ON filled (n);
    CREATE MATERIALIZED VIEW unfilled AS SELECT 1 / (n - 1) AS n FROM filled WITH NO DATA""",
    """CREATE TABLE hen (id int PRIMARY KEY, egg int); CREATE TABLE egg (id int PRIMARY KEY, hen int REFERENCES hen);
    INSERT INTO hen VALUES (1, 1); INSERT INTO egg VALUES (1, 1);
    ALTER TABLE hen ADD CONSTRAINT "it's $$" FOREIGN KEY (egg) REFERENCES egg ON DELETE CASCADE DEFERRABLE""",
    """CREATE TABLE lax AS SELECT -1 AS n; ALTER TABLE lax ADD CHECK (n > 0) NOT VALID, ADD UNIQUE (n) DEFERRABLE""",
    """CREATE TABLE indexed (r int4range, j jsonb, n int, EXCLUDE USING gist (r WITH &&)) WITH (fillfactor = 10);
    CREATE INDEX ON indexed USING gin (j); CREATE INDEX ON indexed USING brin (n);
    CREATE INDEX ON indexed USING hash (n);
    CREATE INDEX ON indexed USING spgist (r); CREATE INDEX ON indexed (n DESC) INCLUDE (j) WHERE n > 0;
    CREATE STATISTICS related ON r, n FROM indexed; ALTER TABLE indexed ALTER j SET STORAGE EXTERNAL""",
    """CREATE TABLE twins AS SELECT 1 AS n FROM generate_series(1, 2);
    \\set ON_ERROR_STOP off
    CREATE UNIQUE INDEX CONCURRENTLY invalid ON twins (n);
    \\set ON_ERROR_STOP on""",
    """CREATE EXTENSION unaccent; CREATE FUNCTION bare(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT $1';
    CREATE TABLE people (name text, key text GENERATED ALWAYS AS (bare(name)) STORED);
    CREATE INDEX ON people (bare(name));
    CREATE OR REPLACE FUNCTION bare(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT unaccent($1)';
    INSERT INTO people VALUES ('Zoë')""",
    """CREATE TABLE z_allowed AS SELECT 1 AS n;
    CREATE FUNCTION is_allowed(int) RETURNS bool LANGUAGE sql AS 'SELECT $1 IN (TABLE z_allowed)';
    CREATE DOMAIN allowed AS int CHECK (is_allowed(VALUE));
    CREATE TABLE a_checked (n int CONSTRAINT listed CHECK (is_allowed(n)), m allowed);
    INSERT INTO a_checked VALUES (1, 1);
    COMMENT ON CONSTRAINT listed ON a_checked IS 'reads z_allowed'""",
    """CREATE DOMAIN email AS citext CHECK (VALUE ~ '@'); CREATE TABLE mails AS SELECT '{A@b}'::email[] AS mails""",
    """CREATE TABLE watched (n int, h hstore);
    CREATE FUNCTION bump() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n = NEW.n + 1; RETURN NEW; END -- last';
    CREATE TRIGGER a BEFORE INSERT ON watched FOR EACH ROW EXECUTE FUNCTION bump();
    CREATE TRIGGER b BEFORE UPDATE ON watched FOR EACH ROW WHEN (OLD.h IS DISTINCT FROM NEW.h) EXECUTE FUNCTION bump();
    INSERT INTO watched VALUES (1); ALTER TABLE watched ENABLE ALWAYS TRIGGER a, DISABLE TRIGGER b""",
    """CREATE TABLE ruled AS SELECT 1 AS n; CREATE RULE never AS ON INSERT TO ruled DO INSTEAD NOTHING""",
    """CREATE TABLE secured AS SELECT generate_series(1, 4) AS n;
    CREATE POLICY few ON secured TO :"owner" USING (n < 3);
    ALTER TABLE secured ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; GRANT UPDATE (n) ON secured TO PUBLIC""",
    """CREATE PROCEDURE atomic(n int) BEGIN ATOMIC SELECT CASE WHEN n > 0 THEN 1 END; SELECT 2; END;
    CREATE FUNCTION guarded() RETURNS int SECURITY DEFINER SET search_path = '' RETURN 1;
    CREATE FUNCTION tuned() RETURNS int IMMUTABLE SET work_mem = '1MB' RETURN 1;
    REVOKE ALL ON ROUTINE tuned FROM PUBLIC""",
    """CREATE FUNCTION pasted() RETURNS void LANGUAGE plpgsql AS $$ BEGIN\r\n\nSET transaction_timeout = 0;
    \nSELECT pg_catalog.set_config('search_path', '', false);\nSELECT FROM dropped; END $$""",
    """CREATE AGGREGATE product(int) (sfunc = int4mul, stype = int, initcond = 1);
    CREATE OPERATOR === (leftarg = int, rightarg = int, function = int4eq, commutator = ===)""",
    """CREATE TYPE hidden AS ENUM ('a', 'b'); CREATE FUNCTION hide(hidden) RETURNS text RETURN 'hidden';
    CREATE CAST (hidden AS text) WITH FUNCTION hide; CREATE TABLE hiding AS SELECT 'b'::hidden""",
    """CREATE COLLATION blind (provider = icu, locale = 'und-u-ks-level1', deterministic = false);
    CREATE TABLE collated (a text COLLATE blind UNIQUE, b text COLLATE "sv-x-icu", c text COLLATE "C.utf8");
    INSERT INTO collated VALUES ('Ä', 'ö', 'ü');
    CREATE CONVERSION latin FOR 'LATIN1' TO 'UTF8' FROM iso8859_1_to_utf8""",
    """CREATE TEXT SEARCH DICTIONARY words (template = simple);
    CREATE TEXT SEARCH CONFIGURATION search (copy = english);
    ALTER TEXT SEARCH CONFIGURATION search ALTER MAPPING FOR word WITH words;
    CREATE TABLE searched AS SELECT 'search'::regconfig AS c;
    CREATE INDEX ON searched USING gin (to_tsvector(c, 'é'))""",
    """SELECT lo_create(4294967295), lo_from_bytea(77, '\\x00ff'), lo_put(77, 1048575, '\\x0102');
    GRANT SELECT ON LARGE OBJECT 77 TO PUBLIC; COMMENT ON LARGE OBJECT 77 IS 'sparse'""",
    """CREATE SCHEMA "Odd, ""one"; CREATE TABLE "Odd, ""one".pg_class AS SELECT 1 AS oid;
    ALTER DEFAULT PRIVILEGES IN SCHEMA "Odd, ""one" GRANT SELECT ON TABLES TO PUBLIC;
    ALTER DATABASE @DATABASE@ SET search_path = "Odd, ""one", "$user", public""",
    """ALTER DATABASE @DATABASE@ SET extra_float_digits = -15; ALTER DATABASE @DATABASE@ SET DateStyle = 'SQL, DMY';
    ALTER DATABASE @DATABASE@ SET IntervalStyle = sql_standard; ALTER DATABASE @DATABASE@ SET bytea_output = escape;
    ALTER DATABASE @DATABASE@ SET TimeZone = 'Asia/Kathmandu'; ALTER DATABASE @DATABASE@ SET temp_tablespaces = '';
    ALTER DATABASE @DATABASE@ SET standard_conforming_strings = off; ALTER DATABASE @DATABASE@ SET array_nulls = off""",
    """COMMENT ON DATABASE @DATABASE@ IS 'it''s é'; ALTER DATABASE @DATABASE@ CONNECTION LIMIT 40""",
    """CREATE TABLE published (id int PRIMARY KEY); CREATE PUBLICATION news FOR TABLE published WHERE (id > 0)""",
]

SUPERUSER_OBJECTS = [
    """CREATE TABLE ddl_log (tag text);
    CREATE FUNCTION log_ddl() RETURNS event_trigger SECURITY DEFINER LANGUAGE plpgsql
    AS $$ BEGIN INSERT INTO public.ddl_log VALUES (tg_tag); END $$;
    CREATE EVENT TRIGGER logging ON ddl_command_end EXECUTE FUNCTION log_ddl()""",
    """CREATE FOREIGN DATA WRAPPER inert; CREATE SERVER far FOREIGN DATA WRAPPER inert OPTIONS (a 'b');
    CREATE USER MAPPING FOR :"owner" SERVER far OPTIONS (password 'x');
    CREATE FOREIGN TABLE distant (n int) SERVER far""",
    """CREATE SUBSCRIPTION feed CONNECTION 'host=/nonexistent' PUBLICATION news WITH (connect = false)""",
    """CREATE ROLE "@DATABASE@ by hand"; CREATE TABLE theirs (); ALTER TABLE theirs OWNER TO "@DATABASE@ by hand" """,
    """CREATE ACCESS METHOD pile TYPE TABLE HANDLER heap_tableam_handler;
    CREATE TABLE piled USING pile AS SELECT 1 AS n;
    CREATE OPERATOR CLASS hashing FOR TYPE int USING hash AS OPERATOR 1 =, FUNCTION 1 hashint4(int)""",
    """CREATE FUNCTION handle() RETURNS language_handler LANGUAGE c AS '$libdir/plpgsql', 'plpgsql_call_handler';
    CREATE LANGUAGE dialect HANDLER handle; CREATE TEXT SEARCH TEMPLATE plain (lexize = dsimple_lexize);
    CREATE TRANSFORM FOR int LANGUAGE dialect (TO SQL WITH FUNCTION int4recv(internal));
    CREATE TEXT SEARCH PARSER parser (start = prsd_start, gettoken = prsd_nexttoken, end = prsd_end,
        lextypes = prsd_lextype)""",
]

OBJECTS_FROM_18 = [
    """CREATE TABLE computed (n int, m int GENERATED ALWAYS AS (n * 2) VIRTUAL, CHECK (n < 0) NOT ENFORCED);
    INSERT INTO computed VALUES (1), (NULL); ALTER TABLE computed ADD CONSTRAINT given NOT NULL n NOT VALID""",
    """CREATE TABLE temporal (id int4range, during daterange, PRIMARY KEY (id, during WITHOUT OVERLAPS))""",
]

# States that pg_dump cannot reproduce, by the name that a refusal must give.
REFUSALS = {
    "borrowed": "RESET ROLE; CREATE LANGUAGE borrowed HANDLER plpgsql_call_handler",
    "overloaded": "CREATE TABLE overloaded AS SELECT 'abs(int)'::regprocedure::regproc AS callee",
    "pointing": """CREATE TABLE pointing (target regclass PRIMARY KEY);
        INSERT INTO pointing VALUES ('pointing_pkey')""",
    "unstable_index": """CREATE FUNCTION same(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END';
        CREATE TABLE unstable (n int); CREATE INDEX unstable_index ON unstable (same(n));
        ALTER FUNCTION same VOLATILE""",
}
