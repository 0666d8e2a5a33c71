"""Waits for `wait_ms`, and computes for `cpu_ms` of CPU time."""

import os
import time
from typing import Any

PROCESS = os.urandom(8).hex()
FIRST_CPU = min(os.sched_getaffinity(0))


def handler(event: dict[str, float]) -> dict[str, Any]:
    if "wait_ms" in event:
        time.sleep(event["wait_ms"] / 1000)
    start = time.process_time()
    while time.process_time() < start + event.get("cpu_ms", 0) / 1000:
        sum(range(2000))
    return {"process": PROCESS, "cpu": FIRST_CPU, "cpu_ms": 1000 * (time.process_time() - start)}
