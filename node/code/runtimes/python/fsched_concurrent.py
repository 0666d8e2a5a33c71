"""Simultaneous calls in one process: threads for a plain function, and one event loop for coroutines."""

from __future__ import annotations

import io
import os
import sys
import threading
from _contextvars import ContextVar
from _queue import SimpleQueue

import fsched_support
from fsched_call import CurrentCall
from fsched_hooks import after_import

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Awaitable

    from fsched_server import Server

CO_COROUTINE = 0x80
MAX_LOG_FRAME_BYTES = 65_536
current_request: ContextVar[str | None] = ContextVar("request", default=None)


class AttributedOutput(io.FileIO):
    """Sends what a call writes as frames with its id."""

    def __init__(self, descriptor: int, kind: str, server: Server) -> None:
        super().__init__(descriptor, "w", closefd=False)
        self._kind, self._server = kind, server

    def write(self, data: bytes) -> int:
        request_id = current_request.get()
        if request_id is None or os.getpid() != self._server.pid:
            return super().write(data)
        data = bytes(data)
        for start in range(0, len(data), MAX_LOG_FRAME_BYTES):
            self._server.send(request_id, self._kind, data[start : start + MAX_LOG_FRAME_BYTES])
        return len(data)


class Scheduler:
    def __init__(self, server: Server) -> None:
        self._server = server
        self._queue: SimpleQueue[tuple[str, int, bytes]] = SimpleQueue()
        self._idle_threads = threading.Semaphore(0)
        self._loop: Any = None
        self._loop_lock = threading.Lock()
        # The event loop has only weak references to its tasks.
        self._tasks: set[Any] = set()
        CurrentCall.request_id = current_request.get
        after_import("asyncio", give_threads_event_loops)
        for descriptor, name in enumerate(("stdout", "stderr"), 1):
            original, output = getattr(sys, name), AttributedOutput(descriptor, name, server)
            setattr(sys, name, io.TextIOWrapper(output, original.encoding, original.errors, write_through=True))

    def submit(self, request_id: str, deadline_ms: int, event: bytes) -> None:
        code = getattr(self._server.handler, "__code__", None)
        if code and code.co_flags & CO_COROUTINE:
            return self._execute(request_id, deadline_ms, event)
        try:
            if not self._idle_threads.acquire(blocking=False):
                threading.Thread(target=self._work, daemon=True).start()
        except RuntimeError:
            message = "the process cannot start another thread: lower the concurrency, or raise --process-limit"
            return self._server.reject(request_id, fsched_support.RuntimeFailure("Runtime.ThreadLimit", message))
        self._queue.put((request_id, deadline_ms, event))

    def _work(self) -> None:
        while True:
            self._execute(*self._queue.get())
            self._idle_threads.release()

    def _execute(self, request_id: str, deadline_ms: int, event: bytes) -> None:
        current_request.set(request_id)
        try:
            value = self._server.call(request_id, deadline_ms, event)
            if hasattr(type(value), "__await__"):
                self._running_loop().call_soon_threadsafe(self._start_task, request_id, value)
            else:
                self._server.resolve(request_id, value)
        except BaseException as error:
            self._server.reject(request_id, error)

    def _running_loop(self) -> Any:
        with self._loop_lock:
            if self._loop is None:
                loop = fsched_support.event_loop()
                threading.Thread(target=run_loop, args=(loop,), daemon=True).start()
                self._loop = loop
        return self._loop

    def _start_task(self, request_id: str, awaitable: Awaitable[Any]) -> None:
        task = self._loop.create_task(self._finish(request_id, awaitable))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _finish(self, request_id: str, awaitable: Awaitable[Any]) -> None:
        try:
            self._server.resolve(request_id, await awaitable)
        except BaseException as error:
            self._server.reject(request_id, error)


def give_threads_event_loops(asyncio: Any) -> None:
    """`get_event_loop` creates a loop only in the main thread, where Lambda runs handlers. Mangum relies on that."""
    events = asyncio.events
    policy_class = vars(events).get("BaseDefaultEventLoopPolicy") or vars(events).get("_BaseDefaultEventLoopPolicy")
    if policy_class is None:
        return
    get_existing = policy_class.get_event_loop

    def get_event_loop(policy: Any) -> Any:
        try:
            return get_existing(policy)
        except RuntimeError:
            if current_request.get() is None:
                raise
        policy.set_event_loop(policy.new_event_loop())
        return get_existing(policy)

    policy_class.get_event_loop = get_event_loop


def run_loop(loop: Any) -> None:
    """Without its event loop the process could finish no call, so it exits if the function stops the loop."""
    try:
        loop.run_forever()
    finally:
        os._exit(1)
