"""Serves calls of a Python handler: fsched_handler.py RESPONSE_PATH MAX_VALUE_BYTES. See ../protocol.ts.

Every run compiles this file and pays for its imports, so code that few runs need is imported on demand.
"""

from __future__ import annotations

import os
import sys
import time

import fsched_json
import fsched_loader

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable

CO_VARARGS = 4


class LambdaContext:
    def __init__(self, request_id: str, deadline_ms: int) -> None:
        variable = os.environ.get
        self.aws_request_id = request_id
        self.function_name = variable("AWS_LAMBDA_FUNCTION_NAME")
        self.function_version = variable("AWS_LAMBDA_FUNCTION_VERSION")
        self.invoked_function_arn = variable("FSCHED_FUNCTION_ARN")
        self.memory_limit_in_mb = variable("AWS_LAMBDA_FUNCTION_MEMORY_SIZE")
        self.log_group_name = variable("AWS_LAMBDA_LOG_GROUP_NAME")
        self.log_stream_name = variable("AWS_LAMBDA_LOG_STREAM_NAME")
        self.identity = fsched_json.Namespace(cognito_identity_id=None, cognito_identity_pool_id=None)
        self.client_context = self.tenant_id = None
        self._deadline_ms = deadline_ms

    def get_remaining_time_in_millis(self) -> int:
        return max(0, self._deadline_ms - int(time.time() * 1000))


class LoggingHook:
    """Configures `logging` when the function imports it."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Any:
        if name != "logging":
            return None
        from fsched_support import logging_spec

        return logging_spec()


def argument_count(handler: Callable[..., Any]) -> int:
    if type(handler) is type(argument_count) and not handler.__code__.co_flags & CO_VARARGS:
        return handler.__code__.co_argcount
    from fsched_support import inspect_argument_count

    return inspect_argument_count(handler)


def serve(response_path: str, max_value_bytes: int) -> int:
    """Returns the exit status at the end of input: 1 if the last call failed."""
    calls = open(os.dup(0), "rb")
    with open(os.devnull, "rb") as empty:
        os.dup2(empty.fileno(), 0)
    pid, handler, count, kind = os.getpid(), None, 0, "value"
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
                arguments = fsched_json.decode(event), LambdaContext(request_id, int(deadline_ms))
                value = handler(*arguments[:count])
                if hasattr(type(value), "__await__"):
                    from fsched_support import wait_for

                    value = wait_for(value)
                kind, body = "value", fsched_json.encode_value(value, max_value_bytes)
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


def flush(*streams: Any) -> None:
    for stream in streams:
        try:
            stream.flush()
        except Exception:
            pass  # The function closed or replaced it.


def main() -> None:
    response_path, max_value_bytes = sys.argv[1:3]
    sys.argv[:] = [fsched_loader.PATH]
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
