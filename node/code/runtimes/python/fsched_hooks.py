"""Adapts a standard module when the function imports it, so that other functions do not pay for the import."""

from __future__ import annotations

import sys

from fsched_json import IS_LEGACY

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable


class ImportHook:
    def __init__(self, name: str, adapt: Callable[[Any], None]) -> None:
        self._name, self._adapt = name, adapt

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Any:
        # A target means a reload, which code uses to reset a module.
        if name != self._name or target is not None:
            return None
        from fsched_support import PathFinder, StandardFinder, standard_spec, without_bundle

        # At revision 1, the bundle may have its own logging module.
        is_replaceable = IS_LEGACY and name == "logging"
        is_own = is_replaceable and not StandardFinder.find_spec(name)
        spec = PathFinder.find_spec(name) if is_own else standard_spec(name)
        execute = spec.loader.exec_module

        def execute_and_adapt(module: Any) -> None:
            if is_replaceable:
                execute(module)
            else:
                without_bundle(execute, module)
            self._adapt(module)

        spec.loader.exec_module = execute_and_adapt
        return spec


def after_import(name: str, adapt: Callable[[Any], None]) -> None:
    if name in sys.modules:
        adapt(sys.modules[name])
    else:
        sys.meta_path.insert(0, ImportHook(name, adapt))
