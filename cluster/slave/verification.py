"""Checks in a separate process whether a copied database has the right state.

The check rebuilds all tries from the flat tables, storage before accounts, and compares the state root with a block's
header. That takes one core for seconds, and a lot of memory. Heartbeats and the slave's shards must not wait for it.
The database must be closed meanwhile, because the process opens it.
"""

import asyncio
import contextlib
import os
import sys
from pathlib import Path
from typing import Final

from cluster import ROOT
from cluster.disk.leveldb import LevelDBStore
from cluster.runtime.signals import end_with_parent, tied_environment
from quarkparsec.errors import Corrupt, QuarkparsecError
from quarkparsec.maintenance.audit.tables import TableAudit
from quarkparsec.state.stored import read_head, read_place, read_sweep
from quarkparsec.types import Hash32

NICENESS: Final = 10
"""The check runs at a low priority, so that the working shards come first."""


async def verify(path: Path, state_root: Hash32) -> None:
    """Check that a database has this state root. Raises Corrupt with the first difference."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-P", "-m", "cluster.slave.verification", str(path), state_root.hex()),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        env={**tied_environment(), "PYTHONPATH": str(ROOT)},
    )
    try:
        output, _ = await process.communicate()
    except asyncio.CancelledError:
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        await process.wait()
        raise
    if process.returncode != 0:
        reason = output.decode(errors="replace").strip() or "the check was interrupted"
        raise Corrupt(f"the copy doesn't match the root chain: {reason}")


def findings(path: Path, state_root: Hash32) -> list[str]:
    """Return all differences between the database at `path` and its expected `state_root`."""
    noted: list[str] = []
    store = LevelDBStore(path)
    try:
        place, head = read_place(store), read_head(store)
        audit = TableAudit(store, place, head.epoch, read_sweep(store), noted.append)
        audit.check(state_root)
    except QuarkparsecError as error:
        noted.append(str(error))
    finally:
        store.close()
    return noted


def main() -> None:
    """`python -m cluster.slave.verification PATH STATE_ROOT`: on a difference, print it and exit with status 1."""
    end_with_parent()
    os.nice(NICENESS)
    found = findings(Path(sys.argv[1]), Hash32(bytes.fromhex(sys.argv[2])))
    if found:
        sys.stdout.write(found[0])
        sys.exit(1)


if __name__ == "__main__":
    main()
