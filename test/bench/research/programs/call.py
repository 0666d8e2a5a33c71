"""Calls the handler of app.py twice between the markers of onepass.c: call.py EVENT

With ENDLESS in the environment, it then writes to descriptor 3 and calls it until it is killed.
"""

import contextlib
import json
import os
import sys

import app


def mark(descriptor: int) -> None:
    with contextlib.suppress(OSError):
        os.fsync(descriptor)


for _ in range(2):
    mark(0x7F5C0001)
    json.dumps(app.handler(json.loads(sys.argv[1])))
    mark(0x7F5C0002)

if "ENDLESS" in os.environ:
    os.write(3, b"warm")
    while True:
        json.dumps(app.handler(json.loads(sys.argv[1])))
