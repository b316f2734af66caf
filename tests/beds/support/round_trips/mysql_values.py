"""Column types of MySQL and MariaDB, with extreme and random values.

The server has no table of its types, so it is asked which candidates it accepts. Collations come from its catalogue.
"""

import functools
import random
import struct
from dataclasses import dataclass

from model import Server

# The share of long columns that get values of up to 2 MB.
LARGE_SHARE = 0.2
INTEGER_BITS = {"tinyint": 8, "smallint": 16, "mediumint": 24, "int": 32, "bigint": 64}
TEXTS = ["", " ", "NULL", "a ", "it's", '"\\', "\\n\\", "\0\x1a\r\n\t", "é漢😀", "*/ -- ;;\nDELIMITER ;", "#end", "?"]
SHAPES = {
    "point": "POINT(1e-300 -1.7976931348623157e308)",
    "linestring": "LINESTRING(0 0, 0.1 0.30000000000000004)",
    "polygon": "POLYGON((0 0, 1 0, 1 1, 0 0))",
    "multipoint": "MULTIPOINT(0 0, 1 2)",
    "multilinestring": "MULTILINESTRING((0 0, 1 1), (2 2, 3 3))",
    "multipolygon": "MULTIPOLYGON(((0 0, 1 0, 1 1, 0 0)))",
    "geometrycollection": "GEOMETRYCOLLECTION(POINT(1 1))",
    "geometry": "POINT(52.520008 13.404954)",
}
FIXED = {
    "date": ["'0000-00-00'", "'0001-01-01'", "'9999-12-31'", "'2024-02-31'", "'2024-00-00'"],
    "year": ["0", "1901", "2155", "2000"],
    "float(7,3)": ["9999.999", "-0.001", "52.52"],
    "double(30,20)": ["0.1", "-1234567890.12345"],
    "enum('', '2', '1', 'it''s', 'a,b', 'é\\\\', 'why?')": [str(number) for number in range(8)],
    "enum('3', '', 'NULL')": [str(number) for number in range(4)],
    f"set({', '.join(repr(str(64 - bit)) for bit in range(64))})": ["0", "1", str(2**63), str(2**64 - 1)],
    "inet4": ["'0.0.0.0'", "'255.255.255.255'"],
    "inet6": ["'::'", "'::ffff:1.2.3.4'", "'2001:db8::1234:1'"],
    "uuid": ["'00000000-0000-0000-0000-000000000000'", "'123e4567-e89b-12d3-a456-426614174000'"],
    "vector(2)": ["X'FFFF7F7F01000000'", "X'0000008027000A5C'"],
}
TIMES = {
    "time": ["'-838:59:59'", "'838:59:59'", "'-00:00:00.000001'"],
    "datetime": ["'0000-00-00'", "'9999-12-31 23:59:59.4'", "'2024-02-31 01:02:03'", "'1000-01-01 00:00:00.000001'"],
    "timestamp": ["0", "'1970-01-01 00:00:01'", "'2038-01-19 03:14:07.4'", "'2024-10-27 00:30:00.123456'"],
}
STRINGS = ["char(30)", "varchar(200)", "tinytext", "text", "mediumtext", "longtext", "text compressed"]
BINARIES = ["binary(20)", "varbinary(300)", "tinyblob", "blob", "mediumblob", "longblob"]
CANDIDATES = [*INTEGER_BITS, *SHAPES, *FIXED, *TIMES, *STRINGS, *BINARIES, "decimal", "bit", "float", "double", "json"]


@dataclass(frozen=True)
class ColumnType:
    """A type as DDL has it, and SQL expressions for its values."""

    sql: str
    values: list[str]


def is_accepted(server: Server, name: str) -> bool:
    try:
        server.sql(f"CREATE TEMPORARY TABLE probe (v {name})", "mysql")
    except RuntimeError:
        return False
    return True


@functools.cache
def type_names(server: Server) -> list[str]:
    return [name for name in CANDIDATES if is_accepted(server, name)]


@functools.cache
def collations(server: Server) -> dict[str, list[str]]:
    """By character set."""
    found: dict[str, list[str]] = {}
    query = "SELECT CHARACTER_SET_NAME, COLLATION_NAME FROM information_schema.COLLATIONS WHERE ID > 0 ORDER BY 1, 2"
    for line in server.sql(query).splitlines():
        charset, collation = line.split("\t")
        found.setdefault(charset, []).append(collation)
    return found


def text(value: str) -> str:
    return f"_utf8mb4 X'{value.encode().hex()}'"


def integer(name: str, rng: random.Random) -> ColumnType:
    bits, suffix = INTEGER_BITS[name], rng.choice(["", "unsigned", "zerofill"])
    low = 0 if suffix else -(2 ** (bits - 1))
    high = low + 2**bits - 1
    return ColumnType(f"{name} {suffix}", [str(value) for value in (low, high, 0, rng.randint(low, high))])


def decimal(rng: random.Random) -> ColumnType:
    whole, scale = rng.choice([1, 9, 35]), rng.choice([0, 2, 30])
    largest = f"{'9' * whole}.{'9' * scale}"
    return ColumnType(f"decimal({whole + scale},{scale})", [largest, f"-{largest}", f"0.{'1'.zfill(scale)}", "0"])


def floating(name: str, rng: random.Random) -> ColumnType:
    code, infinity = (">f", 0x7F8 << 20) if name == "float" else (">d", 0x7FF << 52)
    patterns = [1, infinity - 1, *(rng.randrange(infinity) for _ in range(4))]
    numbers = [struct.unpack(code, bits.to_bytes(struct.calcsize(code), "big"))[0] for bits in patterns]
    return ColumnType(name, ["52.520008", "-0e0", *(f"{rng.choice([1, -1]) * number:.17e}" for number in numbers)])


def string(server: Server, name: str, rng: random.Random) -> ColumnType:
    charset = rng.choice(["utf8mb4", rng.choice(list(collations(server)))])
    values = [*map(text, TEXTS), *(f"X'{rng.randbytes(4).hex()}'" for _ in range(6))]
    if name in ("mediumtext", "longtext") and rng.random() < LARGE_SHARE:
        values.append(f"REPEAT({text(''.join(TEXTS))}, {rng.randint(100, 30_000)})")
    return ColumnType(f"{name} COLLATE `{rng.choice(collations(server)[charset])}`", values)


def binary(name: str, rng: random.Random) -> ColumnType:
    values = ["''", "X'00'", "X'5C'", f"X'{bytes(range(256)).hex()}'", f"X'{rng.randbytes(20).hex()}'"]
    if name in ("mediumblob", "longblob") and rng.random() < LARGE_SHARE:
        values.append(f"REPEAT(X'5C5C0027E0{rng.randbytes(8).hex()}', {rng.randint(100, 150_000)})")
    return ColumnType(name, values)


def json(rng: random.Random) -> ColumnType:
    doubles = ", ".join(f"{rng.uniform(-180, 180):.17e}" for _ in range(20))
    strings = ", ".join(f"{text(value)}, {text(value)}" for value in TEXTS)
    return ColumnType(
        "json",
        [
            "'null'",
            "'[18446744073709551615, -9223372036854775808, -0.0, 1e308, {}, []]'",
            f"JSON_ARRAY({doubles})",
            f"JSON_OBJECT({strings})",
            "JSON_ARRAY(123456.78)",
            "JSON_EXTRACT(JSON_ARRAY(0.10), '$[0]')",
            f"JSON_OBJECT({text(rng.choice(TEXTS))}, JSON_ARRAY(NULL, 12345678901234567890.123456789))",
            "JSON_ARRAY(DATE'2024-02-29', TIME'-12:00:00.5', TIMESTAMP'2024-02-29 01:02:03.000004')",
            f"JSON_ARRAY(1.10, REPEAT('é''', {100_000 if rng.random() < LARGE_SHARE else 1}))",
        ],
    )


def column_type(server: Server, rng: random.Random) -> ColumnType:
    # These types have the most ways to lose a value.
    name = rng.choice(type_names(server) + ["float", "double", "json", "varchar(200)"] * 2)
    if name in INTEGER_BITS:
        return integer(name, rng)
    if name in SHAPES:
        return ColumnType(name, [f"ST_GeomFromText('{SHAPES[name]}', {srid})" for srid in (0, 3857)])
    if name in FIXED:
        return ColumnType(name, FIXED[name])
    if name in TIMES:
        return ColumnType(f"{name}({rng.choice([0, 3, 6])})", TIMES[name])
    if name in STRINGS:
        return string(server, name, rng)
    if name in BINARIES:
        return binary(name, rng)
    if name == "bit":
        bits = rng.choice([1, 7, 33, 64])
        return ColumnType(f"bit({bits})", ["0", str(2**bits - 1), str(rng.getrandbits(bits))])
    if name == "decimal":
        return decimal(rng)
    return json(rng) if name == "json" else floating(name, rng)
