"""Logs which native libraries this slave lacks, so that an operator knows why it is slow."""

from __future__ import annotations

import logging
import sys
from importlib.util import find_spec
from typing import Final

log = logging.getLogger("slave")

ACCELERATORS: Final = {
    "blake2b": "the BLAKE2F precompile",
    "coincurve": "checking signatures",
    "mclbn256": "arithmetic on alt_bn128",
    "sha3": "Keccak-256",
}
"""The modules that have a fallback, and their work."""


def log_fallbacks() -> None:
    """Call this after the EVM is imported. A library that is installed, but can't be loaded, gets a warning."""
    for module, work in ACCELERATORS.items():
        if sys.modules.get(module) is not None:
            continue
        if find_spec(module) is None:
            log.info("%s is slower, because the module %s isn't installed", work, module)
        else:
            log.warning(
                "%s is much slower, because the module %s can't be loaded; "
                "set TMPDIR to a folder that isn't mounted noexec, or install it again",
                work,
                module,
            )
