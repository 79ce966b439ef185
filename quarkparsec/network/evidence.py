"""Fraud proofs: evidence against a producer or a member, as a file that any other node can check
(`maintenance.audit.accusations`). `Evidence` against a producer has two kinds:

    invalid block   the signed block range from that block on, with the bodies of its shards
    two histories   a signature on a block, and a signed range that begins with another block of that number

Only `batch` and `signature` count. The other fields are for people.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final, Literal

import msgspec

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.members.attestations import Attestation
from quarkparsec.chain.signed import BlockSignature, SignedBlock
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.quantities import data
from quarkparsec.codec.text import plain_json
from quarkparsec.errors import InvalidInput, malformed_as
from quarkparsec.network.block_range import BlockRange, check_signed_headers
from quarkparsec.root.members.certifier import Equivocated
from quarkparsec.root.store import RootStore
from quarkparsec.types import Recipient

HEADERS_MAX: Final = 2_048
"""The most headers that a master reads for evidence. Two attestations are seldom further apart than a checkpoint."""


class Evidence(msgspec.Struct, frozen=True):
    """A file of evidence. Bytes are in Base64."""

    kind: Literal["invalid block", "two histories"]
    chain: str
    block: int
    signer: str
    reason: str
    batch: bytes
    """The packed block range. The file's member has had this name since release 0.3.0."""
    signature: bytes = b""

    def __str__(self) -> str:
        if self.kind == "two histories":
            return f"the producer {self.signer} has signed two blocks {self.block}"
        return (
            f"the producer {self.signer} has signed an invalid block {self.block}: {self.reason}"
        )

    def encode(self) -> bytes:
        """Return the text of the file."""
        return msgspec.json.format(msgspec.json.encode(self)) + b"\n"

    @classmethod
    def decode(cls, text: bytes) -> Evidence:
        """Return the evidence in the text of a file. Raises InvalidInput."""
        with malformed_as(InvalidInput, "this is no file of evidence"):
            return read_typed_json(plain_json(text), cls)


def invalid_block(genesis: Genesis, blocks: Sequence[SignedBlock], reason: str) -> Evidence:
    """Return the evidence that the first of `blocks` is invalid. The last block carries the signature."""
    block_range = BlockRange.of(blocks, with_bodies=1)
    signer = check_signed_headers(genesis, block_range).signer
    return Evidence(
        "invalid block",
        data(genesis.hash),
        blocks[0].root.number,
        data(signer),
        reason,
        block_range.pack(),
    )


def two_histories(genesis: Genesis, ours: BlockSignature, theirs: BlockRange) -> Evidence:
    """Return the evidence that one key has signed both `ours` and `theirs`. Raises InvalidInput if it hasn't, or
    if they don't conflict."""
    signer, other = common_signer(genesis, ours, theirs)
    reason = f"{data(ours.block_hash)} and {data(other)}"
    packed = BlockRange(theirs.roots, [], theirs.signature).pack()
    return Evidence(
        "two histories",
        data(genesis.hash),
        ours.number,
        data(signer),
        reason,
        packed,
        ours.encode(),
    )


def common_signer(
    genesis: Genesis, ours: BlockSignature, theirs: BlockRange
) -> tuple[Recipient, bytes]:
    """Check that one key has signed both `ours` and a different block of that number, the first of `theirs`.

    Returns that key's address, and the hash of the other block. Raises InvalidInput otherwise.
    """
    headers, _, signer = check_signed_headers(genesis, theirs)
    if headers[0].number != ours.number or headers[0].hash == ours.block_hash:
        raise InvalidInput(f"there is no second block {ours.number}")
    if signer != ours.signer(genesis):
        raise InvalidInput(
            f"it has a different block {ours.number}, from another producer, {data(signer)}. "
            "If that one has been appointed, this node's last blocks are lost: see `quarkparsec rewind`"
        )
    return signer, headers[0].hash


class MemberEvidence(msgspec.Struct, frozen=True):
    """A file of evidence that a member has signed two histories. The genesis file is enough to check it.

    `first` and `second` are two attestations of one key. If their blocks have different numbers, `headers` lead
    from the first one's number to the second one's block. The other fields are for people. Bytes are in Base64.
    """

    kind: Literal["member with two histories"]
    chain: str
    signer: str
    label: str
    first: bytes
    second: bytes
    headers: list[bytes]

    def encode(self) -> bytes:
        """Return the text of the file."""
        return msgspec.json.format(msgspec.json.encode(self)) + b"\n"

    def check(self, genesis: Genesis) -> str:
        """Verify the evidence, and return what it proves, as a sentence. Raises InvalidInput if it proves nothing."""
        first, second = Attestation.decode(self.first), Attestation.decode(self.second)
        if (signer := first.signer(genesis.hash)) != second.signer(genesis.hash):
            raise InvalidInput("the two attestations are of two keys, or of another chain")
        number, other = second.statement.number, second.statement.block_hash
        headers = list(map(Header.decode, self.headers))
        if headers:
            if headers[-1].hash != other or any(
                child.parent_hash != parent.hash for parent, child in pairwise(headers)
            ):
                raise InvalidInput("the headers don't lead to the second attestation's block")
            number, other = headers[0].number, headers[0].hash
        if number != first.statement.number or other == first.statement.block_hash:
            raise InvalidInput(f"there is no second block {first.statement.number}")
        return (
            f"{data(signer)} has signed two histories, with {data(first.statement.block_hash)} "
            f"and {data(other)} as block {number}"
        )


def against_member(
    genesis: Genesis, chain: RootStore, equivocation: Equivocated
) -> MemberEvidence | None:
    """Build the evidence that a member has signed two histories, from the two attestations in `equivocation`.

    Returns None if the headers between their blocks are too many, or pruned from `chain`.
    """
    member, stray, later = equivocation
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
        [chain.header(number).encode() for number in numbers],
    )
