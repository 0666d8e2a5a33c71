# /// script
# dependencies = ["flask", "gunicorn"]
# ///
"""A Flask application. Each step renders a table of 200 random products out of 50,000."""

import random
import time

from flask import Flask, request

app = Flask(__name__)
RANDOM = random.Random(1)
PRODUCTS = [{"name": f"<product {index}>", "price": index / 100} for index in range(50_000)]
TABLE = app.jinja_env.from_string("{% for row in rows %}<tr><td>{{ row.name }}<td>{{ row.price }}{% endfor %}")


@app.post("/")
def page() -> dict[str, float]:
    start = time.perf_counter()
    for _ in range(request.get_json()["steps"]):
        TABLE.render(rows=RANDOM.choices(PRODUCTS, k=200))
    return {"ms": 1000 * (time.perf_counter() - start)}
