"""Signed blocks: what a producer and an owner sign, and whose signature a block needs.

Signatures are outside the headers. A block's hash covers all earlier blocks, so one signature vouches for them, too.
Both kinds are messages of EIP-191, which every wallet can sign and check:

    QuarkParsec chain 0x…: block 7 is 0x…, demand 0          by the producer
    QuarkParsec chain 0x…: after block 7, 0x…, 0x… produces   by the owner, to appoint another producer

From the second appointment on, its number follows: `… produces, appointment 2`. It orders the tenures
(`root.following.tenures`), and the rules have it after the signature.

The chain is named by the hash of its genesis file. The demand is the only field of a root block that its hash doesn't
cover.
"""

from __future__ import annotations

import struct
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.rules import ChainRules, rules_in_force
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.signatures import SIGNATURE_BYTES, hash_message, recover_hash, sign_hash
from quarkparsec.errors import InvalidInput
from quarkparsec.types import Epoch, Hash32, Recipient

_ENCODED: Final = struct.Struct(">Q32sB65s")
_NUMBER_BYTES: Final = 4


class BlockSignature(NamedTuple):
    """A producer's word that a root block is committed."""

    number: Epoch
    block_hash: Hash32
    demand: int
    signature: bytes

    @classmethod
    def make(cls, genesis: Genesis, block: RootBlock, private_key: bytes) -> BlockSignature:
        """Sign a committed block."""
        unsigned = cls(block.number, block.hash, int(block.demand), b"")
        signed = sign_hash(hash_message(unsigned.text(genesis).encode()), private_key)
        return unsigned._replace(signature=signed)

    def text(self, genesis: Genesis) -> str:
        """The message that is signed."""
        block = f"block {self.number} is {data(self.block_hash)}"
        return f"QuarkParsec chain {data(genesis.hash)}: {block}, demand {self.demand}"

    def signer(self, genesis: Genesis) -> Recipient:
        """Whose signature it is. Raises InvalidInput."""
        return recover_hash(hash_message(self.text(genesis).encode()), self.signature)

    def is_of(self, block: RootBlock) -> bool:
        """Whether it is about this block."""
        return self[:3] == (block.number, block.hash, block.demand)

    def encode(self) -> bytes:
        """number (8 bytes) ‖ hash ‖ demand (1 byte) ‖ signature."""
        return _ENCODED.pack(*self)

    @classmethod
    def decode(cls, encoded: bytes) -> BlockSignature:
        """Read what `encode` wrote. Raises InvalidInput."""
        if len(encoded) != _ENCODED.size:
            raise InvalidInput(f"a block's signature has {_ENCODED.size} bytes")
        return cls(*_ENCODED.unpack(encoded))


class SignedBlock(NamedTuple):
    """A root block that a signature vouches for, with the blocks of its shards. None of it has been executed."""

    root: RootBlock
    bodies: tuple[bytes, ...]
    """`ShardBlock.body` of each participant."""

    signature: BlockSignature | None = None
    """The producer's signature. Only the last block of a block range has one."""


def rules_after(genesis: Genesis, parent: RootBlock) -> ChainRules:
    """The rules of the block after `parent`, unless the owner appoints another producer."""
    return rules_in_force(parent.next_rules, genesis.rules)


def is_appointed(block: RootBlock) -> bool:
    """Whether a block claims to be the first of a producer that the owner has appointed."""
    return block.begins_rules and bool(block.rules and block.rules.appointment)


def is_succession(block: RootBlock) -> bool:
    """Whether a block changes the producer or the owner. Whoever trusts only the genesis file needs all of these."""
    rules, after = block.rules, block.next_rules
    if rules is None or after is None:
        return False
    return is_appointed(block) or (rules.producer, rules.owner) != (after.producer, after.owner)


def is_bound(block: RootBlock) -> bool:
    """Whether the hash of a block covers every byte of its shards' bodies (`block.hash_body`)."""
    return block.producer is not None


def appointment_text(
    genesis: Genesis, number: int, last: Hash32, producer: Recipient, appointment: int = 1
) -> str:
    """What the owner signs to let `producer` go on from the block with this number and the hash `last`."""
    after = f"after block {number}, {data(last)}"
    text = f"QuarkParsec chain {data(genesis.hash)}: {after}, {data(producer)} produces"
    return text if appointment == 1 else f"{text}, appointment {appointment}"


def numbered(signature: bytes, appointment: int) -> bytes:
    """An appointment as the rules have it: the owner's signature, and its number unless that is 1."""
    return signature if appointment == 1 else signature + rlp.scalar_bytes(appointment)


def appointment_number(rules: ChainRules) -> int:
    """The number of the appointment with which these rules begin."""
    return int.from_bytes(rules.appointment[SIGNATURE_BYTES:][:_NUMBER_BYTES], "big") or 1


def appointer(genesis: Genesis, rules: ChainRules, parent_hash: Hash32) -> Recipient | None:
    """Who has signed the appointment with which these rules begin; None if it is no signature."""
    signature, number = rules.appointment[:SIGNATURE_BYTES], appointment_number(rules)
    if rules.producer is None or numbered(signature, number) != rules.appointment:
        return None
    text = appointment_text(genesis, rules.since - 1, parent_hash, rules.producer, number)
    try:
        return recover_hash(hash_message(text.encode()), signature)
    except InvalidInput:
        return None
