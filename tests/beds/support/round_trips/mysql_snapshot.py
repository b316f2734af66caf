"""Lists a MySQL or MariaDB database from information_schema and the bytes of its values, without SHOW CREATE."""

import functools
import re

from model import Server

# Each table of information_schema, with the column that names the database.
CATALOGUES = {
    "SCHEMATA": "SCHEMA_NAME",
    "TABLES": "TABLE_SCHEMA",
    "COLUMNS": "TABLE_SCHEMA",
    "STATISTICS": "TABLE_SCHEMA",
    "PARTITIONS": "TABLE_SCHEMA",
    "TABLE_CONSTRAINTS": "TABLE_SCHEMA",
    "KEY_COLUMN_USAGE": "TABLE_SCHEMA",
    "REFERENTIAL_CONSTRAINTS": "CONSTRAINT_SCHEMA",
    "CHECK_CONSTRAINTS": "CONSTRAINT_SCHEMA",
    "VIEWS": "TABLE_SCHEMA",
    "TRIGGERS": "EVENT_OBJECT_SCHEMA",
    "ROUTINES": "ROUTINE_SCHEMA",
    "PARAMETERS": "SPECIFIC_SCHEMA",
    "EVENTS": "EVENT_SCHEMA",
}
# Statistics, times and the server's ID.
VOLATILE = (
    "^(TABLE_ROWS|AVG_ROW_LENGTH|(MAX_)?(DATA|INDEX)_LENGTH|DATA_FREE|CARDINALITY|.*_TIME|CREATED|LAST_.*|ORIGINATOR)$"
)
SESSION = "SET time_zone = '+00:00', sql_mode = ''; /*!80000 SET information_schema_stats_expiry = 0 */;"


@functools.cache
def stable_columns(server: Server, catalogue: str) -> str:
    names = server.sql(
        f"""SELECT COLUMN_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = 'information_schema'
        AND TABLE_NAME = '{catalogue}' AND COLUMN_NAME NOT REGEXP '{VOLATILE}' ORDER BY ORDINAL_POSITION"""
    )
    return ", ".join(f"`{name}`" for name in names.split())


def identifier(hexadecimal: str) -> str:
    return f"`{bytes.fromhex(hexadecimal).decode().replace('`', '``')}`"


def value(column: str, kind: str) -> str:
    if kind in ("float", "double"):
        return f"CAST({column} AS DOUBLE)"
    if kind in ("enum", "set"):
        return f"HEX({column}), {column} | 0"
    if kind == "json":
        types = (f"JSON_TYPE(JSON_EXTRACT({column}, '{path}'))" for path in ("$", "$[0]", "$[1]", "$[2]"))
        return f"{column}, {', '.join(types)}"
    return f"TO_BASE64({column})"


def row_queries(server: Server, database: str) -> list[str]:
    here = "WHERE TABLE_SCHEMA = DATABASE()"
    columns: dict[str, list[str]] = {}
    has_period = set()
    query = f"""SELECT HEX(TABLE_NAME), HEX(COLUMN_NAME), DATA_TYPE, GENERATION_EXPRESSION = 'ROW END',
        COLUMN_DEFAULT <> 'NULL' FROM information_schema.COLUMNS {here} ORDER BY ORDINAL_POSITION"""
    for line in server.sql(query, database).splitlines():
        table, column, kind, is_row_end, has_default = line.split("\t")
        columns.setdefault(table, []).append(value(identifier(column), kind))
        # The catalogue shows these defaults inexactly.
        if has_default == "1" and kind in ("varchar", "varbinary", "float"):
            columns[table].append(value(f"DEFAULT({identifier(column)})", kind))
        if is_row_end == "1":
            has_period.add(table)
    queries = []
    query = f"SELECT HEX(TABLE_NAME), TABLE_TYPE FROM information_schema.TABLES {here} AND TABLE_TYPE <> 'VIEW'"
    for line in server.sql(query, database).splitlines():
        table, kind = line.split("\t")
        history = "FOR SYSTEM_TIME ALL" if kind == "SYSTEM VERSIONED" else ""
        values = columns[table] + (["row_start", "row_end"] if history and table not in has_period else [])
        queries.append(f"SELECT _utf8mb4 X'{table}', {', '.join(values)} FROM {identifier(table)} {history};")
    return queries


def snapshot(server: Server, database: str) -> list[str]:
    definitions = [
        f"SELECT '{name}', {stable_columns(server, name)} FROM information_schema.{name} WHERE {column} = DATABASE();"
        for name, column in CATALOGUES.items()
    ]
    # The rows come first: MySQL shows AUTO_INCREMENT one too low for a table that is not open.
    lines = server.sql("\n".join([SESSION, *row_queries(server, database), *definitions]), database).split("\n")
    # SHOW CREATE spells out this default of Aria.
    lines = [line.replace("page_checksum=1 ", "") if line.startswith("TABLES\t") else line for line in lines]
    # A sequence has no text, so the collation that follows its engine means nothing.
    return [re.sub(r"^(TABLES\t.*\tSEQUENCE\t\w+)\t.*", r"\1", line) for line in lines]
