"""The import order, logging and marshalling of runtime revision 1. Only functions of that revision import this."""

from __future__ import annotations

import sys
from os.path import dirname, exists, isdir

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


def import_root(root: str, file: str, imported: list[str]) -> str:
    """The directory above the handler's top-level package, such as src/."""
    base = own = dirname(f"{root}/{file}")
    if any(name.split(".")[0] == file.split("/")[0] for name in imported):
        return root
    while base != root and exists(f"{base}/__init__.py"):
        base = dirname(base)
    if base == own and any(name.startswith(".") for name in imported):
        return f"{root}/src" if dirname(file).startswith("src/") else root
    return base


def extend_path(root: str, file: str, imported: list[str], vendored: list[str]) -> str:
    """Puts the import root first, before the bundle root and the standard library, and returns it."""
    base = import_root(root, file, imported)
    # These come last so that a module of a package, such as pkg/types.py, cannot hide a library.
    last = filter(isdir, [dirname(f"{root}/{file}"), f"{root}/src"])
    sys.path[:] = dict.fromkeys([base, root, *vendored, *sys.path, *last])
    return base


def configure(logging: Any) -> None:
    """Lets logger levels alone decide what is logged. A root handler would make `basicConfig` do nothing."""
    if getattr(logging, "lastResort", None):
        logging.lastResort.setLevel(logging.NOTSET)
        logging.lastResort.setFormatter(logging.Formatter(logging.BASIC_FORMAT))


def convert(value: object) -> int | float:
    decimal = sys.modules.get("decimal")
    if decimal and isinstance(value, decimal.Decimal):
        return int(value) if value == int(value) else float(value)
    raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")


def marshal(value: object, make_encoder: Any, quote: Any) -> str:
    """Writes a named tuple as an array and a decimal as the nearest number, and refuses bytes."""
    if make_encoder is not None:
        return "".join(make_encoder({}, convert, quote, None, ":", ",", False, False, False)(value, 0))
    import json

    return json.dumps(value, default=convert, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
