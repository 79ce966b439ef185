"""Cluster does: sockets, disks, clocks, threads and processes around what quarkparsec decides."""

import os
import sys
import tempfile
from contextlib import suppress
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from quarkparsec.primitives.libraries import OptionalLibrary

ROOT: Final = Path(__file__).parent.parent
"""Where the project is: processes that are started from here import it from there. They run with `python -P`, or
else a package named `cluster` in the working directory would come first."""

GENESIS_FILES: Final = (ROOT / "cluster" / "genesis").resolve()
"""The genesis files that come with the node. In a checkout, this is a link to genesis/."""


def _make_mcl_loadable() -> bool:
    """mclbn256 unpacks its library into the temporary folder at import, and removes it at once. If that folder is
    mounted noexec, import it with another one. Returns False if there is none."""
    with suppress(OSError):  # there may be no temporary folder at all
        if _may_hold_libraries(tempfile.gettempdir()):
            return True
    usual, runtime = tempfile.tempdir, os.environ.get("XDG_RUNTIME_DIR", "")
    others = (runtime, "/var/tmp", os.path.expanduser("~"), sys.prefix)  # noqa: S108 - for mkdtemp
    for folder in filter(_may_hold_libraries, others):
        tempfile.tempdir = folder
        try:
            with OptionalLibrary("mclbn256") as library, suppress(OSError):
                return bool(import_module("mclbn256"))
            if library.failure:  # the folder isn't to blame
                return True
        finally:
            tempfile.tempdir = usual
    return False


def _may_hold_libraries(folder: str) -> bool:
    no_exec = getattr(os, "ST_NOEXEC", 0)  # only Linux reports it
    return os.access(folder, os.W_OK) and not os.statvfs(folder).f_flag & no_exec


IS_MCL_REFUSED: Final = find_spec("mclbn256") is not None and not _make_mcl_loadable()
"""Whether the library for alt_bn128 is installed, but no folder may hold it. This is found out here, because it must
precede the import of the precompiles in every process and command."""
