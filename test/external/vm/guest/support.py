"""Drives the installed node. Most requests use REST, because the CLI starts slowly under emulation."""

import io
import json
import subprocess
import time
import urllib.error
import urllib.request
import zipfile
from pathlib import Path
from typing import Any, Callable

API = "http://127.0.0.1:8200"
CONFIG = Path("/etc/fsched/config.json")
PATIENCE_SECONDS = 1800


def shell(command: str) -> str:
    done = subprocess.run(command, shell=True, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, f"{command} exited with {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout.strip()


def request(path: str, body: Any = None, tenant: str = "default", method: str | None = None) -> Any:
    is_raw = isinstance(body, bytes)
    data = body if is_raw or body is None else json.dumps(body).encode()
    headers = {"content-type": "application/octet-stream" if is_raw else "application/json"}
    call = urllib.request.Request(API + path, data, {**headers, "fsched-tenant": tenant}, method=method)
    try:
        with urllib.request.urlopen(call, timeout=PATIENCE_SECONDS) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        raise OSError(f"{path}: {error.read().decode()}") from None


def wait_until(what: str, condition: Callable[[], bool], seconds: int = PATIENCE_SECONDS) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(1)


def is_healthy() -> bool:
    try:
        return request("/healthz")["status"] == "ok"
    except OSError:
        return False


def restart(config: str) -> None:
    CONFIG.write_text(config)
    shell("systemctl restart fsched")
    wait_until("the node", is_healthy)


def main_pid() -> str:
    return shell("systemctl show --value --property MainPID fsched")


def cgroup_of(pid: int) -> Path:
    return Path("/sys/fs/cgroup" + Path(f"/proc/{pid}/cgroup").read_text().strip().removeprefix("0::"))


def zipped(files: dict[str, str | bytes]) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return buffer.getvalue()


def deploy(name: str, files: dict[str, str | bytes], tenant: str = "default", **config: Any) -> dict[str, Any]:
    """`config` has fields of fsched.json."""
    code = {"sha256": request("/files", zipped(files), tenant)["sha256"], "file_name": "code.zip"}
    return request("/functions", {"name": name, "time_limit_seconds": 300, **code, **config}, tenant)


def submit(name: str, event: dict[str, Any], **options: int) -> str:
    return request("/submit", {"function_name": name, "parameters": event, **options})["run_id"]


def run(name: str, event: dict[str, Any], **options: int) -> Any:
    path = f"/runs/{submit(name, event, **options)}"
    wait_until(path, lambda: request(path)["state"] in ("succeeded", "failed", "timed_out"))
    return request(path)["result"]


def wheel(name: str, source: str) -> bytes:
    """Returns version 1.0 of a package with one module."""
    info = f"{name}-1.0.dist-info"
    return zipped(
        {
            f"{name}.py": source,
            f"{info}/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: 1.0\n",
            f"{info}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
            f"{info}/RECORD": "",
        }
    )
