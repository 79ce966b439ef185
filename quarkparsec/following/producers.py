"""Who may sign which block, for whoever doesn't have all blocks: a light client, or a follower that joins late.

It begins with the producer and the owner of the genesis file. Each block that changes them must be signed by the
producer before it, or bear the owner's appointment. A source can hide the latest of these blocks. So whoever has once
been the producer can deceive those who ask nobody else for the highest tenure.

Once a chain has members, only their certificates count (`quorums`).
"""

from __future__ import annotations

from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import SignedBlock, is_appointed, rules_after
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.following.block_range import BlockRange, read_root, vouch
from quarkparsec.following.tenure_exchange import read_succession
from quarkparsec.root.following.tenures import Tenure
from quarkparsec.types import Epoch, Recipient

NO_PRODUCER: Final = (
    "the genesis file names no producer; if the chain has got one since, "
    "ask its operator for the first one's address, and name it with --trust"
)


class Producers:
    """The producers of one chain, as far as they are known."""

    def __init__(self, genesis: Genesis, trusted: Recipient | None = None) -> None:
        """`trusted`: the first one, if the genesis file names none. Raises InvalidInput."""
        first = genesis.producer or trusted
        if first is None:
            raise InvalidInput(NO_PRODUCER)
        if trusted not in (None, first):
            raise InvalidInput(
                f"the genesis file names the producer {data(first)}; leave out --trust"
            )
        self.tenure = Tenure.first(genesis, trusted)
        self._genesis: Final = genesis
        self._since: Final = [(0, first)]
        """Each producer's first block."""

    @property
    def last(self) -> Epoch:
        """The last block that has changed the producer or the owner."""
        return self.tenure.last

    @property
    def has_members(self) -> bool:
        """Whether the chain has members after the last known change. `take` follows no later one."""
        return bool(self.tenure.quorum.members)

    def __contains__(self, address: Recipient) -> bool:
        return any(address == producer for _, producer in self._since)

    def of(self, number: int) -> Recipient:
        """The producer of a block."""
        return next(producer for first, producer in reversed(self._since) if first <= number)

    def take(self, packed: bytes) -> SignedBlock:
        """Follow the next block that changes the producer or the owner, and return it. Raises InvalidInput."""
        succession = read_succession(self._genesis, packed)
        block = succession.root
        if block.number <= self.last or not self.tenure.admits(self._genesis, succession):
            raise InvalidInput(
                f"block {block.number} isn't the next change of the producer, {data(self.of(block.number))}, "
                "with its signature or the owner's"
            )
        self.add(block)
        return succession

    def add(self, block: RootBlock) -> None:
        """Follow a block that changes the producer or the owner, and that is known to be valid."""
        after = rules_after(self._genesis, block)
        if block.producer and is_appointed(block):
            self._since.append((block.number, block.producer))
        if after.producer is not None:
            self._since.append((block.number + 1, after.producer))
        self.tenure = self.tenure.after(block)

    def add_certified(self, block: RootBlock) -> None:
        """Take the producer of a block that the members have certified."""
        if block.producer is not None:
            self._since.append((block.number, block.producer))

    def check_are_current(self, highest: Tenure) -> None:
        """Raise InvalidInput if these producers lack the highest tenure, so that their blocks may be lost."""
        ours, theirs = ((each.appointment, each.last) for each in (self.tenure, highest))
        if ours <= theirs and self.tenure.last_hash != highest.last_hash and not self.has_members:
            later = (
                f"the chain has members from block {highest.quorum.since} on"
                if highest.quorum.members
                else highest
            )
            raise InvalidInput(f"its chain ends in tenure {self.tenure.number}, but {later}")

    def first_of(self, block_range: BlockRange) -> RootBlock:
        """The first root block of a block range, if its producer vouches for it. Raises InvalidInput."""
        headers, _, signer = vouch(self._genesis, block_range)
        self.check(headers[0].number, signer)
        return read_root(block_range.roots[0], headers[0])

    def check(self, number: int, signer: Recipient) -> None:
        """Raise InvalidInput unless `signer` is the producer of a block."""
        producer = self.of(number)
        if signer != producer:
            raise InvalidInput(
                f"block {number} is signed by {data(signer)}, but its producer is {data(producer)}"
            )
