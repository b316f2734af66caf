"""Lists a PostgreSQL database from its catalogue, with each value in its binary form where that is portable."""

from model import Server

SETTINGS = """SET search_path = public; SET extra_float_digits = 3; SET DateStyle = ISO; SET TimeZone = UTC;
SET IntervalStyle = iso_8601; SET bytea_output = hex; SET jit = off; SET standard_conforming_strings = on;
\\pset recordsep_zero
"""
# Lower numbers belong to the system. An invalid index serves no query.
IS_COMPARED = "oid >= 16384 AND oid NOT IN (SELECT indexrelid FROM pg_index WHERE NOT indisvalid)"
# For each catalogue: the columns and expressions that define an object, and a condition.
DEFINITIONS = {
    "pg_class": (
        """relkind, relpersistence, reloptions, relrowsecurity, relforcerowsecurity, relreplident, relispopulated,
        relowner::regrole, relacl, pg_get_expr(relpartbound, oid), pg_get_partkeydef(oid), pg_get_indexdef(oid),
        reloftype::regtype, (SELECT amname FROM pg_am WHERE oid = relam)""",
        "relnamespace <> 'pg_toast'::regnamespace",
    ),
    "pg_proc": ("CASE WHEN prokind <> 'a' THEN pg_get_functiondef(oid) END, proowner::regrole, proacl", "true"),
    "pg_type": (
        """typtype, typowner::regrole, format_type(typbasetype, typtypmod), typnotnull, typdefault,
        ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = o.oid ORDER BY enumsortorder)""",
        "typtype <> 'b'",
    ),
    "pg_constraint": ("pg_get_constraintdef(oid), convalidated, coninhcount", "conparentid = 0"),
    "pg_trigger": ("pg_get_triggerdef(oid), tgenabled", "NOT tgisinternal"),
    "pg_rewrite": ("pg_get_ruledef(oid), ev_enabled", "true"),
    "pg_namespace": ("nspowner::regrole, nspacl", "nspname !~ '^pg_'"),
    "pg_attrdef": ("pg_get_expr(adbin, adrelid)", "true"),
    "pg_policy": ("polcmd, polpermissive, polroles::regrole[], pg_get_expr(polqual, polrelid)", "true"),
    "pg_statistic_ext": ("pg_get_statisticsobjdef(oid)", "true"),
    "pg_publication_rel": ("pg_get_expr(prqual, prrelid)", "true"),
}
# All columns of these catalogues are compared, except the numbers of other objects.
OTHER_CATALOGUES = """pg_am pg_cast pg_collation pg_conversion pg_default_acl pg_event_trigger pg_extension
pg_foreign_data_wrapper pg_foreign_server pg_language pg_opclass pg_operator pg_opfamily pg_publication
pg_transform pg_ts_config pg_ts_dict pg_ts_parser pg_ts_template pg_user_mapping"""
WITHOUT_NUMBERS = """to_jsonb(o) - ARRAY(
    SELECT attname::text FROM pg_attribute WHERE attrelid = o.tableoid AND atttypid = 'oid'::regtype)"""
PROPERTIES = """
SELECT to_jsonb(d) - '{oid,datdba,datacl,datfrozenxid,datminmxid}'::text[], datdba::regrole,
    ARRAY(SELECT unnest(datacl)::text ORDER BY 1), shobj_description(oid, 'pg_database'),
    ARRAY(SELECT setrole::regrole || unnest(setconfig) FROM pg_db_role_setting WHERE setdatabase = d.oid ORDER BY 1),
    ARRAY(SELECT (subname, subconninfo, subslotname, subpublications) FROM pg_subscription WHERE subdbid = d.oid)
FROM pg_database d WHERE datname = current_database();
SELECT attrelid::regclass, attname, format_type(atttypid, atttypmod), attnotnull, attidentity, attgenerated, attstorage,
    attacl, attcollation::regcollation
FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
WHERE attrelid >= 16384 AND attnum > 0 AND NOT attisdropped AND relkind NOT IN ('i', 't');
SELECT inhrelid::regclass, inhparent::regclass FROM pg_inherits;
SELECT aggfnoid::regprocedure, aggtransfn, agginitval FROM pg_aggregate WHERE aggfnoid >= 16384;
SELECT mapcfg::regconfig, maptokentype, mapdict::regdictionary FROM pg_ts_config_map WHERE mapcfg >= 16384;
SELECT oid, lomowner::regrole, lomacl, md5(lo_get(oid)), obj_description(oid, 'pg_largeobject')
FROM pg_largeobject_metadata;
TABLE pg_sequences;
"""
# The binary form of a reference, or of a container of the database's own types, has object numbers.
ROWS = """
SELECT format('SELECT %L %s FROM ONLY %s', c.oid::regclass, (
    SELECT string_agg(CASE WHEN t.oid < 16384 AND typname !~ '^_?(reg|aclitem|refcursor)'
        THEN format(', %s(%I)', typsend, attname) ELSE format(', ROW(%I)', attname) END, '' ORDER BY attname)
    FROM pg_attribute JOIN pg_type t ON t.oid = atttypid WHERE attrelid = c.oid AND attnum > 0 AND attname <> 'log_cnt'
), c.oid::regclass) FROM pg_class c WHERE c.oid >= 16384 AND relkind IN ('r', 'm', 'S') AND relispopulated \\gexec
"""


def snapshot(server: Server, database: str) -> list[str]:
    catalogues = DEFINITIONS | dict.fromkeys(OTHER_CATALOGUES.split(), (WITHOUT_NUMBERS, "true"))
    objects = "".join(
        f"""SELECT pg_describe_object(tableoid, oid, 0), obj_description(oid, '{name}'), {columns} FROM {name} o
        WHERE {IS_COMPARED} AND {condition} AND oid NOT IN (SELECT objid FROM pg_depend WHERE deptype = 'e');"""
        for name, (columns, condition) in catalogues.items()
    )
    return server.sql(SETTINGS + objects + PROPERTIES + ROWS, database).split("\0")
