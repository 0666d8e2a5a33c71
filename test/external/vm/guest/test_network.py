"""Tests tenants' network rules under the systemd unit, with Debian's kernel and firewall service."""

import json
import unittest
from pathlib import Path

from support import CONFIG, restart, shell

RESOLVERS = Path("/etc/resolv.conf")


class Network(unittest.TestCase):
    def test_matrix_survives_a_firewall_reload_and_a_killed_daemon(self) -> None:
        original = CONFIG.read_text()
        self.addCleanup(restart, original)
        self.addCleanup(RESOLVERS.write_text, RESOLVERS.read_text())
        RESOLVERS.write_text("nameserver 127.0.0.53\n")
        # The workers of these tenants would disturb later tests.
        self.addCleanup(shell, "systemctl stop fsched && rm -r /var/lib/fsched/network")
        restart(json.dumps({**json.loads(original), "dataDir": "/var/lib/fsched/network"}))
        shell("/usr/lib/fsched/bin/node /mnt/network-guest.mjs")
