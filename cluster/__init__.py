"""The node's I/O layer: sockets, disks, clocks, threads and processes around the pure logic in `quarkparsec`."""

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
"""The project's root folder, from which child processes import it. They run with `python -P`, because a package named
`cluster` in the working directory would otherwise come first."""

GENESIS_FILES: Final = (ROOT / "cluster" / "genesis").resolve()
"""The genesis files that come with the node. In a checkout, this is a link to genesis/."""


def _make_mcl_loadable() -> bool:
    """Make sure that mclbn256 can be imported, and return False if no folder allows that.

    mclbn256 unpacks its shared library into the temporary folder at import. If that folder is mounted noexec, this
    imports the module with another temporary folder.
    """
    with suppress(OSError):  # there may be no temporary folder at all
        if _is_writable_and_executable(tempfile.gettempdir()):
            return True
    usual, runtime = tempfile.tempdir, os.environ.get("XDG_RUNTIME_DIR", "")
    others = (runtime, "/var/tmp", os.path.expanduser("~"), sys.prefix)  # noqa: S108 - for mkdtemp
    for folder in filter(_is_writable_and_executable, others):
        tempfile.tempdir = folder
        try:
            with OptionalLibrary("mclbn256") as library, suppress(OSError):
                return bool(import_module("mclbn256"))
            if library.failure:  # the import failed for another reason than the folder
                return True
        finally:
            tempfile.tempdir = usual
    return False


def _is_writable_and_executable(folder: str) -> bool:
    no_exec = getattr(os, "ST_NOEXEC", 0)  # only Linux reports it
    return os.access(folder, os.W_OK) and not os.statvfs(folder).f_flag & no_exec


IS_MCL_REFUSED: Final = find_spec("mclbn256") is not None and not _make_mcl_loadable()
"""Whether the library for alt_bn128 is installed, but every temporary folder is read-only or mounted noexec. This is
checked here, because it must precede the import of the precompiles in every process and command."""
