"""Tests the CPU priority of calls in the cgroups that systemd delegates."""

import os
import signal
import time
import unittest
from contextlib import ExitStack
from pathlib import Path

from calls import HeldCall, deploy_held
from support import cgroup_of, is_healthy, main_pid, request, shell, wait_until


def is_low(pid: int) -> bool:
    return (cgroup_of(pid) / "cpu.idle").read_text() == "1\n"


def weight_of(pid: int) -> int:
    return int((cgroup_of(pid) / "cpu.weight").read_text())


def cpu_time(calls: list[HeldCall]) -> int:
    return sum(int((cgroup_of(call.pid) / "cpu.stat").read_text().split()[1]) for call in calls)


def compete(stack: ExitStack, prefix: str) -> tuple[HeldCall, list[HeldCall]]:
    """Holds a computing call of one tenant, and three of another on the same two CPUs."""

    def hold(tenant: str, name: str) -> HeldCall:
        return stack.enter_context(HeldCall(f"{prefix}-{name}", tenant=tenant, spin=True))

    wait_until("the node", is_healthy)
    for tenant, count in (("modest", 1), ("greedy", 8)):
        request(f"/tenants/{tenant}", {}, method="PUT")
        for index in range(count):
            deploy_held(f"{prefix}-{index}", tenant=tenant, time_limit_seconds=1800)
    modest = hold("modest", "0")
    rivals: list[HeldCall] = []
    for index in range(8):
        call = hold("greedy", str(index))
        if os.sched_getaffinity(call.pid) == os.sched_getaffinity(modest.pid):
            rivals.append(call)
        if len(rivals) == 3:
            return modest, rivals
    raise AssertionError("the calls were not spread over the domains")


class Priority(unittest.TestCase):
    def test_best_effort_runs_yield_to_calls(self) -> None:
        wait_until("the node", is_healthy)
        for name in ("batch", "urgent"):
            deploy_held(name)
        with HeldCall("batch", "?durable=true") as run:
            with HeldCall("urgent") as call:
                wait_until("the run to be lowered", lambda: is_low(run.pid), seconds=60)
                self.assertFalse(is_low(call.pid))
                # The kernel compares a group only with its siblings.
                self.assertEqual(cgroup_of(run.pid).parent, cgroup_of(call.pid).parent)
                self.assertIn("fsched.service", cgroup_of(run.pid).parts)

    def test_call_with_a_target_and_the_daemon_get_more_weight(self) -> None:
        wait_until("the node", is_healthy)
        self.assertEqual(request("/healthz")["limits"]["shares"], "cgroup")
        deploy_held("target", max_slowdown=1.1)
        with HeldCall("target") as call:
            wait_until("the weight of the call", lambda: weight_of(call.pid) > 5000, seconds=60)
            self.assertGreater(weight_of(int(main_pid())), 500)

    def test_tenants_share_cpus_equally_however_many_functions_they_have(self) -> None:
        with ExitStack() as stack:
            modest, rivals = compete(stack, "share")
            wait_until("lower weights", lambda: all(weight_of(call.pid) < 50 for call in rivals), seconds=120)
            before = cpu_time([modest]), cpu_time(rivals)
            time.sleep(30)
            own, others = cpu_time([modest]) - before[0], cpu_time(rivals) - before[1]
            print(f"one function beside three of another tenant got {own / (own + others):.2f} of the CPU time")
            self.assertGreater(own / (own + others), 0.4)

    def test_daemon_that_is_killed_during_a_pause_leaves_no_process(self) -> None:
        # These calls fail with their node, so the stack is never closed.
        _, rivals = compete(ExitStack(), "pause")
        groups, daemon = [cgroup_of(call.pid) for call in rivals], int(main_pid())

        def is_stopped_in_pause() -> bool:
            # Emulation shows no cache sensitivity, but the node also pauses a tenant that weights cannot hold back.
            for _ in range(100):
                for group in groups:
                    (group / "cpu.weight").write_text("10000")
                time.sleep(0.02)
            os.kill(daemon, signal.SIGSTOP)
            time.sleep(0.2)
            if any("frozen 1" in (group / "cgroup.events").read_text() for group in groups):
                return True
            os.kill(daemon, signal.SIGCONT)
            return False

        self.addCleanup(wait_until, "the node", is_healthy)
        self.addCleanup(shell, "systemctl restart fsched")
        try:
            wait_until("a pause", is_stopped_in_pause, seconds=300)
        finally:
            os.kill(daemon, signal.SIGKILL)
        wait_until("the end", lambda: not any(Path(f"/proc/{call.pid}").exists() for call in rivals), seconds=120)
