"""The tenure of a cluster's own chain, and the highest one that the cluster has seen (`authority`).

The *proof* of a tenure is a list of signer changes with their signatures. A cluster admits one only from the keys of
the highest tenure that it knows. So a former key proves nothing. Its own chain has most of the proof. The changes
that it has only received are *ahead*, and have a row of their own until the chain reaches them. On a chain with
members, only their appointments can be ahead.

A chain that contradicts one of those has *orphaned* blocks: no continuing history includes them.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import reduce

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import (
    BlockSignature,
    SignedBlock,
    is_appointed,
    is_succession,
)
from quarkparsec.errors import MALFORMED, Corrupt, InvalidInput
from quarkparsec.primitives.store import Reader, WriteBatch
from quarkparsec.root.directory import Directory
from quarkparsec.root.signers.authority import Appointment, Authority, Tenure
from quarkparsec.root.store import TENURE_ROW, RootStore
from quarkparsec.types import Epoch


class Tenures:
    """The tenure of a root chain, and the highest one that its cluster has seen."""

    def __init__(self, genesis: Genesis, reader: Reader, last: int | None = None) -> None:
        """Load the tenures of the chain in `reader`. With `last`, ignore the blocks after that one. Raises
        Corrupt."""
        self.authority = self._highest = stored_authority(genesis, reader, last)
        """Who signs the blocks of the own chain."""
        self.ahead: tuple[SignedBlock, ...] = ()
        """The signer changes that lead from `own` to `highest`. Invariant: _highest == reduce(admitting, ahead,
        authority)."""
        self.learn(_read_ahead(reader))

    @property
    def own(self) -> Tenure:
        """The last tenure of the own chain."""
        return self.authority.tenure

    @property
    def highest(self) -> Tenure:
        """The tenure after the signer changes in `ahead`."""
        return self._highest.tenure

    def learn(self, successions: Iterable[SignedBlock]) -> bool:
        """Append to `ahead` each signer change in `successions` that is validly signed and leads to a higher tenure.
        Return whether there was any."""
        before = self._highest
        for succession in successions:
            if (after := admitting(self._highest, succession)) is not self._highest:
                self._highest, self.ahead = after, (*self.ahead, succession)
        return self._highest is not before

    def follow(self, block: RootBlock) -> WriteBatch:
        """Advance to `block`, the chain's new head. Return the rows to write with it."""
        if not is_succession(block):
            return {}
        ahead, self.authority = self.ahead, self.authority.after_valid(block)
        self.replace_ahead(ahead)
        return self.batch() if ahead else {}

    def replace_ahead(self, successions: Iterable[SignedBlock]) -> None:
        """Rebuild `ahead`, the signer changes that the chain hasn't reached, from those of `successions` that are
        still valid after the chain's own tenure."""
        self._highest, self.ahead = self.authority, ()
        self.learn(successions)

    def batch(self) -> WriteBatch:
        """Return the write batch that stores `ahead`."""
        pairs = [
            (root.encode(), signature.encode()) for root, _, signature in self.ahead if signature
        ]
        return {TENURE_ROW: msgspec.msgpack.encode(pairs) if pairs else None}

    def lost_from(self, head: RootBlock) -> int:
        """Return the first block up to `head` that is known to be orphaned, or 0 if none is.

        A block is orphaned if a later producer's proof, which this chain lacks (`ahead`), names another block in its
        place. Earlier blocks may be orphaned, too.
        """
        numbers = (_contradicted(succession.root, head) for succession in self.ahead)
        return min(filter(None, numbers), default=0)

    def has_outranked_appointment(self, blocks: Sequence[SignedBlock]) -> bool:
        """Return whether `blocks` contain an appointment that ranks below an earlier one, among them or in this
        chain.

        Light clients and snap sync refuse such an appointment, so they could never prove a later block.
        """
        appointments = [self.own.appointment]
        appointments += [Appointment.of(root) for root, _, _ in blocks if is_appointed(root)]
        return appointments != sorted(appointments)

    def is_valid_continuation(self, head: RootBlock, blocks: Sequence[SignedBlock]) -> bool:
        """Return whether `head` and the `blocks` after it can still lead to the highest tenure: none of them
        conflicts with a pending signer change in `ahead`."""
        # An appointment may fork off at any block, so the chain needn't contain the signer changes before the last
        # appointment.
        appointments = [
            index for index, succession in enumerate(self.ahead) if is_appointed(succession.root)
        ]
        for succession, _, _ in self.ahead[max(appointments, default=0) :]:
            for block in (head, *(signed.root for signed in blocks)):
                if is_same_succession(succession, block):
                    break
                if _contradicted(succession, block):
                    return False
        return True


def admitting(authority: Authority, succession: SignedBlock) -> Authority:
    """Return the authority after `succession`, or `authority` itself if the signer change is unsigned or invalid."""
    with suppress(InvalidInput):
        if succession.signature is not None:
            return authority.after(succession.root, succession.signature)
    return authority


def is_same_succession(succession: RootBlock, block: RootBlock) -> bool:
    """Return whether `block` makes the same signer change as `succession`. An appointed key can sign several first
    blocks."""
    if is_appointed(succession):
        return Appointment.of(block) == Appointment.of(succession)
    return block.hash == succession.hash


def _contradicted(succession: RootBlock, head: RootBlock) -> int:
    """Return the number of the block that conflicts with `succession`, in a chain that ends with `head` and lacks
    that change; 0 if there is no conflict yet."""
    if head.number >= succession.number:
        return succession.number
    is_other_parent = succession.header.parent_hash != head.hash
    return head.number if head.number == succession.number - 1 and is_other_parent else 0


def stored_authority(genesis: Genesis, reader: Reader, last: int | None = None) -> Authority:
    """Return the authority of the stored root chain, or of its blocks up to `last`. Raises Corrupt."""
    own = (
        block for block in successions_of(genesis, reader) if last is None or block.number <= last
    )
    return reduce(Authority.after_valid, own, Authority.first(genesis))


def successions_of(genesis: Genesis, reader: Reader) -> Iterator[RootBlock]:
    """Yield the blocks of a root chain that change the producer, the owner or the members. Raises Corrupt."""
    chain, directory = RootStore(reader), Directory(reader, genesis)
    yield from map(chain.require, directory.successions(Epoch(0)))
    yield from filter(is_succession, directory.missing(chain))


def _read_ahead(reader: Reader) -> list[SignedBlock]:
    """Return the stored signer changes that the chain hasn't reached. Raises Corrupt."""
    try:
        row = reader.get(TENURE_ROW) or b"\x90"
        return [
            SignedBlock(RootBlock.decode(block), (), BlockSignature.decode(signature))
            for block, signature in msgspec.msgpack.decode(row, type=list[tuple[bytes, bytes]])
        ]
    except (InvalidInput, *MALFORMED) as error:
        raise Corrupt(f"the proof of the highest tenure: {error}") from error
