"""The environment of revm and of Ethereum's specification. scripts/test creates it, with an older Python."""

import sys
from pathlib import Path

from tests.needs import ORACLES

PROGRAMS = Path(sys.prefix) / "oracles" / "bin"
PYTHON = PROGRAMS / "python"

oracles_needed = ORACLES.unless(PYTHON.exists())
