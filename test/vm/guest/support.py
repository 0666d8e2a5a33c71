"""Drives the installed node. Most requests use REST, because the CLI starts slowly under emulation."""

import io
import json
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
import zipfile
from pathlib import Path
from typing import Any, Callable

PATIENCE_SECONDS = 1800


def shell(command: str) -> str:
    done = subprocess.run(command, shell=True, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, f"{command} exited with {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout.strip()


def request(path: str, body: Any = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    call = urllib.request.Request(f"http://127.0.0.1:8200{path}", data, {"content-type": "application/json"})
    try:
        with urllib.request.urlopen(call, timeout=PATIENCE_SECONDS) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        raise OSError(f"{path}: {error.read().decode()}") from None


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(1)


def is_healthy() -> bool:
    try:
        return request("/healthz")["status"] == "ok"
    except OSError:
        return False


def main_pid() -> str:
    return shell("systemctl show --value --property MainPID fsched")


def deploy(name: str, files: dict[str, str | bytes]) -> None:
    with tempfile.TemporaryDirectory() as directory:
        for file, content in files.items():
            path = Path(directory, file)
            path.parent.mkdir(exist_ok=True)
            path.write_bytes(content.encode() if isinstance(content, str) else content)
        shell(f"fsched deploy {directory} --name {name} --time-limit 5m --timeout 30m")


def submit(name: str, event: dict[str, Any], **options: int) -> str:
    return request("/submit", {"function_name": name, "parameters": event, **options})["run_id"]


def run(name: str, event: dict[str, Any], **options: int) -> Any:
    path = f"/runs/{submit(name, event, **options)}"
    wait_until(path, lambda: request(path)["state"] in ("succeeded", "failed", "timed_out"))
    return request(path)["result"]


def wheel(name: str, source: str) -> bytes:
    """Returns version 1.0 of a package with one module."""
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        archive.writestr(f"{name}.py", source)
        info = f"{name}-1.0.dist-info"
        archive.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1.0\n")
        archive.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        archive.writestr(f"{info}/RECORD", "")
    return buffer.getvalue()
