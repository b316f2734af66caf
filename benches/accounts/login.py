"""Prints "open" or "closed" for the account of each URL on standard input. An open account must be able to write."""

import sys

import pika
import psycopg


def is_open(url: str) -> bool:
    try:
        if url.startswith("amqp"):
            with pika.BlockingConnection(pika.URLParameters(url)) as broker:
                broker.channel().queue_declare("", exclusive=True)
        else:
            with psycopg.connect(url, connect_timeout=30) as database:
                database.execute("CREATE TABLE IF NOT EXISTS visits (); INSERT INTO visits DEFAULT VALUES")
    except (pika.exceptions.AMQPConnectionError, psycopg.OperationalError) as error:
        if "ACCESS_REFUSED" in repr(error) or "authentication failed" in str(error):
            return False
        raise
    return True


for line in sys.stdin:
    print("open" if is_open(line.strip()) else "closed")
