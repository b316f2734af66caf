"""Uses a binding as the manual says: `client.py CLIENT` prints 42 after a round trip through the server."""

import asyncio
import os
import sys
import threading

URL = os.environ.get("DATABASE_URL") or os.environ["REDIS_URL"]
STATEMENTS = ["CREATE TABLE IF NOT EXISTS t (n int)", "INSERT INTO t VALUES (42)", "SELECT max(n) FROM t"]


def use_sqlalchemy():
    import sqlalchemy

    with sqlalchemy.create_engine(URL).begin() as connection:
        return [connection.exec_driver_sql(statement) for statement in STATEMENTS][-1].scalar()


def use_psycopg():
    import psycopg

    with psycopg.connect(URL) as connection:
        return [connection.execute(statement) for statement in STATEMENTS][-1].fetchone()[0]


def use_asyncpg():
    import asyncpg

    async def run():
        connection = await asyncpg.connect(URL)
        return [await connection.fetchval(statement) for statement in STATEMENTS][-1]

    return asyncio.run(run())


def use_django():
    import dj_database_url
    from django.conf import settings

    if "REDIS_URL" in os.environ:
        settings.configure(CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": URL}})
        from django.core.cache import cache

        cache.set_many({"answer": 41, "other": 1})
        return cache.incr("answer")
    settings.configure(DATABASES={"default": dj_database_url.config()})
    from django.db import connection

    with connection.cursor() as cursor:
        for statement in STATEMENTS:
            cursor.execute(statement)
        return cursor.fetchone()[0]


def use_redis_py():
    import redis

    connection, key = redis.from_url(URL), os.environ["REDIS_PREFIX"] + "answer"
    connection.set(key, 41)
    return connection.incr(key)


def use_rq():
    import redis
    import rq

    queue = rq.Queue("mail", connection=redis.from_url(URL))
    job = queue.enqueue("operator.mul", 6, 7)
    rq.Worker([queue], connection=queue.connection).work(burst=True, with_scheduler=True, logging_level="ERROR")
    return job.return_value()


def use_celery():
    import celery

    app = celery.Celery(broker=URL, backend=URL)
    app.conf.update(task_default_queue="billing", worker_send_task_events=True)
    if os.environ.get("PREFIXED"):
        options = {"global_keyprefix": os.environ["REDIS_PREFIX"]}
        app.conf.update(broker_transport_options=options, result_backend_transport_options=options)
    # Celery would retry for minutes.
    app.connection().ensure_connection(max_retries=0)

    @app.task(name="multiply")
    def multiply(first, second):
        return first * second

    worker = app.Worker(pool="solo", quiet=True, loglevel="ERROR", redirect_stdouts=False)

    def submit():
        answer = multiply.delay(6, 7).get(timeout=20, disable_sync_subtasks=False)
        assert app.control.ping(timeout=10, limit=1)
        print(answer, flush=True)
        os._exit(0)

    threading.Thread(target=submit, daemon=True).start()
    worker.start()


CLIENTS = {
    "asyncpg": use_asyncpg,
    "celery": use_celery,
    "django": use_django,
    "mysqlclient": use_sqlalchemy,
    "psycopg": use_psycopg,
    "pymysql": use_sqlalchemy,
    "redis-py": use_redis_py,
    "rq": use_rq,
    "sqlalchemy": use_sqlalchemy,
}
print(CLIENTS[sys.argv[1]]())
