"""Samples of live work on Debian's kernel, which tracks soft-dirty bits."""

import unittest
from typing import Any

from support import deploy, is_healthy, request, wait_until

SCANNER = """
data = bytearray(b"x") * (3 << 20)

def handler(event):
    return sum(data.find(b"y") for _ in range(50))
"""

# Only a write to the old table keeps each new object alive, so a lost soft-dirty bit frees it.
COLLECTED = """
import ctypes, time
gc = ctypes.CDLL("libgc.so.1")
gc.GC_malloc.restype = gc.GC_malloc_uncollectable.restype = ctypes.c_void_p
gc.GC_init()
gc.GC_enable_incremental()
SLOTS, STRIDE = 512, 512
table = (ctypes.c_void_p * (SLOTS * STRIDE)).from_address(gc.GC_malloc_uncollectable(8 * SLOTS * STRIDE))

def handler(event):
    for slot in range(SLOTS):
        table[slot * STRIDE] = address = gc.GC_malloc(64)
        ctypes.c_long.from_address(address).value = slot + 1
    time.sleep(1)
    for _ in range(30000):
        gc.GC_malloc(64)
    lost = sum(ctypes.c_long.from_address(table[slot * STRIDE]).value != slot + 1 for slot in range(SLOTS))
    return {"lost": lost, "uses_soft_dirty": gc.GC_is_incremental_mode() == 1 and gc.GC_incremental_protection_needs() == 0}
"""


def need_of(task: dict[str, Any]) -> dict[str, Any]:
    return request(f"/predictor/explain?task_id={task['task_id']}&input_size=0")["cache_need"]


def setUpModule() -> None:
    wait_until("the node", is_healthy)


class Observation(unittest.TestCase):
    def test_calls_show_the_footprint(self) -> None:
        task = deploy("scanner", {"handler.py": SCANNER})

        def is_observed() -> bool:
            self.assertEqual(request("/functions/scanner/invoke", {}), -50)
            return need_of(task)["observed"] is not None

        wait_until("a prediction", is_observed, seconds=600)
        self.assertGreater(need_of(task)["observed"]["footprint_bytes"], 2 << 20)

    def test_incremental_boehm_gc_loses_no_object(self) -> None:
        task = deploy("collected", {"handler.py": COLLECTED})

        def is_spared() -> bool:
            self.assertEqual(request("/functions/collected/invoke", {}), {"lost": 0, "uses_soft_dirty": True})
            return need_of(task)["obstacle"] == "unreadable"

        wait_until("the samples", is_spared, seconds=600)
