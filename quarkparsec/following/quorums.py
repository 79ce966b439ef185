"""Who the members of a chain are, for whoever doesn't have all blocks: a light client, or a follower that joins late.

It begins with the members of the genesis file, or with those that a producer has introduced (`producers`). Each
change must have the certificate of the members before it, or be their appointment. A source can hide the latest
changes, but then it has no certificate of a later block to show: former members don't sign those.
"""

from __future__ import annotations

from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.members.attestations import Certificate
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.signed import appointment_fault, is_appointed, rules_after
from quarkparsec.errors import InvalidInput
from quarkparsec.following.block_range import read_root
from quarkparsec.root.block_rows import header_in


class Quorums:
    """The members of one chain, as far as they are known."""

    def __init__(self, genesis: Genesis, first: Quorum) -> None:
        self._genesis: Final = genesis
        self._known: Final = [first]
        self.taken: Final[list[tuple[bytes, bytes]]] = []
        """The changes so far, as they came."""

    @property
    def last(self) -> Quorum:
        """The latest members that are known."""
        return self._known[-1]

    def take(self, encoded: bytes, certificate: bytes) -> None:
        """Follow the next root block that changes the members. An appointment has no certificate. Raises
        InvalidInput."""
        block, before = whole_root(encoded), self.last
        if certificate:
            self._check_handoff(block, Certificate.decode(certificate))
            after = rules_after(self._genesis, block).quorum
        elif block.rules is not None and is_appointed(block) and block.number >= before.since:
            parent_hash, after = block.header.parent_hash, block.rules.quorum
            if fault := appointment_fault(self._genesis, block.rules, parent_hash, None, before):
                raise InvalidInput(fault)
        else:
            raise InvalidInput(f"block {block.number} changes the members without a certificate")
        if after[:2] == before[:2] or after.since != block.number + bool(certificate):
            raise InvalidInput(f"block {block.number} isn't the next change of the members")
        self._known.append(after)
        self.taken.append((encoded, certificate))

    def check(self, certificate: Certificate) -> Quorum:
        """The members that have signed a certificate. Raises InvalidInput unless they are those of its block."""
        quorum = next(
            (it for it in reversed(self._known) if it.since <= certificate.number), Quorum()
        )
        certificate.check(self._genesis.hash, quorum)
        return quorum

    def _check_handoff(self, block: RootBlock, certificate: Certificate) -> None:
        certificate.check(self._genesis.hash, self.last)
        if certificate.statement[1:] != (block.number, block.hash):
            raise InvalidInput(f"block {block.number} comes with the certificate of another block")


def whole_root(encoded: bytes) -> RootBlock:
    """A root block whose header commits to all of it. Raises InvalidInput."""
    if encoded[:1] < b"\xc0":
        raise InvalidInput("a root block is a list")
    return read_root(encoded, Header.decode(header_in(encoded)))
