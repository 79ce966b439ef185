"""Attestations: a member's signature that it has executed a block. A threshold of them is a certificate.

An attestation is a message of EIP-191:

    QuarkParsec chain 0x…, members of block 0: checked block 7, 0x…

A block's hash covers all earlier blocks, so it attests them, too. "Members of block 0" names the block since
which the chain has had the signer's quorum, so that a signature counts for no other quorum.
"""

import struct
from functools import lru_cache
from typing import Final, NamedTuple

from quarkparsec.chain.members.quorum import MEMBERS_MAX, Quorum
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.signatures import SIGNATURE_BYTES, signer_of_text
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.types import Epoch, Hash32, Recipient

_STATEMENT: Final = struct.Struct(">QQ32s")


class Statement(NamedTuple):
    """What members sign about a block."""

    since: Epoch
    """The block from which the signing members have been in office (`Quorum.since`)."""
    number: Epoch
    block_hash: Hash32

    def text(self, genesis_hash: Hash32) -> str:
        """Return the message that members sign."""
        return (
            f"QuarkParsec chain {data(genesis_hash)}, members of block {self.since}: "
            f"checked block {self.number}, {data(self.block_hash)}"
        )


class Attestation(NamedTuple):
    """One member's signed statement that it has executed a block, and all before it."""

    statement: Statement
    signature: bytes

    def signer(self, genesis_hash: Hash32) -> Recipient:
        """Recover the address that made the signature. Raises InvalidInput."""
        return _signer(self, genesis_hash)

    def encode(self) -> bytes:
        """Return since (8 bytes) ‖ number (8 bytes) ‖ hash ‖ signature."""
        return _STATEMENT.pack(*self.statement) + self.signature

    @classmethod
    def decode(cls, encoded: bytes) -> Attestation:
        """Read what `encode` wrote. Raises InvalidInput."""
        statement, signatures = Certificate.decode(encoded)
        if len(signatures) != 1:
            raise InvalidInput("an attestation must have exactly one signature")
        return cls(statement, signatures[0])


class Certificate(NamedTuple):
    """The attestations of a threshold of the members for one block."""

    statement: Statement
    signatures: tuple[bytes, ...]
    """The signatures, in the order of their signers' addresses."""

    @property
    def number(self) -> Epoch:
        return self.statement.number

    @property
    def attestations(self) -> list[Attestation]:
        return [Attestation(self.statement, signature) for signature in self.signatures]

    def check(self, genesis_hash: Hash32, quorum: Quorum) -> None:
        """Raise InvalidInput unless the certificate is signed by a threshold of `quorum`, and by nobody else."""
        if self.statement.since != quorum.since or not quorum.members:
            raise InvalidInput(f"block {self.number} is certified by other members than are known")
        try:
            quorum.verify_attestations(self.statement.text(genesis_hash), self.signatures)
        except Rejected as error:
            raise InvalidInput(
                f"the certificate of block {self.number} is wrong: {error}"
            ) from error

    def encode(self) -> bytes:
        """Return since (8 bytes) ‖ number (8 bytes) ‖ hash ‖ all signatures."""
        return _STATEMENT.pack(*self.statement) + b"".join(self.signatures)

    @classmethod
    def decode(cls, encoded: bytes) -> Certificate:
        """Read what `encode` wrote. Raises InvalidInput."""
        signatures = split_signatures(encoded[_STATEMENT.size :])
        statement = Statement(*_STATEMENT.unpack(encoded[: _STATEMENT.size]))
        if max(statement.since, statement.number) >> 62:
            raise InvalidInput("the block numbers in a certificate must be below 2^62")
        return cls(statement, signatures)


def split_signatures(joined: bytes) -> tuple[bytes, ...]:
    """Split `joined` into signatures of 65 bytes. Raises InvalidInput."""
    count, rest = divmod(len(joined), SIGNATURE_BYTES)
    if rest or not 0 < count <= MEMBERS_MAX:
        raise InvalidInput(f"expected 1 to {MEMBERS_MAX} signatures of {SIGNATURE_BYTES} bytes")
    return tuple(
        [
            joined[start : start + SIGNATURE_BYTES]
            for start in range(0, len(joined), SIGNATURE_BYTES)
        ]
    )


@lru_cache(maxsize=16 * MEMBERS_MAX)
def _signer(attestation: Attestation, genesis_hash: Hash32) -> Recipient:
    """Recover the signer of `attestation`. Cached, because clusters exchange the same attestations repeatedly."""
    return signer_of_text(attestation.statement.text(genesis_hash), attestation.signature)
