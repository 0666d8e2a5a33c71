"""Each step reads 100 random rows of an SQLite table of 10 MB in memory."""

import random
import sqlite3
import time

ROWS = 100_000
RANDOM = random.Random(1)
DATABASE = sqlite3.connect(":memory:", check_same_thread=False)
DATABASE.execute("CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT)")
DATABASE.executemany("INSERT INTO items VALUES (?, ?)", ((row, f"{row:090}") for row in range(ROWS)))


def handler(event: dict[str, int]) -> dict[str, float]:
    start = time.perf_counter()
    for _ in range(event["steps"]):
        for row in RANDOM.choices(range(ROWS), k=100):
            DATABASE.execute("SELECT name FROM items WHERE id = ?", (row,)).fetchone()
    return {"ms": 1000 * (time.perf_counter() - start)}
