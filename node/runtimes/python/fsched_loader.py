"""Imports the handler's module under a name for which both its absolute and its relative imports work."""

from __future__ import annotations

import os
import sys
from os.path import basename, dirname, exists, isdir

from fsched_json import RuntimeFailure

ROOT = os.path.abspath(os.environ["FSCHED_CODE_DIR"])
FILE = os.environ["FSCHED_HANDLER_FILE"]
PATH = f"{ROOT}/{FILE}"
INTERPRETER_PATH = sys.path[:]
VENDOR_DIRECTORIES = ("vendor", "package", ".python_packages/lib/site-packages")


def imported_names() -> list[str]:
    """The modules that the handler's file names in import statements, with their leading dots."""
    with open(PATH, "rb") as source:
        text = source.read().decode(errors="replace").lstrip("\ufeff")
    statements = map(str.split, text.replace(";", "\n").replace(":", "\n").splitlines())
    return [words[1] for words in statements if words[1:] and words[0] in ("from", "import")]


def import_root(imported: list[str]) -> str:
    """The directory above the handler's top-level package, such as src/."""
    base = dirname(PATH)
    if any(name.split(".")[0] == FILE.split("/")[0] for name in imported):
        return ROOT
    while base != ROOT and exists(f"{base}/__init__.py"):
        base = dirname(base)
    if base == dirname(PATH) and any(name.startswith(".") for name in imported):
        return f"{ROOT}/src" if dirname(FILE).startswith("src/") else ROOT
    return base


def extend_path(base: str) -> None:
    first = [base, ROOT]
    for name in VENDOR_DIRECTORIES:
        path = f"{ROOT}/{name}"
        if isdir(path) and any(entry.endswith(".dist-info") for entry in os.listdir(path)):
            first.append(path)
    # These come last so that a module of a package, such as pkg/types.py, cannot hide a library.
    last = filter(isdir, [dirname(PATH), f"{ROOT}/src"])
    sys.path[:] = dict.fromkeys([*first, *sys.path, *last])


def resolves_to(name: str, path: str) -> bool:
    for finder in sys.meta_path:
        spec = hasattr(finder, "find_spec") and finder.find_spec(name, None)
        if spec:
            return path in (spec.submodule_search_locations or [spec.origin])
    return False


def prepare_import() -> str:
    """Sets up the search path and returns the name of the module."""
    imported = imported_names()
    base = import_root(imported)
    extend_path(base)
    relative = PATH[len(base) + 1 :]
    parts = relative[: -len(".py")].split("/")
    if (
        relative.count(".") == 1
        and not any(name.startswith("." * len(parts)) for name in imported)
        and parts[0] not in ("__init__", *sys.modules)
        and resolves_to(parts[0], f"{base}/{relative.split('/')[0]}")
    ):
        return ".".join(parts[:-1] if basename(PATH) == "__init__.py" else parts)
    from fsched_package import import_as_package

    return import_as_package(ROOT, FILE)


def load_handler() -> object:
    module, name = prepare_import(), os.environ["FSCHED_HANDLER_NAME"]
    __import__(module)
    handler = sys.modules[module]
    for attribute in name.split("."):
        handler = getattr(handler, attribute, None)
    if not callable(handler):
        message = f"{FILE} has no function {name}: deploy with --handler FILE:FUNCTION"
        raise RuntimeFailure("Runtime.HandlerNotFound", message)
    return handler
