"""Tests the paging of idle instances, in a guest with little memory."""

import statistics
import unittest
from pathlib import Path
from typing import Any

from support import cgroup_of, deploy, is_healthy, main_pid, request, shell, wait_until

MIB = 1024**2
HEAP_MIB = 96
LIMIT_MIB = 160
# Every fourth page, so that the kernel's own readahead finds few of them.
WORKING_SET = HEAP_MIB * MIB // 4096 // 4
HANDLER = f"""import os, resource, time
TOKEN = os.urandom(8).hex()
HEAP = bytearray(TOKEN.encode()) * ({HEAP_MIB * MIB} // 16)
counted = 0
more = []
def handler(event, context):
    global counted
    if "grow" in event:
        more.append(bytearray(b"x") * (event["grow"] * {MIB}))
        time.sleep(event["seconds"])
    intact = all(HEAP[at : at + 16] == TOKEN.encode() for at in range(0, len(HEAP), 4 * 4096))
    before, counted = counted, resource.getrusage(resource.RUSAGE_SELF).ru_majflt
    return {{"token": TOKEN, "intact": intact, "faults": counted - before}}
"""


def call(name: str, **event: int) -> Any:
    return request(f"/functions/{name}/invoke", event)


def instance_of(name: str) -> Any:
    [instance] = request(f"/functions/{name}/stats")["instances"]
    return instance


class Paging(unittest.TestCase):
    def test_three_times_the_memory_stays_ready(self) -> None:
        shell("systemctl start fsched")
        wait_until("the node", is_healthy)
        self.assertRegex(shell("fsched doctor --config /etc/fsched/config.json || true"), r"no\s+swap")
        shell("fallocate -l 4G /swapfile && chmod 600 /swapfile && mkswap /swapfile && swapon /swapfile")
        term = request("/cluster")["term"]

        total_mib = int(Path("/proc/meminfo").read_text().split()[1]) // 1024
        names = [f"f{at}" for at in range(3 * total_mib // HEAP_MIB + 1)]
        deploy("keyed", {"handler.py": HANDLER}, memory_bytes=LIMIT_MIB * MIB, secrets={"KEY": "aGlkZGVu"})
        keyed = call("keyed")["token"]
        tokens = []
        for name in names:
            kept = {"min_instances": 1} if name == names[0] else {}
            deploy(name, {"handler.py": HANDLER}, memory_bytes=LIMIT_MIB * MIB, max_instances=1, **kept)
            tokens.append(call(name)["token"])
        wait_until("a page-out", lambda: instance_of(names[1]).get("paged"))
        self.assertNotEqual(call("keyed")["token"], keyed, "an instance with secrets went to plain swap")
        self.assertNotIn("paged", instance_of(names[0]), "the oldest has --min-instances")
        self.assertGreater(instance_of(names[1])["memory_bytes"], HEAP_MIB * MIB)

        faults = []
        for _ in range(3):
            answers = [call(name) for name in names]
            self.assertEqual([each["token"] for each in answers], tokens, "a call started cold")
            self.assertTrue(all(each["intact"] for each in answers))
            faults.append([each["faults"] for each in answers])
        woken = [at for at, name in enumerate(names) if instance_of(name).get("wakes", 0) == 3]
        first, last = (statistics.median(each[at] for at in woken) for each in (faults[0], faults[-1]))
        print(f"\n{len(woken)} of {len(names)} woke thrice; major faults: {first} at first, {last} with prefetch")
        self.assertGreater(len(woken), len(names) / 4)
        self.assertLess(last, WORKING_SET / 4)
        self.assertRegex(shell("fsched instances"), r"paged +\d, last \d+ ms")

        # Emulation is too slow for three voters. What would cause their election is a daemon in swap.
        self.assertEqual(request("/cluster")["term"], term)
        self.assertEqual((cgroup_of(int(main_pid())) / "memory.swap.current").read_text(), "0\n")

        # Most of the heap stays in swap, so the cgroup's own limit is not reached.
        name = next(each for each in names if instance_of(each).get("paged"))
        self.assertTrue(call(name, grow=16, seconds=3)["intact"])
        self.assertRaisesRegex(OSError, "memory", call, name, grow=LIMIT_MIB - HEAP_MIB, seconds=60)
