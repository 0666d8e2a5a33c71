"""Serves calls of a Python handler: fsched_handler.py CALLS RESPONSES MAX_VALUE_BYTES. See ../protocol.ts.

Every run compiles this file and pays for its imports, so code that few runs need is imported on demand.
"""

from __future__ import annotations

import sys

import fsched_loader
from fsched_call import flush
from fsched_hooks import after_import
from fsched_json import IS_LEGACY
from fsched_server import Server


def configure_logging(logging: object) -> None:
    if IS_LEGACY:
        from fsched_legacy import configure
    else:
        from fsched_logging import configure

    configure(logging)


def main() -> None:
    calls, responses, max_value_bytes = sys.argv[1:4]
    sys.argv[:] = [fsched_loader.PATH]
    # No reference to the server may remain, or the interpreter would not finalize the function's open files.
    status = Server(int(calls), responses, int(max_value_bytes)).serve()
    threading = sys.modules.get("threading")
    if threading and (threading.active_count() > 1 or "multiprocessing" in sys.modules):
        from fsched_support import exit_without_waiting

        exit_without_waiting(status, flush)
    sys.exit(status)


# The children that multiprocessing spawns run this file as __mp_main__, and need the same set-up.
if sys.flags.no_site:
    import sitecustomize  # noqa: F401
after_import("logging", configure_logging)
if __name__ == "__main__":
    main()
else:
    fsched_loader.prepare_import()
