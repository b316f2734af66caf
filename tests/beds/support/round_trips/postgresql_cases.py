"""Generates PostgreSQL databases. The server's catalogue supplies the types, and decides which literals fit each."""

import functools
import json
import random

from model import Case, Server
from postgresql_objects import OBJECTS, OBJECTS_FROM_18, REFUSALS, SUPERUSER_OBJECTS

EXTENSIONS = "".join(f"CREATE EXTENSION {name};" for name in ("citext", "hstore"))
# The server's own types, which accept no input.
INTERNAL_TYPES = "^(gtsvector|ghstore|pg_(node_tree|ndistinct|dependencies|mcv_list|brin_.*))$"
NAMES = ["plain", "Mixed Case", 'quo"te', "it's", "select", "é雪", "back\\slash", "%s %I", ":db", "$$;--", "n" * 55]
LITERALS = [
    *["", " ", "padded  ", "NULL", "\\N", "\\.", "a\n\\.\nb", "\t\r\n\b\x01\x7f", "'\"\\", "é雪😀\u202e", "long" * 3000],
    *["SET transaction_timeout = 0;", "\\echo :db", "end of section", "t", "f", "0", "-0", "1", "-1", "10" * 70],
    *["32767", "-32768", "2147483647", "-2147483648", "4294967295", "9223372036854775807", "-9223372036854775808"],
    *["52.520008", "0.30000000000000004", "3.4028235e38", "1e-45", "1.7976931348623157e308", "5e-324", "1.000"],
    *["1e1000", "1e-1000", "NaN", "Infinity", "-Infinity", "92233720368547758.07", "-92233720368547758.08"],
    *["4713-01-01 BC", "5874897-12-31", "294276-12-31 23:59:59.999999", "1582-10-10", "1893-03-31 23:59:59+00:53:28"],
    *["24:00:00", "00:00:00.000001-15:59", "178000000 years", "-1 year +2 days -00:00:00.000001", "-1 day +25 hours"],
    *["\\x00", "\\x" + "00ff" * 5000, "ffffffff-ffff-ffff-ffff-ffffffffffff", "FFFFFFFF/FFFFFFFF", "10:20:10,14"],
    *["0.0.0.0/0", "::ffff:1.2.3.4/128", "10.1.2.3/8", "ff:ff:ff:ff:ff:ff", "(4294967295,65535)", "1 2 3"],
    *['{"a": 1.10, "a": 1e400,  "b": [null]}', '"\\u0000"', "null", "$.a[*] ? (@ > 1.50)", "<a b='&amp;'> </a>text"],
    *["(1e-300,-0)", "((0.1,0.2),(1e100,3))", "[(0,0),(1,1),(2,0)]", "{1,-1,0.1}", "<(0.1,0),1e-9>"],
    *["empty", "(,)", "[1,2147483647)", "(0.10,1e100]", "[-infinity,infinity]", "[2000-02-29,)", "{}", "{[1,2),[5,)}"],
    *["{[2000-01-01,2001-01-01)}", "'a b':1A,16383 c", "!a <2> (b:* | c)", 'a=>NULL, "\\""=>""', "=r*/postgres"],
]
# A number would be accepted as well, and would name another object on another server.
OBJECT_NAMES = ["pg_class", "integer", "english", "simple", "public", "postgres", '"C"']
OBJECT_NAMES += ["pi", "pi()", "||/", "+(int,int)"]
MODIFIERS = {"numeric": "(1000,500)", "varchar": "(3)", "bpchar": "(7)", "timestamptz": "(0)", "bit": "(9)"}


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def identifier(text: str) -> str:
    return '"' + text.replace('"', '""') + '"'


@functools.cache
def catalogue(server: Server) -> dict[str, list[str]]:
    """Maps each type to the literals that it accepts.

    timestamptz(0) rounds the last timestamp to a value that the server prints but cannot read.
    Restoring that takes --force, which postgresql-history.sh tests.
    """
    answer = server.sql(f"""BEGIN; {EXTENSIONS}
        CREATE FUNCTION accepts(type text, value text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
            EXECUTE format('SELECT %L::%s', value, type);
            RETURN NOT (type = 'timestamptz(0)' AND value LIKE '294276-%');
            EXCEPTION WHEN OTHERS THEN RETURN false; END $$;
        SELECT jsonb_object_agg(name, ARRAY(
            SELECT value FROM json_array_elements_text(CASE WHEN typname ~ '^reg'
                THEN {literal(json.dumps(OBJECT_NAMES))} ELSE {literal(json.dumps(LITERALS))} END::json)
            WHERE accepts(name, value)))
        FROM pg_type, unnest(ARRAY['', {literal(json.dumps(MODIFIERS))}::json->>typname]) modifier,
            concat(quote_ident(typname), modifier) name
        WHERE typtype IN ('b', 'r', 'm') AND typarray <> 0 AND typname !~ '{INTERNAL_TYPES}' AND modifier IS NOT NULL;
        ROLLBACK""")
    types: dict[str, list[str]] = json.loads(answer)
    if uncovered := [name for name, values in types.items() if not values]:
        raise RuntimeError(f"no literal fits the types {uncovered}")
    return types


@functools.cache
def object_kinds(server: Server) -> list[str]:
    is_current = int(server.sql("SHOW server_version_num")) >= 180000
    privileged = [f"RESET ROLE; {sql}; SET ROLE :\"owner\"" for sql in SUPERUSER_OBJECTS]
    return OBJECTS + privileged + (OBJECTS_FROM_18 if is_current else [])


def column(rng: random.Random, types: dict[str, list[str]], wrapper: str) -> tuple[str, str, list[str]]:
    """Returns the statement that defines the column's type, that type, and its values."""
    base = rng.choice(sorted(types))
    values = [f"{literal(text)}::{base}" for text in types[base]] + [f"NULL::{base}"]
    match rng.choice(["plain", "plain", "array", "domain", "composite"]):
        case "array" if not base.endswith(("int2vector", "oidvector")):
            arrays = [f"array_fill({value}, '{{2,1}}', '{{-3,7}}')" for value in values]
            return "", f"{base}[]", [*arrays, "'{}'", "NULL"]
        case "domain":
            return f"CREATE DOMAIN {wrapper} AS {base};", wrapper, values
        case "composite":
            rows = [f"ROW({value}, NULL)::{wrapper}" for value in values]
            return f"CREATE TYPE {wrapper} AS (a {base}, b text);", wrapper, [*rows, "NULL"]
        case _:
            return "", base, values


def table(rng: random.Random, types: dict[str, list[str]], number: int) -> str:
    name = identifier(f"{rng.choice(NAMES)}{number}")
    columns = [column(rng, types, f"type_{number}_{index}") for index in range(rng.randint(1, 12))]
    fields = [f"{identifier(f'{rng.choice(NAMES)}{index}')} {kind}" for index, (_, kind, _) in enumerate(columns)]
    statements = [definition for definition, _, _ in columns]
    statements.append(f"CREATE {rng.choice(['', '', 'UNLOGGED'])} TABLE {name} (gone int, {', '.join(fields)});")
    for _ in range(rng.choice([0, 1, 20, 40])):
        row = ", ".join(rng.choice(values) for _, _, values in columns)
        statements.append(f"INSERT INTO {name} VALUES (1, {row});")
    history = [
        f"ALTER TABLE {name} DROP gone;",
        f"ALTER TABLE {name} ADD late text DEFAULT {literal(rng.choice(LITERALS))};",
        f"INSERT INTO {name} SELECT * FROM {name};",
        f"COMMENT ON TABLE {name} IS {literal(rng.choice(LITERALS))};",
        f"GRANT SELECT ON {name} TO PUBLIC;",
    ]
    return "\n".join(statements + rng.sample(history, rng.randint(0, len(history))))


def generate(server: Server, database: str, rng: random.Random) -> Case:
    statements = [
        "SELECT pg_get_userbyid(datdba) AS owner FROM pg_database WHERE datname = current_database() \\gset",
        f'{EXTENSIONS} SET ROLE :"owner"',
        *(table(rng, catalogue(server), number) for number in range(rng.randint(2, 5))),
        *rng.sample(object_kinds(server), rng.randint(6, 16)),
    ]
    refusal = rng.choice(sorted(REFUSALS)) if rng.random() < 0.06 else None
    if refusal:
        statements.append(REFUSALS[refusal])
    return Case("\n;\n".join(statements).replace("@DATABASE@", database), refusal)
