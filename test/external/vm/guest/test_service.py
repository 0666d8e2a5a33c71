"""Tests the installed Debian package under its systemd unit. The tests run in alphabetical order."""

import json
import unittest
from pathlib import Path
from typing import Any

from calls import deploy_held, find_process
from support import cgroup_of, deploy, is_healthy, main_pid, request, run, shell, submit, wait_until, wheel

MIB = 1 << 20
UNIT_GROUP = Path("/sys/fs/cgroup/system.slice/fsched.service")


def setUpModule() -> None:
    wait_until("the node", is_healthy)
    deploy("workload", {"handler.py": Path(__file__).with_name("workload.py").read_text()})


class Service(unittest.TestCase):
    def value_of(self, name: str, event: dict[str, Any], **options: int) -> Any:
        result = run(name, event, **options)
        self.assertEqual(result["state"], "succeeded", result)
        isolation = result["isolation"]
        self.assertEqual([isolation[key] for key in ("limits", "sandbox", "seccomp")], ["cgroup", "launcher", True])
        return result["value"]

    def assert_memory_is_limited(self) -> None:
        pid = main_pid()
        result = run("workload", {"mib": 2000}, memory_bytes=64 * MIB)
        self.assertEqual([result["state"], result["isolation"]["limits"]], ["failed", "cgroup"])
        self.assertRegex(result["error"], "64 MiB.*raise --memory ")
        self.assertEqual(self.value_of("workload", {"mib": 20}, memory_bytes=64 * MIB)["mib"], 20)
        self.assertEqual(main_pid(), pid)

    def test_cgroups_hold_a_deployed_handler(self) -> None:
        self.assertIn("nsdelegate", shell("findmnt /sys/fs/cgroup"))
        limits = ("memory", "cpus", "processes", "priority", "shares")
        reported = request("/healthz")["limits"]
        self.assertRegex(reported.pop("no_paging"), "^the machine has no swap")
        self.assertEqual(reported, {**dict.fromkeys(limits, "cgroup"), "cache_time_sharing": True})
        self.assertEqual(self.value_of("workload", {})["cgroup"], "0::/\n")

    def test_cpu_limit(self) -> None:
        self.assertLess(self.value_of("workload", {"seconds": 8}, cpus=1)["cpus"], 1.25)

    def test_dependencies_from_a_local_npm_package(self) -> None:
        files = {
            "index.js": "exports.handler = async () => require('answer');",
            "package.json": '{"dependencies": {"answer": "file:answer"}}',
            "answer/package.json": '{"name": "answer", "version": "1.0.0", "main": "value.json"}',
            "answer/value.json": "43",
        }
        deploy("with-npm", files)
        self.assertEqual(self.value_of("with-npm", {}), 43)

    def test_dependencies_from_a_local_wheel(self) -> None:
        files = {
            "handler.py": "import answer\ndef handler(event, context):\n    return answer.VALUE\n",
            "requirements.txt": "--no-index\n--find-links wheels\nanswer\n",
            "wheels/answer-1.0-py3-none-any.whl": wheel("answer", "VALUE = 42\n"),
        }
        deploy("with-wheel", files)
        self.assertEqual(self.value_of("with-wheel", {}), 42)

    def test_doctor_finds_the_node(self) -> None:
        findings = {each["what"]: each for each in json.loads(shell("fsched doctor --json"))["findings"]}
        self.assertIn("/var/lib/fsched/node", findings["data directory"]["message"])
        self.assertIn(f"process {main_pid()}", findings["data directory"]["message"])
        self.assertIn("the running node limits", findings["cgroups"]["message"])

    def test_doctor_spares_another_node(self) -> None:
        output = shell("! fsched doctor --data-dir /tmp/other")
        self.assertIn("in use by another fsched node", output)
        self.assertNotIn("kill", output)
        self.assertRegex(output, "cgroups +missing")

    def test_journal_priorities_and_reload(self) -> None:
        config = Path("/etc/fsched/config.json")
        # This option needs a restart, so reloading it logs a warning.
        config.write_text(json.dumps({**json.loads(config.read_text()), "diskLimit": "2GiB"}))
        shell("systemctl reload fsched")
        wait_until("the warning", lambda: "needRestart" in shell("journalctl --all -u fsched"))
        entries = [json.loads(line) for line in shell(f"journalctl --all -o json _PID={main_pid()}").splitlines()]
        records = [each for each in entries if each["MESSAGE"].startswith('{"level"')]
        seen = {(json.loads(each["MESSAGE"])["level"], each["PRIORITY"]) for each in records}
        self.assertEqual(seen - {(50, "3")}, {(30, "6"), (40, "4")})

    def test_memory_limit(self) -> None:
        self.assert_memory_is_limited()

    def test_restart(self) -> None:
        shell("systemctl set-property --runtime fsched MemoryMax=2G && systemctl restart fsched")
        wait_until("the node", is_healthy)
        self.assert_memory_is_limited()
        self.assertEqual(request("/cluster")["members"][0]["memory_bytes"], 2048 * MIB)

    def test_restart_after_a_crash(self) -> None:
        deploy_held("crashed")
        run_id = submit("crashed", {"tag": "before-crash"}, cpus=1)
        wait_until("the run", lambda: find_process("before-crash") is not None)
        group = cgroup_of(find_process("before-crash"))
        self.assertEqual(group.parent.parent, UNIT_GROUP)
        self.assertEqual((group / "cpu.max").read_text(), "100000 100000\n")
        pid = main_pid()
        self.assertNotEqual(pid, "0", "the node has exited")
        shell(f"kill -KILL {pid}")
        wait_until("a new process", lambda: main_pid() not in ("0", pid) and is_healthy())
        self.assertFalse(group.exists())
        shell(f"fsched cancel {run_id}")
        self.assert_memory_is_limited()

    def test_support_bundle_finds_the_node(self) -> None:
        self.assertEqual(json.loads(shell("fsched support-bundle /tmp/bundle.tgz --json"))["missing"], {})
        lines = shell("tar -xzOf /tmp/bundle.tgz fsched-support/log.ndjson").splitlines()
        messages = [json.loads(line).get("msg") for line in lines]
        self.assertRegex(messages[0], "^Starting fsched")
        self.assertIn("programs are isolated", messages)

    def test_unprivileged_service(self) -> None:
        shell("systemctl stop fsched && chown -R nobody: /var/lib/fsched")
        self.addCleanup(shell, "systemctl stop plain && chown -R root: /var/lib/fsched && systemctl start fsched")
        start = "fsched start --config /etc/fsched/config.json"
        shell(f"systemd-run --unit plain --uid nobody --property Delegate=yes {start}")
        wait_until("the node", is_healthy)
        self.assert_memory_is_limited()
