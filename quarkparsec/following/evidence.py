"""Evidence of a producer's lie, as a file that can be checked on any other node (`audit.accusations`).

    invalid block   the signed block range from that block on, with the bodies of its shards
    two histories   a signature on a block, and a signed range that begins with another block of that number

Only `batch` and `signature` count. The other fields are for people.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

import msgspec

from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import BlockSignature, SignedBlock
from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.codec.quantities import data
from quarkparsec.codec.text import plain_json
from quarkparsec.errors import InvalidInput, malformed_as
from quarkparsec.following.block_range import BlockRange, vouch
from quarkparsec.types import Recipient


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
        """The text of the file."""
        return msgspec.json.format(msgspec.json.encode(self)) + b"\n"

    @classmethod
    def decode(cls, text: bytes) -> Evidence:
        """The evidence in the text of a file. Raises InvalidInput."""
        with malformed_as(InvalidInput, "this is no file of evidence"):
            return read_typed_json(plain_json(text), cls)


def invalid_block(genesis: Genesis, blocks: Sequence[SignedBlock], reason: str) -> Evidence:
    """The evidence against the first of these blocks. The last one has the signature."""
    block_range = BlockRange.of(blocks, with_bodies=1)
    signer = vouch(genesis, block_range).signer
    return Evidence(
        "invalid block",
        data(genesis.hash),
        blocks[0].root.number,
        data(signer),
        reason,
        block_range.pack(),
    )


def two_histories(genesis: Genesis, ours: BlockSignature, theirs: BlockRange) -> Evidence:
    """The evidence that one key has signed both. Raises InvalidInput if it hasn't, or if they agree."""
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
    """Who has signed two blocks of one number, and the hash of the second. Raises InvalidInput if nobody has."""
    headers, _, signer = vouch(genesis, theirs)
    if headers[0].number != ours.number or headers[0].hash == ours.block_hash:
        raise InvalidInput(f"there is no second block {ours.number}")
    if signer != ours.signer(genesis):
        raise InvalidInput(
            f"it has another block {ours.number}, from another producer, {data(signer)}. "
            "If that one has been appointed, this node's last blocks are lost: see `quarkparsec rewind`"
        )
    return signer, headers[0].hash
