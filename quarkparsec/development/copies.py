"""Opens a development chain on copies of its databases, without a listener: for exports, and dry runs of reorgs."""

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
    """Both the `Disks` for stores that are already open, and a `Listener` that ignores all events."""

    root: Store
    stores: Sequence[Store]

    def shards(self, topology: Topology) -> Sequence[Store]:
        return self.stores

    def committed(self, sealed: Sealed) -> None: ...

    def on_rollback(self, head: RootBlock, removed: list[RemovedLogs]) -> None: ...


def commit_amendments(genesis: Genesis, root: Store, shards: Mapping[ShardId, Store]) -> None:
    """Mine the pending amendments into a block on a copy of the databases, for tools that only read blocks."""
    copies = _Copies(root, [store for _, store in sorted(shards.items())])
    DevChain(genesis, copies, copies).commit_amendments()


def scratch_copy(chain: DevChain) -> DevChain:
    """Return a copy-on-write clone of `chain` in memory, with empty txpools. It is valid until `chain` changes."""
    copies = _Copies(_Scratch(chain.databases.root), [*map(_Scratch, chain.databases.stores)])
    return DevChain(chain.genesis, copies, copies)


class _Scratch(Overlay):
    """A copy-on-write `Store`: it reads through to another, and keeps its own writes in memory."""

    def __init__(self, reader: Reader) -> None:
        self._written: Final[WriteBatch] = {}
        super().__init__(reader, self._written)

    def write(self, batch: Mapping[bytes, bytes | None], *, sync: bool) -> None:
        self._written.update(batch)

    def snapshot(self) -> Reader:
        return Overlay(self._reader, dict(self._written))

    def size_bytes(self) -> int:
        return sum(len(key) + len(value or b"") for key, value in self._written.items())
