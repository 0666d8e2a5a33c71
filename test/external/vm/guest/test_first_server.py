"""Follows docs/start/first-server.md literally, on a machine without fsched, and then the manual's restore."""

import re
import ssl
import subprocess
import unittest
import urllib.error
import urllib.request
from pathlib import Path

from outside import AUTHORITY, NAMES, S3_PORT, SERVER, STORE, WEB
from support import CONFIG, is_healthy, request, shell, wait_until

HERE = Path(__file__).parent
OUTSIDE = Path("/var/tmp/outside")
HOME = Path("/var/tmp/first-server")
CERTIFICATE = OUTSIDE / "cert.pem"
TRUSTED = Path("/usr/local/share/ca-certificates/outside.crt")
PASSWORD = "correct horse battery staple\n"
APPLICATION = {
    "Procfile": "web: python3 server.py\n",
    "tasks.py": """
from pathlib import Path
Path("data/tasks").write_text("tasks have run")
""",
    "server.py": """
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

class Shop(BaseHTTPRequestHandler):
    def do_GET(self):
        body = b" ".join([b"shop", *(path.read_bytes() for path in Path("data").glob("tasks"))])
        self.send_response(500 if Path("data/broken").exists() else 200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Shop).serve_forever()
""",
}


def start_outside(case: unittest.TestCase) -> None:
    """Gives the machine an internet with three services, whose certificate it trusts."""
    hosts = Path("/etc/hosts")
    case.addCleanup(hosts.write_text, hosts.read_text())
    entries = {**NAMES, "shop.example.com": SERVER}
    hosts.write_text(hosts.read_text() + "".join(f"{address} {name}\n" for name, address in entries.items()))
    OUTSIDE.mkdir()
    names = ",".join(f"DNS:{name}" for name in NAMES)
    shell(
        f"""set -e; cd {OUTSIDE}
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout key.pem -out cert.pem \
          -subj /CN=outside -addext subjectAltName={names}
        cp cert.pem {TRUSTED}; update-ca-certificates
        systemctl set-environment NODE_EXTRA_CA_CERTS={CERTIFICATE}
        ip netns add outside; ip link add inside type veth peer name outside netns outside
        ip address add {SERVER}/24 dev inside; ip link set inside up
        for address in {WEB} {STORE}; do ip -n outside address add $address/24 dev outside; done
        ip -n outside link set outside up; ip -n outside link set lo up
        cp {HERE}/weed .
        systemd-run --unit outside --same-dir ip netns exec outside python3 -B {HERE}/outside.py ./weed"""
    )
    case.addCleanup(
        shell,
        f"""systemctl stop outside; systemctl unset-environment NODE_EXTRA_CA_CERTS
        ip link delete inside; ip netns delete outside; rm {TRUSTED}; update-ca-certificates""",
    )
    sockets = "ip netns exec outside ss --listening --tcp --numeric"
    wait_until("the outside", lambda: all(f":{port} " in shell(sockets) for port in (443, 14000, S3_PORT)))


def reinstall() -> None:
    shell(f"dpkg --purge fsched; rm -rf /var/lib/fsched; dpkg --install {HERE}/fsched_*.deb")
    wait_until("the node", is_healthy)


def read(url: str, trust: ssl.SSLContext) -> tuple[int, str, str]:
    try:
        with urllib.request.urlopen(url, context=trust) as response:
            return response.status, response.url, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, url, ""


class FirstServer(unittest.TestCase):
    def follow(self, commands: str) -> None:
        done = subprocess.run(
            ["bash", "-ec", commands],
            cwd=HOME,
            env={"PATH": "/usr/sbin:/usr/bin", "HOME": "/root", "AWS_EC2_METADATA_DISABLED": "true"},
            input=PASSWORD,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        print(f"\n$ {commands}{done.stdout}", flush=True)
        self.assertEqual(done.returncode, 0)

    def restore(self, browser: ssl.SSLContext) -> None:
        """Loses the machine, and gets the site back with the commands of docs/operate/backup.md."""
        section = (HERE / "backup.md").read_text().split("## Restoring the cluster")[1].split("\n#")[0]
        restoring, promoting = re.findall(r"^```sh\n(.*?)^```$", section, re.S | re.M)
        shell("dpkg --purge fsched; rm -rf /var/lib/fsched /etc/fsched")
        (HOME / "backup-password").write_text(PASSWORD)
        self.follow(restoring)

        def is_served() -> bool:
            try:
                return read("https://shop.example.com", browser)[2] == "shop tasks have run"
            except OSError:
                return False

        wait_until("the restored site", is_served)
        self.follow(promoting)
        # The service starts in the same way after a reboot.
        self.assertEqual(shell("systemctl is-enabled fsched"), "enabled")
        shell("systemctl restart fsched")
        wait_until("the site after a restart", is_served)
        self.assertEqual(request("/backups/plan")["warning"], None)

    def test_eight_steps_give_https_a_schedule_notifications_and_backups_that_restore(self) -> None:
        guide = (HERE / "first-server.md").read_text()
        *steps, (_, second_deploy) = re.findall(r"^```(sh|json)\n(.*?)^```$", guide, re.S | re.M)
        self.assertLessEqual(len(steps), 8)
        shell("dpkg --purge fsched")
        self.addCleanup(reinstall)
        start_outside(self)
        (HOME / "shop").mkdir(parents=True)
        for name, source in APPLICATION.items():
            (HOME / "shop" / name).write_text(source)
        shell(f"cp {HERE}/fsched_*.deb {HOME}")

        for language, text in steps:
            if language == "json":
                CONFIG.write_text(text)
                continue
            self.assertNotRegex(text.replace("\\\n", "").strip(), r"[\n;&|]", "a step is one command")
            self.follow(text)
            wait_until("the node", is_healthy)

        root = read(f"https://{AUTHORITY}:15000/roots/0", ssl.create_default_context(cafile=CERTIFICATE))[2]
        browser = ssl.create_default_context(cadata=root)
        wait_until("the scheduled command", lambda: "tasks" in read("https://shop.example.com", browser)[2])
        self.assertEqual(
            read("http://shop.example.com/", browser), (200, "https://shop.example.com/", "shop tasks have run")
        )
        (HOME / "shop" / "server.py").write_text(APPLICATION["server.py"] + "# A change.\n")
        self.follow(second_deploy)
        self.assertEqual(read("https://shop.example.com", browser)[2], "shop tasks have run")
        snapshots = shell(
            f"AWS_ACCESS_KEY_ID=KEY AWS_SECRET_ACCESS_KEY=SECRET RESTIC_PASSWORD='{PASSWORD.strip()}' "
            "AWS_EC2_METADATA_DISABLED=true restic --repo s3:https://s3.example.org/backups/fsched snapshots"
        )
        self.assertIn("default_shop-data.tar", snapshots)
        # An emulated CPU is slow enough to count as overloaded.
        reasons = request("/cluster")["health"]["reasons"]
        self.assertEqual([reason for reason in reasons if "it is overloaded" not in reason], [])

        messages = OUTSIDE / "messages"
        self.assertRegex(messages.read_text(), "^/TOPIC fsched cluster .* will report problems here\n")
        self.assertNotIn("shop", messages.read_text())
        shell("fsched backups now")
        self.restore(browser)
        shell("fsched exec shop -- touch data/broken")

        def is_reported() -> bool:
            self.assertEqual(read("https://shop.example.com", browser)[0], 500)
            return "problem with function shop" in messages.read_text()

        wait_until("the notification", is_reported)
        print(messages.read_text(), flush=True)
