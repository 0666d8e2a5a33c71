"""Computes for 0.1 s of CPU time, but not beyond `end`. Returns the CPU time that it got after `start`."""

import time


def handler(event: dict[str, float]) -> dict[str, float]:
    first = last = time.process_time()
    counted = 0.0
    while last < first + 0.1 and time.time() < event["end"]:
        sum(range(20_000))
        now = time.process_time()
        if time.time() >= event["start"]:
            counted += now - last
        last = now
    return {"cpu_ms": 1000 * counted}
