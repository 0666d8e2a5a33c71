"""Asks a database in memory for the sales of some articles and days. Size: sales, some 60 bytes each with the index."""
import sqlite3
import sys


def main(size):
    state = 1974

    def sales():
        nonlocal state
        for number in range(size):
            state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
            yield number, (state >> 8) % 365, (state >> 12) % 500, state >> 20

    base = sqlite3.connect(":memory:")
    base.execute("CREATE TABLE sale (id INTEGER PRIMARY KEY, day INTEGER, article INTEGER, cents INTEGER)")
    base.executemany("INSERT INTO sale VALUES (?, ?, ?, ?)", sales())
    base.execute("CREATE INDEX of_article ON sale (article)")
    total = 0
    for _ in range(max(20, min(2500, 15000000 // size))):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        wanted = ((state >> 8) % 500, state >> 24)
        (cents,) = base.execute("SELECT total(cents) FROM sale WHERE article = ? AND day > ?", wanted).fetchone()
        total += int(cents)
    print(total, *base.execute("SELECT day, sum(cents) FROM sale GROUP BY day ORDER BY 2 DESC LIMIT 1").fetchone())


main(int(sys.argv[-1]))
