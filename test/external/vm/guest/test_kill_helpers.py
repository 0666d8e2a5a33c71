"""Debian 12's kernel treats an exec under no_new_privs differently from recent kernels, on which unit tests may run."""

import json
import unittest

from support import shell


class KillHelpers(unittest.TestCase):
    def test_helpers_spare_the_processes_of_root(self) -> None:
        confined = "unshare --pid --fork --mount-proc --kill-child setpriv --no-new-privs --"
        for helper in ("shell", "protected"):
            survivors = shell(f"{confined} /usr/lib/fsched/bin/node /mnt/user-killer-host.mjs {helper}")
            self.assertEqual(json.loads(survivors), {"reached": True, "own": False, "root": True})
