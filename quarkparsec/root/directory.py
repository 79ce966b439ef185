"""The directory: where contracts live, as a map from recipient to shard key.

It is fed by the creations in committed root blocks, so it can always be rebuilt from the root chain, even a pruned
one. A recipient that isn't in the directory lives under its home key. The first registration wins: an address is
created only once in the cluster, unless the contract destroyed itself while it was being created. Accounts at home
that delegate to code (EIP-7702) are registered, too, because paying them is a call.
"""

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import is_succession
from quarkparsec.primitives.store import Reader, WriteBatch, prefix_stop
from quarkparsec.root.store import RootStore
from quarkparsec.types import SHARD_KEY_BYTES, Address, Epoch, Recipient, ShardKey, home_key
from quarkparsec.wire.root_queries import Location

_KEY: Final = b"dk"
"""recipient → shard key, and the number of the root block that registered it."""
_SUCCESSION: Final = b"dp"
"""The prefix of the numbers of the blocks that change the signers. Pruning keeps those blocks."""
_HEAD: Final = b"dh"
"""The last root block that was applied."""

_EPOCH_BYTES: Final = 8


class Directory:
    """The directory of one chain, stored with the root chain."""

    def __init__(self, reader: Reader, genesis: Genesis) -> None:
        self._reader: Final = reader
        self._genesis: Final = genesis

    def head(self) -> Epoch:
        """Return the number of the last root block that was applied to the directory."""
        return Epoch(int.from_bytes(self._reader.get(_HEAD) or b"", "big"))

    def locate(self, recipient: Recipient) -> Location:
        """Return where a recipient lives, and whether it is a contract."""
        found = self._reader.get(_KEY + recipient)
        if found is not None:
            return Location(ShardKey(int.from_bytes(found[:SHARD_KEY_BYTES], "big")), True)
        allocated = self._genesis.key_of_contract(recipient)
        if allocated is None:
            return Location(home_key(recipient), False)
        return Location(allocated, True)

    def recipients(self, after: bytes, count: int) -> list[bytes]:
        """Return up to `count` registered addresses that sort after `after`, in order. Contracts of the genesis file
        aren't included."""
        rows = self._reader.scan(_KEY + after + b"\0", prefix_stop(_KEY))
        return [key[len(_KEY) :] for key, _ in islice(rows, count)]

    def missing(self, chain: RootStore) -> Iterator[RootBlock]:
        """Yield the blocks of `chain` that the directory still has to apply, in order: the landmarks, which include
        all blocks that create contracts, and finally the head."""
        first, head = self.head() + 1, chain.head_number()
        if first < head:
            yield from (block for block in chain.landmarks(first) if block.number < head)
        if first <= head:
            yield chain.require(head)

    def take(self, block: RootBlock) -> WriteBatch:
        """Return the rows that apply `block` to the directory: its new contracts, an entry if it changes the signers,
        and the directory's new head."""
        created = (address for summary in block.summaries for address in summary.created)
        number = block.number.to_bytes(_EPOCH_BYTES, "big")
        succession = {_SUCCESSION + number: b"\1"} if is_succession(block) else {}
        return {**self._register(created, number), **succession, _HEAD: number}

    def successions(self, after: Epoch) -> Iterator[Epoch]:
        """Yield the numbers of the blocks after block `after` that change the signers, in order."""
        start = _SUCCESSION + (after + 1).to_bytes(_EPOCH_BYTES, "big")
        for key, _ in self._reader.scan(start, prefix_stop(_SUCCESSION)):
            yield Epoch(int.from_bytes(key[len(_SUCCESSION) :], "big"))

    def forget(self, block: RootBlock, head: Epoch) -> WriteBatch:
        """Return the rows that remove the entries of `block` from the directory, when the chain is rewound to block
        `head`. A contract that was registered up to `head` stays."""
        last = head.to_bytes(_EPOCH_BYTES, "big")
        batch: WriteBatch = {_HEAD: last}
        if is_succession(block):
            batch[_SUCCESSION + block.number.to_bytes(_EPOCH_BYTES, "big")] = None
        for summary in block.summaries:
            for recipient, _ in summary.created:
                found = self._reader.get(_KEY + recipient)
                if found is None or found[SHARD_KEY_BYTES:] > last:
                    batch[_KEY + recipient] = None
        return batch

    def _register(self, created: Iterable[Address], number: bytes) -> WriteBatch:
        batch: WriteBatch = {}
        for recipient, shard_key in created:
            key = _KEY + recipient
            if key not in batch and not self._is_known(recipient):
                batch[key] = shard_key.to_bytes(SHARD_KEY_BYTES, "big") + number
        return batch

    def _is_known(self, recipient: Recipient) -> bool:
        """Return whether `recipient` is a registered contract, or a contract of the genesis file."""
        is_allocated = self._genesis.key_of_contract(recipient) is not None
        return is_allocated or self._reader.get(_KEY + recipient) is not None
