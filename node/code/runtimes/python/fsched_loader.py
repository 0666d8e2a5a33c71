"""Imports the handler's module under a name for which both its absolute and its relative imports work."""

from __future__ import annotations

import os
import sys
from _frozen_importlib_external import PathFinder
from os.path import basename, dirname, exists, isdir

from fsched_json import IS_LEGACY, RuntimeFailure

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
    names = [words[1] for words in statements if words[1:] and words[0] in ("from", "import")]
    return names if IS_LEGACY else [name.split(",")[0] for name in names]


class FallbackFinder:
    """Finds the modules beside the handler and in src/, which Lambda would not find, if nothing else has the name.

    On sys.path, even at its end, they would hide a directory of the bundle root that has no __init__.py.
    """

    def __init__(self, directories: list[str]) -> None:
        self._directories = directories

    def find_spec(self, name: str, path: object = None, target: object = None) -> object:
        return PathFinder.find_spec(name, self._directories) if path is None else None


def find_spec(name: str) -> object:
    for finder in sys.meta_path:
        spec = hasattr(finder, "find_spec") and finder.find_spec(name, None)
        if spec:
            return spec
    return None


def resolves_to(name: str, path: str) -> bool:
    spec = find_spec(name)
    return spec is not None and path in (spec.submodule_search_locations or [spec.origin])


def package_parent() -> str:
    """The directory above the handler's top-level package, or else the handler's own."""
    base = dirname(PATH)
    while base != ROOT and exists(f"{base}/__init__.py"):
        base = dirname(base)
    return base


def import_root(imported: list[str]) -> str:
    """The bundle root, as on Lambda, unless the handler is evidently written for another, such as src/."""
    names = {name.split(".")[0] for name in imported}
    base = package_parent()
    if base == ROOT or FILE.split("/")[0] in names:
        return ROOT
    if dirname(FILE).startswith("src/") and (base == f"{ROOT}/src" or "" in names):
        return f"{ROOT}/src"
    if "" in names and base == dirname(PATH):
        return ROOT
    if base in sys.path:
        return base
    nearby = [name for name in names if name and (exists(f"{base}/{name}.py") or isdir(f"{base}/{name}"))]
    return base if any(find_spec(name) is None for name in nearby) else ROOT


def vendor_directories(*more: str) -> list[str]:
    """Where `pip install --target` has put packages, among `more` and the usual directories."""
    paths = filter(isdir, [*more, *(f"{ROOT}/{name}" for name in VENDOR_DIRECTORIES)])
    return [path for path in paths if any(entry.endswith(".dist-info") for entry in os.listdir(path))]


def extend_path(imported: list[str]) -> str:
    """Sets up the search path and returns the directory from which the handler is imported."""
    if IS_LEGACY:
        import fsched_legacy

        return fsched_legacy.extend_path(ROOT, FILE, imported, vendor_directories())
    sys.path[:0] = [ROOT, *vendor_directories(*{package_parent()} - {ROOT})]
    base = import_root(imported)
    if base not in sys.path:
        sys.path.append(base)
    fallbacks = [path for path in (package_parent(), dirname(PATH), f"{ROOT}/src") if path not in sys.path]
    sys.meta_path.append(FallbackFinder(list(filter(isdir, fallbacks))))
    return base


def prepare_import() -> str:
    """Sets up the search path and returns the name of the module."""
    imported = imported_names()
    base = extend_path(imported)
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
    try:
        __import__(module)
    except (ImportError, SyntaxError) as error:
        if IS_LEGACY:
            raise
        kind = "Runtime.ImportModuleError" if isinstance(error, ImportError) else "Runtime.UserCodeSyntaxError"
        raise RuntimeFailure(kind, f"{FILE} cannot be imported: {error}") from error
    handler = sys.modules[module]
    for attribute in name.split("."):
        handler = getattr(handler, attribute, None)
    if not callable(handler):
        message = f"{FILE} has no function {name}: deploy with --handler FILE:FUNCTION"
        raise RuntimeFailure("Runtime.HandlerNotFound", message)
    return handler
