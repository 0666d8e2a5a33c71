"""Reads the kernel's resctrl files, and runs the node with resctrl mounted."""

import ctypes
import os
import re
from contextlib import suppress
from pathlib import Path

from support import is_healthy, shell, wait_until

ROOT = Path("/sys/fs/resctrl")
DOMAINS = (0, 1)
ALL_WAYS = 0xFFFF
UNPARTITIONED = dict.fromkeys(DOMAINS, ALL_WAYS)
IN_MODIFY = 2


def start_node() -> None:
    shell("systemctl start fsched")
    wait_until("the node", is_healthy)


def groups() -> list[Path]:
    return [ROOT, *(schemata.parent for schemata in ROOT.glob("*/schemata"))]


def masks_of(group: Path) -> dict[int, int]:
    """Returns the group's mask on each domain."""
    pairs = re.findall(r"(\d+)=(\w+)", (group / "schemata").read_text())
    return {int(domain): int(mask, 16) for domain, mask in pairs}


def tasks_of(group: Path) -> set[str]:
    return set((group / "tasks").read_text().split())


def threads_of(pid: int) -> set[str]:
    return {task.name for task in Path(f"/proc/{pid}/task").iterdir()}


def group_of(pid: int) -> Path:
    """Fails unless all threads of the process are in one group."""
    [group] = [each for each in groups() if threads_of(pid) <= tasks_of(each)]
    return group


def domain_of(pid: int) -> int:
    """Fails unless the CPU affinity of all threads of the process is within one domain."""
    cpus = {cpu for thread in threads_of(pid) for cpu in os.sched_getaffinity(int(thread))}
    [domain] = {int(Path(f"/sys/devices/system/cpu/cpu{cpu}/cache/index3/id").read_text()) for cpu in cpus}
    return domain


def mask_of(pid: int) -> int:
    """Returns the ways that the process can fill."""
    return masks_of(group_of(pid))[domain_of(pid)]


def rivals_of(pid: int) -> list[Path]:
    """Returns the other groups that have threads and can fill a way of the process."""
    own, domain, mask = group_of(pid), domain_of(pid), mask_of(pid)
    return [each for each in groups() if each != own and masks_of(each)[domain] & mask and tasks_of(each)]


def await_all_ways() -> None:
    """Waits until the root group and every guaranteed class can fill the whole cache of each domain."""

    def is_restored() -> bool:
        with suppress(OSError):  # A group may be removed meanwhile.
            return all(masks_of(each) == UNPARTITIONED for each in (ROOT, *ROOT.glob("*-guaranteed-*")))
        return False

    wait_until("all ways to be returned", is_restored, seconds=120)


class MaskWrites:
    """Notices each write to the `schemata` file of an existing group, even one that is undone at once."""

    def __enter__(self) -> "MaskWrites":
        libc = ctypes.CDLL(None)
        self._events = libc.inotify_init1(os.O_NONBLOCK)
        for group in groups():
            assert libc.inotify_add_watch(self._events, bytes(group / "schemata"), IN_MODIFY) >= 0
        return self

    def __exit__(self, *error: object) -> None:
        os.close(self._events)

    def take(self) -> bool:
        """Returns whether a mask has been written since the previous call."""
        with suppress(BlockingIOError):
            return len(os.read(self._events, 1 << 20)) > 0
        return False
