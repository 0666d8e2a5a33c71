"""The parts of the Python runtime that only some runs need."""

from __future__ import annotations

import os
import sys
from _frozen_importlib_external import PathFinder
from _thread import get_ident

from fsched_json import RuntimeFailure
from fsched_loader import INTERPRETER_PATH

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Awaitable, Callable

MAX_TEXT = 16_384
RUNTIME_FILES = (os.path.dirname(__file__) + "/", "<frozen importlib")


class StandardFinder:
    """Prefers standard modules in some threads. Replacing sys.path would break the imports of simultaneous calls."""

    threads: list[int] = []

    @classmethod
    def find_spec(cls, name: str, path: Any = None, target: Any = None) -> Any:
        return standard_spec(name) if path is None and get_ident() in cls.threads else None


sys.meta_path.insert(sys.meta_path.index(PathFinder) if PathFinder in sys.meta_path else 0, StandardFinder)


def without_bundle(action: Callable[[Any], Any], argument: Any) -> Any:
    """Keeps a file of the bundle, such as token.py, from replacing a standard module that `action` imports."""
    StandardFinder.threads.append(get_ident())
    try:
        return action(argument)
    finally:
        StandardFinder.threads.remove(get_ident())


def standard_module(name: str) -> Any:
    return without_bundle(__import__, name)


def standard_spec(name: str) -> Any:
    return PathFinder.find_spec(name, INTERPRETER_PATH)


def inspect_argument_count(handler: Callable[..., Any]) -> int:
    for count in (2, 1, 0):
        try:
            standard_module("inspect").signature(handler).bind(*range(count))
            return count
        except (TypeError, ValueError):
            continue
    return 2


def event_loop() -> Any:
    """All calls share the event loop, because clients that a module keeps between calls are bound to it."""
    asyncio = standard_module("asyncio")
    warnings = standard_module("warnings")
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)
            loop = asyncio.get_event_loop()
    except RuntimeError:
        loop = None
    if loop is None or loop.is_closed():
        loop = asyncio.new_event_loop()
        asyncio.set_event_loop(loop)
    return loop


def wait_for(awaitable: Awaitable[Any]) -> Any:
    return event_loop().run_until_complete(awaitable)


def format_stack(error: BaseException) -> str:
    import traceback

    report = traceback.TracebackException.from_exception(error)
    frames = [frame for frame in report.stack if not frame.filename.startswith(RUNTIME_FILES)]
    report.stack[:] = frames[1:] if frames and frames[0].name == "run_until_complete" else frames
    return "".join(report.format()).rstrip()


def shorten(text: str) -> str:
    half = MAX_TEXT // 2 - 1
    return text if len(text) <= MAX_TEXT else f"{text[:half]}…{text[-half:]}"


def describe(error: BaseException) -> dict[str, str]:
    kind, message, stack = type(error).__name__, "", ""
    if isinstance(error, RuntimeFailure):
        kind, message = error.args
        stack = describe(error.__cause__)["stack"] if error.__cause__ else ""
    else:
        try:
            message = str(error)
            stack = without_bundle(format_stack, error)
        except Exception:
            pass  # The function's own __str__ failed, or memory is exhausted.
    if isinstance(error, SystemExit):
        message = f"the function called sys.exit({message}) before the handler returned"
    return {"type": kind[:256], "message": shorten(message), "stack": shorten(stack or f"{kind}: {message}")}


def exit_without_waiting(status: int, flush: Callable[..., None]) -> None:
    """Does what a normal exit does, except for joining the threads and processes that the function left running."""
    import atexit
    import gc
    import io

    multiprocessing = sys.modules.get("multiprocessing")
    children = multiprocessing.active_children() if multiprocessing else []
    # Multiprocessing ends its daemonic children itself. A pool would deadlock if its workers were killed first.
    for child in children:
        if not child.daemon:
            child.kill()
    queues = sys.modules.get("multiprocessing.queues")
    for each in gc.get_objects() if queues else []:
        if issubclass(type(each), queues.Queue):
            each.cancel_join_thread()
    # Python 3.8 joins the threads of an executor in an exit function.
    executor_exit = getattr(sys.modules.get("concurrent.futures.thread"), "_python_exit", None)
    atexit.unregister(executor_exit)
    atexit._run_exitfuncs()
    files = (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom)
    flush(*(each for each in gc.get_objects() if type(each) in files))
    os._exit(status)
