"""Signed blocks: what a producer and an owner sign, and whose signature a block needs.

Signatures are outside the headers. A block's hash covers all earlier blocks, so one signature authenticates them,
too. Both kinds are messages of EIP-191, which every wallet can sign and check:

    QuarkParsec chain 0x…: block 7 is 0x…, demand 0          by the producer
    QuarkParsec chain 0x…: after block 7, 0x…, 0x… produces   by the owner, to appoint another producer

From the second appointment on, its number follows: `… produces, appointment 2`. It orders the tenures
(`root.signers.tenures`), and the rules have it after the signature.

On a chain with members, a threshold of them signs an appointment, in the owner's place. It may also name other
members: `…, and 2 of these members sign: 0x… Bank A; 0x… Bank B (approver 0x…); …`.

The chain is named by the hash of its genesis file. The demand is the only field of a root block that its hash doesn't
cover.
"""

import struct
from collections.abc import Callable
from hashlib import sha256
from typing import Final, NamedTuple

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.members.attestations import split_signatures
from quarkparsec.chain.members.proposals import SIGNABLE_BYTES
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.revisions import GROWING_LIMITS, SUMMARIES
from quarkparsec.chain.rules import ChainRules, rules_in_force
from quarkparsec.codec import rlp
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.signatures import SIGNATURE_BYTES, sign_text, signer_of_text
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.types import Epoch, Hash32, Recipient

Key = bytes | Callable[[str], bytes]
"""A private key, or a function that signs a text with a remote key and may raise Unavailable."""

_ENCODED: Final = struct.Struct(">Q32sB65s")
"""The layout of a `BlockSignature`."""

APPOINTMENTS_PER_BLOCK: Final = 1_024
"""By how much the highest allowed appointment number grows with every block.

Several appointed producers may fail at the same block.
"""


class BlockSignature(NamedTuple):
    """A producer's signed statement that a root block is committed."""

    number: Epoch
    block_hash: Hash32
    demand: int
    signature: bytes

    @classmethod
    def make(cls, genesis: Genesis, block: RootBlock, private_key: Key) -> BlockSignature:
        """Sign a committed block. Raises Unavailable."""
        unsigned = cls(block.number, block.hash, int(block.demand), b"")
        return unsigned._replace(signature=sign_with(private_key, unsigned.text(genesis)))

    def text(self, genesis: Genesis) -> str:
        """Return the message that the producer signs."""
        block = f"block {self.number} is {data(self.block_hash)}"
        return f"QuarkParsec chain {data(genesis.hash)}: {block}, demand {self.demand}"

    def signer(self, genesis: Genesis) -> Recipient:
        """Recover the address that made the signature. Raises InvalidInput."""
        return signer_of_text(self.text(genesis), self.signature)

    def is_of(self, block: RootBlock) -> bool:
        """Return whether the signed number, hash and demand are those of `block`. The signer isn't checked."""
        return self[:3] == (block.number, block.hash, block.demand)

    def encode(self) -> bytes:
        """Return number (8 bytes) ‖ hash ‖ demand (1 byte) ‖ signature."""
        return _ENCODED.pack(*self)

    @classmethod
    def decode(cls, encoded: bytes) -> BlockSignature:
        """Read what `encode` wrote. Raises InvalidInput."""
        if len(encoded) != _ENCODED.size:
            raise InvalidInput(f"a block's signature must have {_ENCODED.size} bytes")
        return cls(*_ENCODED.unpack(encoded))


class SignedBlock(NamedTuple):
    """A root block that a signature authenticates, with the bodies of its shard blocks. It hasn't been executed."""

    root: RootBlock
    bodies: tuple[bytes, ...]
    """`ShardBlock.body` of each participant."""

    signature: BlockSignature | None = None
    """The producer's signature. Only the last block of a block range has one."""


def sign_with(key: Key, text: str) -> bytes:
    """Sign `text` (EIP-191) with a local or a remote `key`. Raises Unavailable."""
    return sign_text(text, key) if isinstance(key, bytes) else key(text)


def rules_after(genesis: Genesis, parent: RootBlock) -> ChainRules:
    """Return the rules of the block after `parent`, assuming that no other producer is appointed for it."""
    return rules_in_force(parent.next_rules, genesis.rules)


def is_appointed(block: RootBlock) -> bool:
    """Return whether `block` claims to be the first of a new producer whom the owner or the members have appointed.

    Their signatures aren't verified here.
    """
    return block.begins_rules and bool(block.rules and block.rules.appointment)


def is_succession(block: RootBlock) -> bool:
    """Return whether `block` is a signer change: it changes the producer, the owner or the members.

    A client that trusts only the genesis file needs all such blocks.
    """
    rules, after = block.rules, block.next_rules
    if rules is None or after is None:
        return False
    is_same = (rules.producer, rules.owner, rules.members_since) == (
        after.producer,
        after.owner,
        after.members_since,
    )
    return is_appointed(block) or not is_same


def is_bound(block: RootBlock) -> bool:
    """Return whether the hash of `block` covers every byte of its shards' bodies (`block.hash_body`).

    That holds on a chain with a producer. An invalid body is then the producer's fault, and not a relaying peer's.
    """
    return block.producer is not None


def appointment_text(
    genesis: Genesis,
    number: int,
    last: Hash32,
    producer: Recipient,
    appointment: int = 1,
    quorum: Quorum | None = None,
) -> str:
    """Return the message that appoints `producer` to continue after the block with `number` and the hash `last`.

    `appointment` is the appointment's number. `quorum` has the new members, if they change, too.
    """
    after = f"after block {number}, {data(last)}"
    text = f"QuarkParsec chain {data(genesis.hash)}: {after}, {data(producer)} produces"
    if appointment != 1:
        text += f", appointment {appointment}"
    if quorum is not None:
        members = "; ".join(member.text for member in quorum.members)
        text += f", and {quorum.threshold} of these members sign: {members}"
    return text


def appointment_summary(text: str, revision: int) -> str:
    """Return the short message that a member may sign in place of the long appointment `text`.

    Returns "" if `text` is short enough, or if `revision` allows no summaries.
    """
    if revision < SUMMARIES or len(text) <= SIGNABLE_BYTES:
        return ""
    head, _, members = text.partition(" of these members sign: ")
    return (
        f"{head} of {members.count(';') + 1} members sign. "
        f"SHA-256 of the whole appointment: {sha256(text.encode()).hexdigest()}"
    )


def numbered(signature: bytes, appointment: int) -> bytes:
    """Encode the value of `ChainRules.appointment`, which proves that a new producer was appointed.

    It has the concatenated signatures in `signature`, and then the sequence number `appointment` unless that is 1.
    """
    return signature if appointment == 1 else signature + rlp.scalar_bytes(appointment)


def appointment_number(rules: ChainRules) -> int:
    """Return the sequence number of the appointment that installed the producer of `rules`. It defaults to 1."""
    return int.from_bytes(rules.appointment[len(_signatures(rules)) :], "big") or 1


def appointment_number_max(revision: int, block: int) -> int:
    """Return the highest sequence number that the appointment of a new producer for `block` may have.

    From the revision GROWING_LIMITS on, it grows with every block, so that no signer can use up all numbers.
    """
    added = APPOINTMENTS_PER_BLOCK * block if revision >= GROWING_LIMITS else 0
    # JavaScript's numbers are exact below this cap, which 50 blocks a second reach after 2,700 years.
    return min(2**32 + added, 2**52) - 1


def appointer(genesis: Genesis, rules: ChainRules, parent_hash: Hash32) -> Recipient | None:
    """Recover the address that signed the appointment of the producer in `rules`; None if that is malformed."""
    try:
        return signer_of_text(_text_of(genesis, rules, parent_hash, None), _signatures(rules))
    except InvalidInput:
        return None


def appointment_fault(
    genesis: Genesis,
    rules: ChainRules,
    parent_hash: Hash32,
    owner: Recipient | None,
    quorum: Quorum,
    *,
    after_boundary: bool = False,
) -> str | None:
    """Verify the signatures that appoint the producer in `rules`. Return why they are invalid, or None.

    A threshold of `quorum` must have signed, or `owner` if there are no members. The signed text usually names
    members only if they differ from `quorum`. With `after_boundary`, the members have changed meanwhile, so the text
    names them only if it restores `quorum`.
    """
    if not quorum.members:
        is_signed = owner is not None and appointer(genesis, rules, parent_hash) == owner
        return None if is_signed else "the owner hasn't appointed the block's producer"
    others = rules.quorum if (rules.quorum[:2] == quorum[:2]) == after_boundary else None
    try:
        text = _text_of(genesis, rules, parent_hash, others)
        summary = appointment_summary(text, rules.revision)
        quorum.approving(text, split_signatures(_signatures(rules)), summary)
    except (InvalidInput, Rejected) as error:
        return f"the members haven't appointed the block's producer: {error}"
    if not rules.members:
        return "a chain that has members can't lose them all"
    return rules.fault() or None


def _signatures(rules: ChainRules) -> bytes:
    """Return the concatenated signatures in `rules.appointment`, without the appointment's number."""
    return rules.appointment[: len(rules.appointment) // SIGNATURE_BYTES * SIGNATURE_BYTES]


def _text_of(
    genesis: Genesis, rules: ChainRules, parent_hash: Hash32, quorum: Quorum | None
) -> str:
    """Rebuild the message that was signed for the appointment with which `rules` begin. Raises InvalidInput."""
    number = appointment_number(rules)
    if rules.producer is None or numbered(_signatures(rules), number) != rules.appointment:
        raise InvalidInput("the appointment is malformed")
    if number > (highest := appointment_number_max(rules.revision, rules.since)):
        raise InvalidInput(f"the appointment's number is above {highest}")
    return appointment_text(genesis, rules.since - 1, parent_hash, rules.producer, number, quorum)
