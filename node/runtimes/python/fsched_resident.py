"""Loads the handler once, and then serves calls until the worker stops the process. See ../resident-protocol.ts."""

from __future__ import annotations

import os
import sys
from _thread import RLock

import fsched_json
import fsched_loader
from fsched_call import LambdaContext, argument_count, flush

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, NoReturn

CALLS, RESPONSES = 5, 6
PROCESS_ID = "-"


class Server:
    def __init__(self, max_value_bytes: int) -> None:
        self.pid = os.getpid()
        self._max_value_bytes = max_value_bytes
        # Reentrant, because a finalizer or a signal handler may print.
        self._lock = RLock()
        self._variables: dict[str, str] = {}

    def serve(self) -> NoReturn:
        for descriptor in (CALLS, RESPONSES):
            os.set_inheritable(descriptor, False)
        scheduler = None
        if os.environ["FSCHED_CONCURRENCY"] != "1":
            from fsched_concurrent import Scheduler

            scheduler = Scheduler(self)
        try:
            self.handler = fsched_loader.load_handler()
            self._argument_count = argument_count(self.handler)
        except BaseException as error:
            self.reject(PROCESS_ID, error)
            os._exit(1)
        self._respond(PROCESS_ID, "ready", b"")
        calls = open(CALLS, "rb")
        for header in calls:
            request_id, deadline_ms, traceparent, length, *rest = header[:-1].decode().split(" ", 4)
            event = calls.read(int(length))
            if scheduler:
                scheduler.submit(request_id, int(deadline_ms), event)
            else:
                self._set_variables(fsched_json.decode(rest[0].encode()) if rest else {}, traceparent)
                self._execute(request_id, int(deadline_ms), event)
        os._exit(0)

    def call(self, request_id: str, deadline_ms: int, event: bytes) -> Any:
        context = LambdaContext(request_id, deadline_ms) if self._argument_count > 1 else None
        arguments = fsched_json.decode(event.strip()), context
        return self.handler(*arguments[: self._argument_count])

    def resolve(self, request_id: str, value: object) -> None:
        self._respond(request_id, "value", fsched_json.encode_value(value, self._max_value_bytes))

    def reject(self, request_id: str, error: BaseException) -> None:
        if os.getpid() != self.pid:
            raise error
        from fsched_support import describe

        self._respond(request_id, "exception", fsched_json.encode(describe(error)))

    def send(self, request_id: str, kind: str, body: bytes) -> None:
        frame = f"{request_id} {kind} {len(body)}\n".encode() + body
        with self._lock:
            while frame:
                frame = frame[os.write(RESPONSES, frame) :]

    def _respond(self, request_id: str, kind: str, body: bytes) -> None:
        flush(sys.stdout, sys.stderr)
        # A forked child that returns from the handler must not respond too.
        if os.getpid() != self.pid:
            os._exit(0)
        self.send(request_id, kind, body)

    def _execute(self, request_id: str, deadline_ms: int, event: bytes) -> None:
        try:
            value = self.call(request_id, deadline_ms, event)
            if hasattr(type(value), "__await__"):
                from fsched_support import wait_for

                value = wait_for(value)
            self.resolve(request_id, value)
        except BaseException as error:
            self.reject(request_id, error)

    def _set_variables(self, variables: dict[str, str], traceparent: str) -> None:
        if traceparent != "-":
            variables["TRACEPARENT"] = traceparent
        for name in self._variables:
            if name not in variables:
                os.environ.pop(name, None)
        for name, value in variables.items():
            os.environb[name.encode()] = value.encode(errors="replace")
        self._variables = variables
