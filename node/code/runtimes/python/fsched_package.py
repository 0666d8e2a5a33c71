"""Makes the bundle itself a package, for a handler that has no usable top-level name.

That is a handler whose relative imports reach the bundle root, whose path has dots, or whose name a library has.
"""

from __future__ import annotations

import os
import sys

# importlib.util exports the same objects, but imports `collections` and `functools`.
from _frozen_importlib import ModuleSpec
from _frozen_importlib_external import spec_from_file_location

PACKAGE = "fsched_function"


class BundleFinder:
    """Finds the handler's module and the packages above it."""

    def __init__(self, paths: dict[str, str]) -> None:
        self.paths = paths

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        location = self.paths.get(name)
        if location is None:
            return None
        for file in (location, f"{location}/__init__.py"):
            if os.path.isfile(file):
                return spec_from_file_location(name, file)
        spec = ModuleSpec(name, None, is_package=True)
        spec.submodule_search_locations = [location]
        return spec


def import_as_package(root: str, file: str) -> str:
    """Returns the name by which `file` can be imported from now on."""
    name, path = PACKAGE, root
    paths = {name: path}
    for entry, stem in zip(file.split("/"), file[: -len(".py")].split("/")):
        if entry != "__init__.py":
            name, path = f"{name}.{stem.replace('.', '_')}", f"{path}/{entry}"
            paths[name] = path
    sys.meta_path.insert(0, BundleFinder(paths))
    return name
