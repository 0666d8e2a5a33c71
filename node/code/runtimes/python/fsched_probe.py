"""Prints the executable, platform, version, uncompiled library and installation of this interpreter, separated by NUL.

Each node runs this for every interpreter at its start, so it imports no module that is slow to load.
"""

import os
import sys
from _frozen_importlib_external import SourceFileLoader, cache_from_source

# Never a whole prefix: it may be a home directory or ~/.local, which also holds the node's data.
INSTALLATION = ("bin", "lib", "lib64", "include", "ssl", "pyvenv.cfg", "share/zoneinfo", "share/terminfo")


def parts_of(prefix: str) -> list:
    """Conda builds its packages to read their data from share/. In ~/.local, other programs keep theirs there."""
    is_conda = os.path.isdir(os.path.join(prefix, "conda-meta")) and os.path.basename(prefix) != ".local"
    names = [*(name for name in INSTALLATION if "/" not in name), "share"] if is_conda else INSTALLATION
    return [os.path.join(prefix, name) for name in names]


def c_library() -> str:
    try:
        return (os.confstr("CS_GNU_LIBC_VERSION") or "musl").replace(" ", "")
    except (OSError, ValueError):
        return "musl"


def cache_bytecode() -> None:
    """A function cannot write here, so each start would compile the shim. A read-only installation stays as it is."""
    os.umask(0o022)
    directory = os.path.dirname(os.path.abspath(__file__))
    for name in os.listdir(directory) if os.access(directory, os.W_OK) else []:
        if name.endswith(".py"):
            SourceFileLoader(name, os.path.join(directory, name)).get_code(name)


def uncompiled_library() -> str:
    """Checks a module that few programs import, and that is among the last to be compiled."""
    directory = os.path.dirname(os.__file__)
    source = f"{directory}/zipapp.py"
    return directory if os.path.exists(source) and not os.path.exists(cache_from_source(source)) else ""


def main() -> None:
    if sys.version_info < (3, 8):
        sys.exit("handlers need Python 3.8 or newer")
    # A virtual environment is recognized by the path of its link to the interpreter.
    resolve = os.path.realpath if sys.prefix == sys.base_prefix else os.path.abspath
    prefixes = {resolve(sys.prefix), resolve(sys.base_prefix), os.path.realpath(sys.base_prefix)}
    paths = [path for prefix in prefixes - {"/", "/usr"} for path in parts_of(prefix)]
    platform = f"{sys.implementation.cache_tag}{sys.abiflags}-{os.uname().machine}-{c_library()}"
    version = ".".join(map(str, sys.version_info[:3]))
    cache_bytecode()
    installation = sorted(filter(os.path.exists, paths))
    print(resolve(sys.executable), platform, version, uncompiled_library(), *installation, sep="\0")


main()
