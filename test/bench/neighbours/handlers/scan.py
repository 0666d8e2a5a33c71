# /// script
# dependencies = ["numpy"]
# ///
"""Each step sums the next tenth of a 100 MB array."""

import time

import numpy

ROWS = numpy.random.default_rng(1).random((10, 1_250_000))


def handler(event: dict[str, int]) -> dict[str, float]:
    start = time.perf_counter()
    for step in range(event["steps"]):
        ROWS[step % len(ROWS)].sum()
    return {"ms": 1000 * (time.perf_counter() - start)}
