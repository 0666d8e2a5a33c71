"""Only computes for `cpu_ms` of CPU time, and returns the time at which it finished each step."""

import time


def handler(event: dict[str, int]) -> list[int]:
    end = time.process_time() + event["cpu_ms"] / 1000
    finished = []
    while time.process_time() < end:
        sum(range(200_000))
        finished.append(round(1000 * time.time()))
    return finished
