"""Advice names the commands that its reader has.

A checkout has `scripts/run_slave.py`, and an installed copy has `quarkparsec run-slave`. Messages are written for the
checkout, and pass through `as_typed` on their way out.
"""

from __future__ import annotations

import re
from typing import Final

from cluster import ROOT

IS_INSTALLED: Final = not (ROOT / "scripts" / "run_cluster.py").exists()

_SCRIPT: Final = re.compile(r"(?<![\w/])scripts/(\w+)\.py\b")


def as_typed(text: str) -> str:
    """A message with every command in it as the user of this copy types it."""
    if not IS_INSTALLED:
        return text
    text = text.replace("python -m cluster log", "quarkparsec log")
    return _SCRIPT.sub(lambda script: f"quarkparsec {subcommand_of(script[1])}", text)


def subcommand_of(script: str) -> str:
    """The subcommand that does the same as a script, whose name is given without `.py`."""
    return "run" if script == "run_cluster" else script.replace("_", "-")
