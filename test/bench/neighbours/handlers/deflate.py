"""Each step compresses 40 kB of text."""

import random
import time
import zlib

TEXT = random.Random(1).randbytes(20_000).hex().encode()


def handler(event: dict[str, int]) -> dict[str, float]:
    start = time.perf_counter()
    for _ in range(event["steps"]):
        zlib.compress(TEXT, 6)
    return {"ms": 1000 * (time.perf_counter() - start)}
