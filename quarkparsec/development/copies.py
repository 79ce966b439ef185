"""Copies of a development chain, which nobody follows: for exports, and to try a reorg out."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.development.chain import DevChain
from quarkparsec.development.sequencer import Sealed
from quarkparsec.primitives.store import Overlay, Reader, Store, WriteBatch
from quarkparsec.root.topology import Topology
from quarkparsec.types import ShardId
from quarkparsec.wire.root_queries import RemovedLogs


class _Copies(NamedTuple):
    """`Disks` that are open, and a `Listener` that doesn't listen."""

    root: Store
    stores: Sequence[Store]

    def shards(self, topology: Topology) -> Sequence[Store]:
        return self.stores

    def committed(self, sealed: Sealed) -> None: ...

    def went_back(self, head: RootBlock, removed: list[RemovedLogs]) -> None: ...


def commit_amendments(genesis: Genesis, root: Store, shards: Mapping[ShardId, Store]) -> None:
    """Put the latest changes of accounts into a block of a chain's copy, for those who read nothing but blocks."""
    copies = _Copies(root, [store for _, store in sorted(shards.items())])
    DevChain(genesis, copies, copies).commit_amendments()


def scratch_copy(chain: DevChain) -> DevChain:
    """A copy without waiting transactions, which writes only to memory. It is valid until the chain changes."""
    copies = _Copies(_Scratch(chain.databases.root), [*map(_Scratch, chain.databases.stores)])
    return DevChain(chain.genesis, copies, copies)


class _Scratch(Overlay):
    """A `Store` that reads another one, and keeps its own writes in memory."""

    def __init__(self, reader: Reader) -> None:
        self._written: Final[WriteBatch] = {}
        super().__init__(reader, self._written)

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        self._written.update(batch)

    def snapshot(self) -> Reader:
        return Overlay(self._reader, dict(self._written))

    def size_bytes(self) -> int:
        return sum(len(key) + len(value or b"") for key, value in self._written.items())
