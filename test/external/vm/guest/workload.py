"""A handler that touches `mib` MiB and keeps two processes busy for `seconds`."""

import os
import time
from typing import Any


def handler(event: dict[str, int], context: Any) -> dict[str, Any]:
    held = b"x" * (event.get("mib", 0) << 20)
    start = time.monotonic()
    for _ in range(2):
        if os.fork() == 0:
            while time.monotonic() < start + event.get("seconds", 0):
                pass
            os._exit(0)
    used = sum(sum(os.wait3(0)[2][:2]) for _ in range(2))
    with open("/proc/self/cgroup") as file:
        return {"mib": len(held) >> 20, "cpus": used / (time.monotonic() - start), "cgroup": file.read()}
