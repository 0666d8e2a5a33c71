"""Repeats a benchmark's call so that a warm one is measured. See node/worker/profilers/warm-calls.ts."""

from __future__ import annotations

import os
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

CALL_BEGINS, CALL_ENDS = 0x7F5C0001, 0x7F5C0002
MIN_CALLS, MAX_CALLS = 2, 8
REPEAT_SECONDS = 0.1


def mark(descriptor: int) -> None:
    try:
        os.fsync(descriptor)
    except OSError:
        pass  # Only the valgrind tool gives the descriptor a meaning.


def repeat(call: Callable[[], bytes], path: str) -> bytes:
    """Returns the result of the last successful call. Only the first call must succeed."""
    pid, body = os.getpid(), b""
    durations: list[float] = []
    while len(durations) < (MAX_CALLS if sum(durations) < REPEAT_SECONDS else MIN_CALLS):
        mark(CALL_BEGINS)
        start = time.perf_counter()
        try:
            body = call()
        except BaseException:
            if not durations or os.getpid() != pid:
                raise
            break
        if os.getpid() != pid:
            return body
        durations.append(time.perf_counter() - start)
        mark(CALL_ENDS)
    with open(path, "w") as file:
        file.write(" ".join(map(str, durations)))
    return body
