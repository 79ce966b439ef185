"""Evidence that a member has signed two histories, as a file that can be checked with the genesis file alone.

It has two attestations of one key. If they are for blocks of different numbers, it also has the headers that lead
from the first one's number to the second one's block. Only those three fields count. The others are for people.
"""

from __future__ import annotations

from itertools import pairwise
from typing import Final, Literal

import msgspec

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.members.attestations import Attestation
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput
from quarkparsec.root.members.certifier import Equivocated
from quarkparsec.root.store import RootStore

HEADERS_MAX: Final = 2_048
"""The most headers that a master reads for evidence. Two attestations are seldom further apart than a checkpoint."""


class MemberEvidence(msgspec.Struct, frozen=True):
    """A file of evidence against a member. Bytes are in Base64."""

    kind: Literal["member with two histories"]
    chain: str
    signer: str
    label: str
    first: bytes
    second: bytes
    headers: list[bytes]

    def encode(self) -> bytes:
        """The text of the file."""
        return msgspec.json.format(msgspec.json.encode(self)) + b"\n"

    def check(self, genesis: Genesis) -> str:
        """What the evidence proves. Raises InvalidInput if that is nothing."""
        first, second = Attestation.decode(self.first), Attestation.decode(self.second)
        if (signer := first.signer(genesis.hash)) != second.signer(genesis.hash):
            raise InvalidInput("the two attestations are of two keys, or of another chain")
        number, other = second.statement[1:]
        headers = list(map(Header.decode, self.headers))
        if headers:
            if headers[-1].hash != other or any(
                b.parent_hash != a.hash for a, b in pairwise(headers)
            ):
                raise InvalidInput("the headers don't lead to the second attestation's block")
            number, other = headers[0].number, headers[0].hash
        if number != first.statement.number or other == first.statement.block_hash:
            raise InvalidInput(f"there is no second block {first.statement.number}")
        return (
            f"{data(signer)} has signed two histories, with {data(first.statement.block_hash)} "
            f"and {data(other)} as block {number}"
        )


def against_member(genesis: Genesis, chain: RootStore, lie: Equivocated) -> MemberEvidence | None:
    """The evidence for what a certifier has found; None if it would be too long, or its blocks are pruned."""
    member, stray, later = lie
    first, last = stray.statement.number, later.statement.number
    if last > first and (last - first >= HEADERS_MAX or first < chain.oldest()):
        return None
    numbers = range(first, last + 1) if last > first else ()
    return MemberEvidence(
        "member with two histories",
        data(genesis.hash),
        data(member.address),
        member.label,
        stray.encode(),
        later.encode(),
        [chain.header(each).encode() for each in numbers],
    )
