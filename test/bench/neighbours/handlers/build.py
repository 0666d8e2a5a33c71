"""A build command that compiles a module until it is cancelled, and prints when it finished each compilation."""

import inspect
import textwrap
import time

SOURCE = inspect.getsource(textwrap)


def compile_once() -> int:
    compile(SOURCE, "textwrap.py", "exec")
    return round(1000 * time.time())


while True:
    print([compile_once() for _ in range(50)], flush=True)
