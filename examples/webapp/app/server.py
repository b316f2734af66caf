"""Counts visits in PostgreSQL and Redis, with the accounts that grid puts in the environment."""

import hmac
import os
import re
from wsgiref.types import StartResponse, WSGIEnvironment

import psycopg2
import redis
from assets import DIRECTORY, STYLESHEET

VERSION = "v1"


def stylesheet(path: str, respond: StartResponse) -> list[bytes]:
    """Reads the disk for each request, because grid adds the next version's files while this one runs."""
    file = DIRECTORY / path.lstrip("/")
    is_found = re.fullmatch(r"/static/\w+\.\w+\.css", path) and file.is_file()
    respond("200 OK" if is_found else "404 Not Found", [("Content-Type", "text/css")])
    return [file.read_bytes()] if is_found else []


def application(request: WSGIEnvironment, respond: StartResponse) -> list[bytes]:
    if request["PATH_INFO"].startswith("/static/"):
        return stylesheet(request["PATH_INFO"], respond)
    database = psycopg2.connect(dbname=os.environ["PGDATABASE"], connect_timeout=5)
    cache = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=5)
    try:
        with database, database.cursor() as cursor:
            # A push and a probe request the home page too.
            is_visit = request["PATH_INFO"] != "/health" and request.get("HTTP_USER_AGENT") != "grid"
            if is_visit:
                address = request["REMOTE_ADDR"].encode()
                visitor = hmac.digest(os.environ["APP_KEY"].encode(), address, "sha256")
                cursor.execute("INSERT INTO visits (visitor) VALUES (%s)", [visitor.hex()])
            visits = cache.incrby(os.environ["REDIS_PREFIX"] + "visits", int(is_visit))
    finally:
        database.close()
        cache.close()
    respond("200 OK", [("Content-Type", "text/html")])
    text = f"{VERSION} {os.environ['MACHINE']} {os.environ['GREETING']}, visit {visits}"
    return [f'{text} <link rel="stylesheet" href="/{STYLESHEET}">\n'.encode()]
