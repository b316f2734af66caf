"""Counts visits in PostgreSQL and Redis, with the accounts that grid puts in the environment."""

import hmac
import os
from wsgiref.types import StartResponse, WSGIEnvironment

import psycopg2
import redis

VERSION = "v1"


def application(request: WSGIEnvironment, respond: StartResponse) -> list[bytes]:
    database = psycopg2.connect(dbname=os.environ["PGDATABASE"], connect_timeout=5)
    cache = redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=5)
    try:
        with database, database.cursor() as cursor:
            is_visit = request["PATH_INFO"] != "/health"
            if is_visit:
                address = request["REMOTE_ADDR"].encode()
                visitor = hmac.digest(os.environ["APP_KEY"].encode(), address, "sha256")
                cursor.execute("INSERT INTO visits (visitor) VALUES (%s)", [visitor.hex()])
            visits = cache.incrby(os.environ["REDIS_PREFIX"] + "visits", int(is_visit))
    finally:
        database.close()
        cache.close()
    respond("200 OK", [("Content-Type", "text/plain")])
    return [f"{VERSION} {os.environ['MACHINE']} {os.environ['GREETING']}, visit {visits}\n".encode()]
