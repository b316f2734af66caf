"""Moves money between the accounts of an SQLite database until it is killed. The sum stays 0."""

import random
import sqlite3
import sys
import time

path, journal_mode = sys.argv[1:]
database = sqlite3.connect(path, timeout=60)
database.executescript(f"""
    PRAGMA journal_mode = {journal_mode};
    PRAGMA wal_autocheckpoint = 20;
    CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance, padding);
    CREATE INDEX by_balance ON accounts (balance);
""")
database.executemany("INSERT INTO accounts VALUES (?, 0, zeroblob(500))", [(n,) for n in range(2000)])
database.commit()
print("ready", flush=True)
while True:
    for amount in (7, -7):
        database.execute("UPDATE accounts SET balance = balance + ? WHERE id = ?", (amount, random.randrange(2000)))
    database.commit()
    time.sleep(0.002)
