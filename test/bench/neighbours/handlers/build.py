"""As a build command, compiles a module for a second of CPU time, and prints when it finished each compilation."""

import inspect
import textwrap
import time


def handler(event: object) -> None:
    pass


if __name__ == "__main__":
    source = inspect.getsource(textwrap)
    finished = []
    while time.process_time() < 1:
        compile(source, "textwrap.py", "exec")
        finished.append(round(1000 * time.time()))
    print("finished", finished)
