"""Checks where calls run against the kernel's own resctrl files. Groups and masks are real; no cache is partitioned."""

import functools
import os
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Callable

from calls import HeldCall, deploy_held, find_process, invoke
from resctrl import (
    ALL_WAYS,
    DOMAINS,
    ROOT,
    UNPARTITIONED,
    MaskWrites,
    await_all_ways,
    domain_of,
    group_of,
    groups,
    mask_of,
    masks_of,
    rivals_of,
    start_node,
    tasks_of,
)
from support import main_pid, request, shell, wait_until

RESERVE_WAYS = 2
# Several times as long as a guaranteed class keeps unused ways.
STEADY_SECONDS = 15
# On a stalled machine, a call that has waited this long for a mask write starts without its guarantee.
MAX_CALL_DELAY_MS = 2000


@functools.cache
def function(name: str, **config: float) -> str:
    """Deploys and loads a function once, and returns its name."""
    deploy_held(name, **config)
    invoke(name, {})
    return name


def single() -> str:
    """A guaranteed function with one process. It has no curve, so a call needs all allocatable ways."""
    return function("single", max_slowdown=1.05, max_instances=1)


def benchmarked_in(tenant: str) -> None:
    """Deploys a function with a curve. The curve is noise here, but with such a high limit a call needs one way."""
    request(f"/tenants/{tenant}", {}, method="PUT")
    # A second process, which a slow call may cause, would rightly share the tenant's group.
    task = deploy_held("benchmarked", tenant=tenant, max_slowdown=100, max_instances=1)
    benchmark = {"task_id": task["task_id"], "command": "python3", "parameters": {"input_size": 1}}
    request("/controller/task/benchmark", {**benchmark, "profiler": "resctrl", "executions": 2}, tenant)


def milliseconds(action: Callable[[], object]) -> float:
    start = time.perf_counter()
    action()
    return 1000 * (time.perf_counter() - start)


def setUpModule() -> None:
    # These tests rely on a function without a curve needing all ways.
    shell("systemctl set-environment FSCHED_OBSERVE=off")
    shell(f"systemctl stop fsched && mount -t resctrl resctrl {ROOT}")
    start_node()


def tearDownModule() -> None:
    shell("systemctl unset-environment FSCHED_OBSERVE")
    shell(f"systemctl stop fsched && umount {ROOT}")
    start_node()


class Resctrl(unittest.TestCase):
    def setUp(self) -> None:
        await_all_ways()

    def assert_reports(self, call: HeldCall, mask: int, cache_class: str, enforcement: str) -> None:
        expected = {"class": cache_class, "ways": str(mask.bit_count()), "mask": f"{mask:x}"}
        self.assertEqual(call.cache, {**expected, "enforcement": enforcement})

    def exclusive_mask(self, call: HeldCall) -> int:
        self.assertRegex(group_of(call.pid).name, r"^fsched-\w{8}-guaranteed-\w{8}-class$")
        self.assertEqual(rivals_of(call.pid), [])
        return mask_of(call.pid)

    def timed_call(self, name: str, cache_class: str) -> float:
        """Returns the latency in milliseconds."""
        cache: dict[str, str] = {}
        latency = milliseconds(lambda: cache.update(invoke(name, {})))
        if latency < MAX_CALL_DELAY_MS:
            self.assertEqual(cache["class"], cache_class, (cache, latency))
        return latency

    def test_best_effort_run_leaves_the_ways_and_returns(self) -> None:
        name = function("beside-run", max_slowdown=1.05)
        deploy_held("batch")
        with HeldCall("batch", "?durable=true") as run:
            before = mask_of(run.pid)
            with HeldCall(name) as first, HeldCall(name) as second:
                [call] = [each for each in (first, second) if domain_of(each.pid) == domain_of(run.pid)]
                taken = self.exclusive_mask(call)
                self.assertNotEqual(group_of(run.pid), ROOT)
                self.assertNotEqual(before & taken, 0)
                self.assertEqual(mask_of(run.pid) & taken, 0)
            self.assert_reports(call, taken, "guaranteed", "enforced")
            wait_until("the run to get its ways back", lambda: mask_of(run.pid) & taken != 0, seconds=120)

    def test_calls_of_quiet_functions_keep_all_ways_and_their_group(self) -> None:
        # More functions than CPUs, with pauses in which a reservation per instance would be released.
        places: dict[str, set[tuple[int, Path]]] = {f"quiet-{index}": set() for index in range(4)}
        for name in places:
            deploy_held(name)
        for pause in (0, 7, 7):
            time.sleep(pause)
            for name in places:
                with HeldCall(name) as call:
                    group, mask = group_of(call.pid), mask_of(call.pid)
                self.assertEqual(mask, ALL_WAYS, name)
                self.assert_reports(call, mask, "shared", "shared")
                places[name].add((call.pid, group))
        self.assertEqual([len(each) for each in places.values()], [1] * len(places), places)

    def test_concurrent_best_effort_calls_use_both_domains(self) -> None:
        deploy_held("computes")
        with HeldCall("computes", spin=True) as first, HeldCall("computes", spin=True) as second:
            self.assertCountEqual([domain_of(first.pid), domain_of(second.pid)], DOMAINS)

    def test_concurrent_guaranteed_calls_use_both_domains(self) -> None:
        name, other = function("concurrent", max_slowdown=1.05), function("neighbour")
        with HeldCall(name) as first, HeldCall(name) as second, HeldCall(other) as neighbour:
            self.assertCountEqual([domain_of(first.pid), domain_of(second.pid)], DOMAINS)
            self.assertEqual(group_of(first.pid), group_of(second.pid))
            masks = {call: self.exclusive_mask(call) for call in (first, second)}
            left = mask_of(neighbour.pid)
        for call, mask in masks.items():
            self.assert_reports(call, mask, "guaranteed", "enforced")
        self.assertEqual(left.bit_count(), RESERVE_WAYS)
        self.assert_reports(neighbour, left, "shared", "shared")
        await_all_ways()

    def test_cost_of_a_mask_write(self) -> None:
        # The best-effort function shows what the pause before a call costs by itself.
        names = {"guaranteed": single(), "shared": function("neighbour")}
        times: dict[str, list[list[float]]] = {cache_class: [] for cache_class in names}
        for _ in range(9):
            for cache_class, name in names.items():
                await_all_ways()
                time.sleep(2)
                with MaskWrites() as writes:
                    times[cache_class].append([self.timed_call(name, cache_class) for _ in range(2)])
                    self.assertEqual(writes.take(), cache_class == "guaranteed")

        # The node would react to a group of another program.
        shell("systemctl stop fsched")
        self.addCleanup(start_node)
        group = ROOT / "timed"
        group.mkdir()
        self.addCleanup(group.rmdir)
        with open(group / "schemata", "wb", buffering=0) as file:
            lines = [b"L3:0=ff;1=ffff\n", b"L3:0=fff;1=ffff\n"] * 100
            raw = [milliseconds(lambda: os.write(file.fileno(), line)) for line in lines]
        self.assertEqual(masks_of(group), {0: 0xFFF, 1: ALL_WAYS})

        (grows, holds), (first, second) = ([median(each) for each in zip(*pairs)] for pairs in times.values())
        print(
            "\nMedians in SOFTWARE EMULATION, which say little about hardware:",
            f"  one write to schemata: {median(raw):.2f} ms",
            f"  a guaranteed call that grows its class: {grows:.1f} ms; the next call: {holds:.1f} ms",
            f"  a best-effort call after a similar pause: {first:.1f} ms; the next call: {second:.1f} ms",
            sep="\n",
            flush=True,
        )

    def test_crash_and_stop_leave_no_group(self) -> None:
        with ThreadPoolExecutor(1) as pool:
            # This call fails with its node.
            pool.submit(invoke, single(), {"tag": "in-partition"})
            wait_until("the call", lambda: find_process("in-partition") is not None)
            group, root_masks = group_of(find_process("in-partition")), masks_of(ROOT)
            shell(f"kill -KILL {main_pid()} && systemctl stop fsched")
        self.addCleanup(start_node)
        # The node would load its recent functions again, and they would need ways during the next tests.
        Path("/var/lib/fsched/node/recent-functions.json").unlink(missing_ok=True)
        self.assertNotEqual(group, ROOT)
        self.assertNotEqual(root_masks, UNPARTITIONED)
        self.assertEqual([groups(), masks_of(ROOT)], [[ROOT], UNPARTITIONED])

    def test_foreign_group_with_a_thread_or_a_cpu_ends_the_guarantee(self) -> None:
        def await_enforcement(wanted: str) -> None:
            wait_until(f"a call that is {wanted}", lambda: invoke(single(), {})["enforcement"] == wanted, seconds=120)

        group, sleeper = ROOT / "theirs", subprocess.Popen(["sleep", "infinity"])
        self.addCleanup(sleeper.wait)
        self.addCleanup(sleeper.kill)
        group.mkdir()
        self.addCleanup(group.rmdir)
        await_enforcement("enforced")
        for file, members in (("tasks", str(sleeper.pid)), ("cpus_list", (ROOT / "cpus_list").read_text())):
            (group / file).write_text(members)
            await_enforcement("shared")
            with HeldCall(single()) as call:
                self.assertNotEqual(mask_of(call.pid) & masks_of(group)[domain_of(call.pid)], 0)
            self.assertEqual(call.cache["enforcement"], "shared")
            (ROOT / file).write_text(members)
            await_enforcement("enforced")

    def test_guaranteed_call_has_exclusive_ways_on_its_domain_only(self) -> None:
        invoke(single(), {})
        await_all_ways()
        with HeldCall(single()) as call:
            mask, own, domain = self.exclusive_mask(call), group_of(call.pid), domain_of(call.pid)
            self.assertEqual(masks_of(own), {**UNPARTITIONED, domain: mask})
            self.assertEqual(masks_of(ROOT), {**UNPARTITIONED, domain: ALL_WAYS & ~mask})
            self.assertNotIn(main_pid(), tasks_of(own))
        self.assertEqual(mask.bit_count(), ALL_WAYS.bit_count() - RESERVE_WAYS)
        self.assert_reports(call, mask, "guaranteed", "enforced")
        await_all_ways()
        self.assertEqual(group_of(call.pid), own, "the process stays in its class")

    def test_steady_calls_write_no_mask(self) -> None:
        name = single()
        await_all_ways()
        with MaskWrites() as writes:
            invoke(name, {})
            self.assertTrue(writes.take())
            # A stalled machine interrupts the calls, and the class then rightly shrinks. The period starts again.
            start = written = time.monotonic()
            while time.monotonic() - written < STEADY_SECONDS:
                self.timed_call(name, "guaranteed")
                if writes.take():
                    written = time.monotonic()
                self.assertLess(written - start, 4 * STEADY_SECONDS, "masks are written again and again")

    def test_tenants_get_disjoint_ways(self) -> None:
        # With more tenants than domains, two must share a domain.
        tenants = ("red", "green", "blue")
        for tenant in tenants:
            benchmarked_in(tenant)
            is_sized = lambda: invoke("benchmarked", {}, tenant=tenant)["ways"] == "2"
            explained = request("/predictor/explain?function=benchmarked&input_size=1", tenant=tenant)
            wait_until(f"a need from the curve in {explained}", is_sized, seconds=120)
        await_all_ways()
        with ExitStack() as stack:
            calls = [stack.enter_context(HeldCall("benchmarked", tenant=each)) for each in tenants]
            self.assertEqual(len({group_of(call.pid) for call in calls}), len(tenants))
            masks = {call: self.exclusive_mask(call) for call in calls}
            for call in calls:
                members = {Path(f"/proc/{tid}/cgroup").read_text() for tid in tasks_of(group_of(call.pid))}
                self.assertEqual(len(members), 1, f"the group has threads of other programs: {members}")
        for call, mask in masks.items():
            self.assertEqual(mask.bit_count(), 2, "the need and one spare way")
            self.assert_reports(call, mask, "guaranteed", "enforced")
        await_all_ways()
