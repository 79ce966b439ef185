"""Cluster does: sockets, disks, clocks, threads and processes around what quarkparsec decides."""

import os
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parent.parent
"""Where the project is: processes that are started from here import it from there. They run with `python -P`, or
else a package named `cluster` in the working directory would come first."""

GENESIS_FILES: Final = (ROOT / "cluster" / "genesis").resolve()
"""The genesis files that come with the node. In a checkout, this is a link to genesis/."""

# eth-hash would pick pycryptodome, whose keccak is seven times slower; it looks once, at first import.
os.environ.setdefault("ETH_HASH_BACKEND", "pysha3")
