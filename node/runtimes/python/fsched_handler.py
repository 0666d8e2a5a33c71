"""Serves calls of a Python handler: fsched_handler.py RESPONSE_PATH MAX_VALUE_BYTES. See ../protocol.ts.

Every run compiles this file and pays for its imports, so code that few runs need is imported on demand.
"""

from __future__ import annotations

import os
import sys

import fsched_json
import fsched_loader
from fsched_call import LambdaContext, argument_count, flush

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class LoggingHook:
    """Configures `logging` when the function imports it."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Any:
        if name != "logging":
            return None
        from fsched_support import logging_spec

        return logging_spec()


def serve(response_path: str, max_value_bytes: int) -> int:
    """Returns the exit status at the end of input: 1 if the last call failed."""
    calls = open(os.dup(0), "rb")
    with open(os.devnull, "rb") as empty:
        os.dup2(empty.fileno(), 0)
    pid, handler, count, kind = os.getpid(), None, 0, "value"
    profile_path = os.environ.pop("FSCHED_PROFILE_FILE", None)

    def call() -> bytes:
        arguments = fsched_json.decode(event), LambdaContext(request_id, int(deadline_ms))
        value = handler(*arguments[:count])
        if hasattr(type(value), "__await__"):
            from fsched_support import wait_for

            value = wait_for(value)
        return fsched_json.encode_value(value, max_value_bytes)

    with calls, open(response_path, "ab") as responses:
        for header in calls:
            request_id, deadline_ms, traceparent, length = header.decode().split()
            event = calls.read(int(length))
            os.environ.pop("TRACEPARENT", None)
            if traceparent != "-":
                os.environ["TRACEPARENT"] = traceparent
            try:
                if handler is None:
                    handler = fsched_loader.load_handler()
                    count = argument_count(handler)
                if profile_path is None:
                    kind, body = "value", call()
                else:
                    from fsched_profile import repeat

                    kind, body = "value", repeat(call, profile_path)
            except BaseException as error:
                if os.getpid() != pid:
                    raise
                from fsched_support import describe

                kind, body = "exception", fsched_json.encode(describe(error))
            flush(sys.stdout, sys.stderr)
            # A forked child that returns from the handler must not respond too.
            if os.getpid() != pid:
                os._exit(0)
            responses.write(f"{request_id} {kind} {len(body)}\n".encode() + body)
            responses.flush()
    return int(kind != "value")


def main() -> None:
    response_path, max_value_bytes = sys.argv[1:3]
    sys.argv[:] = [fsched_loader.PATH]
    if response_path == "resident":
        from fsched_resident import Server

        Server(int(max_value_bytes)).serve()
    status = serve(response_path, int(max_value_bytes))
    threading = sys.modules.get("threading")
    if threading and (threading.active_count() > 1 or "multiprocessing" in sys.modules):
        from fsched_support import exit_without_waiting

        exit_without_waiting(status, flush)
    sys.exit(status)


# The children that multiprocessing spawns run this file as __mp_main__, and need the same set-up.
if sys.flags.no_site:
    import sitecustomize  # noqa: F401
if "logging" in sys.modules:
    from fsched_support import configure_logging

    configure_logging(sys.modules["logging"])
sys.meta_path.insert(0, LoggingHook())
if __name__ == "__main__":
    main()
else:
    fsched_loader.prepare_import()
