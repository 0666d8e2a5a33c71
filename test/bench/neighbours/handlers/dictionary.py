"""Each step looks up the next tenth of a dictionary of 40,000 strings, in random order."""

import random
import time

TABLE = {f"customer-{index:012}": index for index in range(40_000)}
KEYS = random.Random(1).sample(list(TABLE), len(TABLE))
PARTS = [KEYS[first::10] for first in range(10)]


def handler(event: dict[str, int]) -> dict[str, float]:
    start = time.perf_counter()
    for step in range(event["steps"]):
        sum(map(TABLE.__getitem__, PARTS[step % len(PARTS)]))
    return {"ms": 1000 * (time.perf_counter() - start)}
