"""A handler that names its process `tag`, and returns when the test deletes the file of that name.

With `spin`, it computes while it waits.
"""

import os
import time
from typing import Any


def rename(name: str) -> None:
    with open("/proc/self/comm", "w") as file:
        file.write(name)


def handler(event: dict[str, Any]) -> None:
    if "tag" not in event:
        return
    path = f"/tmp/{event['tag']}"
    open(path, "w").close()
    rename(event["tag"])
    while os.path.exists(path):
        if not event.get("spin"):
            time.sleep(0.1)
    # A handler that computes after it waits keeps its ways.
    until = time.thread_time() + 0.05
    while time.thread_time() < until:
        pass
    rename("released")
