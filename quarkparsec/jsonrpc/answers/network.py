"""The answers for other clusters and light clients. Blocks are in Base64.

Whoever asks doesn't trust them, so cluster/network/ has stricter readers of its own.
"""

from quarkparsec.jsonrpc.answers.answer import Answer, HexData, HexHash, HexRecipient


class SignedBlocks(Answer):
    """A part of a packed range of blocks, which has `size` bytes in all."""

    genesis_hash: HexHash
    head: int
    hops: int | None
    """The distance from the producer, if that is known."""
    is_other: bool
    """Whether the batch is this node's own block, because the follower has another one of that number."""
    size: int
    syncing: bool
    batch: str
    tenure: HexHash | None


class StateRows(Answer):
    """A page of a shard's state, and the key at which the next one begins."""

    rows: str
    next: HexData


class BlockCertificate(Answer):
    """The members' signatures of a message that names a block."""

    number: int
    hash: HexHash
    members_since: int
    message: str
    signers: list[HexRecipient]
    signatures: list[HexData]


class MemberChange(Answer):
    """A root block that changes the members, with the former members' certificate."""

    block: str
    certificate: BlockCertificate | None


class LaterAttestations(Answer):
    """Attestations of blocks after a number."""

    after: int
    attestations: list[HexData]


class LandmarkSignatures(Answer):
    """Signatures of landmarks, and the block up to which the next ones are wanted."""

    wanted: int
    signatures: list[HexData]
