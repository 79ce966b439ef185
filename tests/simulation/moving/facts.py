"""The processes and shards of the moving simulation, and its stand-in for block hashes."""

from typing import Final

from quarkparsec.types import Hash32

MASTER: Final = "master"
SLAVES: Final = ("slave-0", "slave-1", "slave-2")
SHARDS: Final = 4


class Wrong(AssertionError):
    """The run has broken a rule."""


def require(holds: bool, reason: str) -> None:
    if not holds:
        raise Wrong(reason)


def block_hash(blocks: int) -> Hash32:
    """The hash of a shard's last block, derived from the number of blocks."""
    return Hash32(blocks.to_bytes(32, "big"))
