"""Holds a call of `held.py` in progress, so that a test can read what the kernel says about its process."""

import json
import re
import secrets
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from support import API, PATIENCE_SECONDS, deploy, wait_until


def deploy_held(name: str, **config: Any) -> dict[str, Any]:
    return deploy(name, {"handler.py": Path(__file__).with_name("held.py").read_text()}, **config)


def invoke(name: str, event: dict[str, Any], query: str = "", tenant: str = "default") -> dict[str, str]:
    """Returns the fields of the header `fsched-cache`."""
    headers = {"content-type": "application/json", "fsched-tenant": tenant}
    request = urllib.request.Request(f"{API}/functions/{name}/invoke{query}", json.dumps(event).encode(), headers)
    with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as response:
        return dict(re.findall(r'(\w+)="?(\w+)', response.headers.get("fsched-cache", "")))


def find_process(name: str) -> int | None:
    for comm in Path("/proc").glob("[0-9]*/comm"):
        with suppress(FileNotFoundError, ProcessLookupError):
            if comm.read_text() == f"{name}\n":
                return int(comm.parent.name)
    return None


class HeldCall:
    """The handler runs as process `pid` throughout the `with` block. Afterwards, `cache` is the response's header."""

    def __init__(self, name: str, query: str = "", tenant: str = "default", **event: Any) -> None:
        self._tag = secrets.token_hex(6)
        self._response = ThreadPoolExecutor(1).submit(invoke, name, {**event, "tag": self._tag}, query, tenant)

    def __enter__(self) -> "HeldCall":
        wait_until("the handler", lambda: self._response.done() or find_process(self._tag) is not None)
        pid = find_process(self._tag)
        assert pid is not None, f"the call ended early: {self._response.result()}"
        self.pid = pid
        return self

    def __exit__(self, *error: object) -> None:
        Path(f"/proc/{self.pid}/root/tmp/{self._tag}").unlink()
        self.cache = self._response.result()
