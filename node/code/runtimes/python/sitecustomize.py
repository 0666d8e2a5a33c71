"""Replaces the node's site-packages by the function's dependencies, before runtime revision 3.

Python imports this module from PYTHONPATH at start-up, so it also applies to child processes. A function without
dependencies gets it only for its stored bytecode.
"""

import os
import site
import sys


def activate(packages: str) -> None:
    of_node = site.getsitepackages()
    for index, path in enumerate(sys.path):
        if path in of_node:
            del sys.path[index:]
            break
    site.addsitedir(packages)
    programs = f"{packages}/bin:{os.path.dirname(sys.executable)}:"
    os.environ["PATH"] = programs + os.environ.get("PATH", os.defpath).replace(programs, "")
    if sys.flags.no_site:
        site.setquit()


def withdraw() -> None:
    """Leaves the search path, and gives way to the module that this one hides. Python ignores that there is none."""
    directory = os.path.dirname(__file__)
    others = [path for path in os.environ.pop("PYTHONPATH").split(":") if path != directory]
    if others:
        os.environ["PYTHONPATH"] = ":".join(others)
    sys.path.remove(directory)
    del sys.modules["sitecustomize"]
    import sitecustomize  # noqa: F401


if "FSCHED_COMPILED_DIR" in os.environ:
    import fsched_compiled  # noqa: F401
if "FSCHED_DEPENDENCIES_DIR" in os.environ:
    activate(os.environ["FSCHED_DEPENDENCIES_DIR"] + "/site-packages")
elif "FSCHED_COMPILED_DIR" in os.environ and os.environ.get("PYTHONPATH", "").startswith(os.path.dirname(__file__)):
    withdraw()
