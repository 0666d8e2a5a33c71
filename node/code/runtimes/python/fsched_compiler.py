"""Stores the bytecode of a function without running it: fsched_compiler.py OUTPUT MAX_BYTES MAX_CPU_SECONDS."""

import marshal
import os
import sys
import time
import warnings

from fsched_compiled import digest, name_of

BLOCK_BYTES = 4096
# Compiling takes about a hundred times the source's size in memory.
MAX_SOURCE_BYTES = 2 * 1024**2


def compiled_files(root: str):
    for directory, _, names in os.walk(root):
        for path in (f"{directory}/{name}" for name in names if name.endswith(".py")):
            try:
                with open(path, "rb") as file:
                    source = file.read(MAX_SOURCE_BYTES)
                if len(source) < MAX_SOURCE_BYTES:
                    yield name_of(source), marshal.dumps(compile(source, path, "exec", dont_inherit=True))
            except Exception:
                continue  # The function gets the error or the warning if it imports the file.


def main(output: str, free_bytes: int, max_seconds: int) -> None:
    warnings.simplefilter("error")
    for name, body in compiled_files(os.environ["FSCHED_CODE_DIR"]):
        free_bytes -= len(body) + BLOCK_BYTES
        if free_bytes < 0 or time.process_time() > max_seconds:
            return
        with open(f"{output}/{name}", "wb") as file:
            file.write(digest(body) + body)


main(sys.argv[1], *map(int, sys.argv[2:]))
