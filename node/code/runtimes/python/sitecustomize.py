"""Replaces the node's site-packages by the function's dependencies, before runtime revision 3.

Python imports this module from PYTHONPATH at start-up, so it also applies to child processes.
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


if "FSCHED_DEPENDENCIES_DIR" in os.environ:
    activate(os.environ["FSCHED_DEPENDENCIES_DIR"] + "/site-packages")
