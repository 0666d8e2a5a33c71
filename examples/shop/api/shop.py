"""A shop's API, its worker and its maintenance commands. They share one SQLite database."""

import hashlib
import hmac
import json
import os
import sqlite3
import sys
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

KEY = os.environ["SIGNING_KEY"].encode()


def query(sql: str, *values: object) -> list[tuple[int, ...]]:
    with closing(sqlite3.connect("/data/shop.db", timeout=10)) as database, database:
        return database.execute(sql, values).fetchall()


class Api(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        query("INSERT INTO orders (placed) VALUES (?)", time.time())
        self.do_GET()

    def do_GET(self) -> None:
        status = 200
        page: dict[str, object] = {"banner": os.environ["BANNER"], "key": hashlib.sha256(KEY).hexdigest()[:8]}
        if self.path == "/orders":
            try:
                [(page["orders"], page["signed"])] = query("SELECT count(*), count(receipt) FROM orders")
            except sqlite3.Error as error:
                print(error, file=sys.stderr)
                status = 500
        body = json.dumps(page).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        """fsched logs the requests."""


def work() -> None:
    while True:
        for (order,) in query("SELECT id FROM orders WHERE receipt IS NULL"):
            receipt = hmac.new(KEY, str(order).encode(), "sha256").hexdigest()
            query("UPDATE orders SET receipt = ? WHERE id = ?", receipt, order)
        time.sleep(1)


match sys.argv[1]:
    case "serve":
        ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Api).serve_forever()
    case "work":
        work()
    case "migrate":
        query("CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, placed REAL, receipt TEXT)")
    case "prune":
        query("DELETE FROM orders WHERE placed < ?", time.time() - 365 * 86400)
