"""What proves a root block to whoever has nothing but the genesis file. It can be saved, and checked offline.

Under a producer alone, that is the chain of its successions and its signature. Once a chain has members, it is the
chain of their changes, a certificate, and the headers that lead from the block to the certified one.
"""

from __future__ import annotations

import zlib
from collections.abc import Sequence
from itertools import pairwise
from typing import Final, NamedTuple

import msgspec

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.following.block_range import BlockRange, inflate
from quarkparsec.following.producers import Producers
from quarkparsec.following.quorums import Quorums, whole_root
from quarkparsec.types import Hash32, Recipient

HEADER_BYTES_MAX: Final = 2**26
"""The headers of one proof, inflated: those of about a hundred checkpoints. Usually there are less than one's."""


class Proven(NamedTuple):
    """A root block, and on whose word."""

    block: RootBlock
    producers: Producers
    voucher: str
    """Who has signed it, as the end of a sentence."""
    is_certified: bool = False

    def check_members_from(self, block_hash: Hash32) -> None:
        """Raise InvalidInput unless the members that this block has named, or their successors, have certified it.

        If the genesis file names no members, the first producer's key could sign a history with others, or with none.
        """
        if not self.is_certified:
            raise InvalidInput(f"no members have certified block {self.block.number}")
        if (named_by := self.producers.tenure.last_hash) != block_hash:
            raise InvalidInput(f"its members come from another block, {data(named_by)}")


class BlockProof(msgspec.Struct, frozen=True, omit_defaults=True):
    """The proof of one root block. Nothing in it has been checked."""

    successions: list[bytes]
    """The packed changes of the producer, up to the one that introduces members."""
    signed: bytes = b""
    """Without members: the packed root blocks from this one up to the producer's signature."""
    member_changes: list[tuple[bytes, bytes]] = []
    """What `Quorums.take` gets."""
    root: bytes = b""
    headers: bytes = b""
    """The later headers up to the certified one (`pack_headers`)."""
    certificate: bytes = b""

    def check(self, genesis: Genesis, trusted: Recipient | None) -> Proven:
        """The block. `trusted` is the first producer, if the genesis file names none. Raises InvalidInput."""
        producers = Producers(genesis, trusted)
        for packed in self.successions:
            _check_has_no_members(producers.take(packed).root)
        if self.certificate:
            return self._certified(genesis, producers)
        block = producers.first_of(BlockRange.unpack(self.signed))
        if producers.has_members and block.number >= producers.tenure.quorum.since:
            raise _uncertified(block)
        _check_has_no_members(block)
        return Proven(block, producers, f"{data(producers.of(block.number))} has signed")

    def _certified(self, genesis: Genesis, producers: Producers) -> Proven:
        quorums = Quorums(genesis, producers.tenure.quorum)
        for change in self.member_changes:
            quorums.take(*change)
        certificate, block = Certificate.decode(self.certificate), whole_root(self.root)
        quorum = quorums.check(certificate)
        later = rlp.decode_list(inflate(self.headers, HEADER_BYTES_MAX))
        headers = [block.header, *map(Header.from_item, later)]
        is_chain = all(each.parent_hash == parent.hash for parent, each in pairwise(headers))
        if not is_chain or headers[-1].hash != certificate.statement.block_hash:
            raise InvalidInput(f"block {block.number} doesn't lead to the certified block")
        signers = {each.signer(genesis.hash) for each in certificate.attestations}
        labels = ", ".join(label for address, label in quorum.members if address in signers)
        producers.add_certified(block)
        return Proven(
            block,
            producers,
            f"{len(signers)} of {len(quorum.members)} members have certified ({labels})",
            is_certified=True,
        )


def _check_has_no_members(block: RootBlock) -> None:
    """A proof can leave out the block that has introduced the members, but later blocks still name them."""
    if block.rules is not None and block.rules.members:
        raise _uncertified(block)


def _uncertified(block: RootBlock) -> InvalidInput:
    return InvalidInput(f"block {block.number} needs a certificate of the members")


def pack_headers(headers: Sequence[bytes]) -> bytes:
    """Encoded headers as a proof has them: their list in RLP, deflated."""
    return zlib.compress(rlp.encode_sequence(headers))
