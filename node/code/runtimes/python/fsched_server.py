"""Loads the handler once, and then serves calls until the end of input. See ../protocol.ts."""

from __future__ import annotations

import os
import sys
import time
from _thread import RLock

import fsched_json
import fsched_loader
from fsched_call import CurrentCall, LambdaContext, argument_count, flush, read_function_fields

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

PROCESS_ID = "-"
# These are in no context. A durable run may set any other variable.
PER_CALL_VARIABLES = {"FSCHED_CALLER", "FSCHED_QUALIFIER", "FSCHED_STREAM", "TRACEPARENT"}


class Server:
    def __init__(self, calls: int, responses: str, max_value_bytes: int) -> None:
        self.pid = os.getpid()
        if calls == 0:
            calls = os.dup(0)
            with open(os.devnull, "rb") as empty:
                os.dup2(empty.fileno(), 0)
        flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT
        self._calls = calls
        self._responses = os.open(responses, flags, 0o666) if responses.startswith("/") else int(responses)
        for descriptor in (self._calls, self._responses):
            os.set_inheritable(descriptor, False)
        self._max_value_bytes = max_value_bytes
        self._profile_path = os.environ.pop("FSCHED_PROFILE_FILE", None)
        # Reentrant, because a finalizer or a signal handler may print.
        self._lock = RLock()
        self._variables: dict[str, str] = {}
        self._function_fields: dict[str, Any] | None = None
        # The calls in progress, each with its variables.
        self._unanswered: dict[str, dict[str, str]] = {}
        self._status = 0

    def serve(self) -> int:
        """Returns the exit status: 1 if loading or the last call failed."""
        scheduler = None
        if os.environ.get("FSCHED_CONCURRENCY", "1") != "1":
            from fsched_concurrent import Scheduler

            scheduler = Scheduler(self)
        try:
            self.handler = fsched_loader.load_handler()
            self._argument_count = argument_count(self.handler)
        except BaseException as error:
            self.reject(PROCESS_ID, error)
            return self._status
        self._respond(PROCESS_ID, "ready", b"")
        calls = open(self._calls, "rb", closefd=False)
        for header in calls:
            request_id, deadline_ms, traceparent, length, *rest = header[:-1].decode().split(" ", 4)
            event = calls.read(int(length))
            variables = fsched_json.decode(rest[0].encode()) if rest else {}
            self._unanswered[request_id] = variables
            if scheduler:
                scheduler.submit(request_id, int(deadline_ms), event)
            else:
                CurrentCall.latest_id = request_id
                if variables or self._variables or traceparent != "-":
                    self._set_variables(variables, traceparent)
                self._execute(request_id, int(deadline_ms), event)
        while self._unanswered:
            time.sleep(0.01)
        # Another thread may still be writing the last response.
        with self._lock:
            return self._status

    def call(self, request_id: str, deadline_ms: int, event: bytes) -> Any:
        value = fsched_json.decode(event.strip())
        if self._argument_count < 2:
            return self.handler(value) if self._argument_count else self.handler()
        fields = self._function_fields = self._function_fields or read_function_fields()
        return self.handler(value, LambdaContext(fields, request_id, deadline_ms, self._unanswered[request_id]))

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
                frame = frame[os.write(self._responses, frame) :]

    def _respond(self, request_id: str, kind: str, body: bytes) -> None:
        flush(sys.stdout, sys.stderr)
        # A forked child that returns from the handler must not respond too.
        if os.getpid() != self.pid:
            os._exit(0)
        with self._lock:
            self._status = int(kind == "exception")
            # A retry has the same id, and may arrive as soon as the response is sent.
            self._unanswered.pop(request_id, None)
            self.send(request_id, kind, body)

    def _execute(self, request_id: str, deadline_ms: int, event: bytes) -> None:
        try:
            if self._profile_path is None:
                body = self._evaluate(request_id, deadline_ms, event)
            else:
                from fsched_profile import repeat

                body = repeat(lambda: self._evaluate(request_id, deadline_ms, event), self._profile_path)
            self._respond(request_id, "value", body)
        except BaseException as error:
            self.reject(request_id, error)

    def _evaluate(self, request_id: str, deadline_ms: int, event: bytes) -> bytes:
        value = self.call(request_id, deadline_ms, event)
        if type(value) not in fsched_json.PLAIN_TYPES and hasattr(type(value), "__await__"):
            from fsched_support import wait_for

            value = wait_for(value)
        return fsched_json.encode_value(value, self._max_value_bytes)

    def _set_variables(self, variables: dict[str, str], traceparent: str) -> None:
        if traceparent != "-":
            variables["TRACEPARENT"] = traceparent
        if not PER_CALL_VARIABLES.issuperset((*variables, *self._variables)):
            self._function_fields = None
        elif variables == self._variables:
            return
        for name in self._variables:
            if name not in variables:
                os.environ.pop(name, None)
        for name, value in variables.items():
            os.environb[name.encode()] = value.encode(errors="replace")
        self._variables = variables
