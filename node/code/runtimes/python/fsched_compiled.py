"""Lets imports use the bytecode that fsched_compiler.py has stored.

Only the step from source to code is replaced, and bytecode is found by a hash of its source. Unlike __pycache__, this
adds no files to the function's directories, notices changed sources, and survives damaged files.
"""

import _imp
import marshal
import os
import sys
from _frozen_importlib_external import SourceLoader

DIRECTORY = os.environ.get("FSCHED_COMPILED_DIR")
DIGEST_BYTES = 8
INTERPRETER = f"{sys.version} {sys.flags.optimize}\n".encode()
PLAIN_COMPILE = compile
PLAIN_SOURCE_TO_CODE = SourceLoader.source_to_code


def digest(data: bytes) -> bytes:
    return _imp.source_hash(0, data)


def name_of(source: bytes) -> str:
    return digest(INTERPRETER + source).hex()


# `open` is bound early, because the function may replace it.
def stored_code(source: bytes, path: str, open=open) -> object:
    try:
        with open(f"{DIRECTORY}/{name_of(source)}", "rb", 0) as file:
            checksum, body = file.read(DIGEST_BYTES), file.read()
        if checksum != digest(body):
            return None
        code = marshal.loads(body)
        _imp._fix_co_filename(code, path)
        return code
    except (OSError, TypeError, ValueError, EOFError):
        return None


def source_to_code(self, data, path, *more, **options):
    # A function may replace `compile` to transform its sources.
    is_plain = not options and compile is PLAIN_COMPILE
    code = stored_code(data, path) if is_plain else None
    return code or PLAIN_SOURCE_TO_CODE(self, data, path, *more, **options)


if DIRECTORY and sys.version_info >= (3, 8):
    # Python leaves frames with this file name out of the traceback of a syntax error.
    source_to_code.__code__ = source_to_code.__code__.replace(co_filename="<frozen importlib._bootstrap_external>")
    # This class defines the method, so every override in a subclass still comes first.
    SourceLoader.source_to_code = source_to_code
