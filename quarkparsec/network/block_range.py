"""Block range codec and authentication: consecutive root blocks, their shards' bodies, and the signature of the
last one.

It is sent as deflated msgpack. Headers and rules of shard blocks are left out, because the root blocks have them.

A follower decodes nothing before a hash or a size ties it to the signature. So untrusted bytes cost little memory,
and can't make a valid block look invalid.
"""

import zlib
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Annotated, Final, NamedTuple

import msgspec
from msgspec import Meta

from quarkparsec.chain.block import RootBlock, hash_body
from quarkparsec.chain.commitments import root_state_root
from quarkparsec.chain.fees import base_fee_after
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.header import Header
from quarkparsec.chain.load import record_of
from quarkparsec.chain.signed import (
    BlockSignature,
    SignedBlock,
    is_appointed,
    is_succession,
)
from quarkparsec.codec.quantities import data
from quarkparsec.errors import InvalidInput, malformed_as
from quarkparsec.limits import FRAME_BYTES_MAX, RANGE_UNSIGNED_MAX, SHARDS_MAX
from quarkparsec.root.block_rows import header_in
from quarkparsec.root.importing.successor import has_open_demand
from quarkparsec.root.signers.authority import Authority
from quarkparsec.types import Demand, Recipient

ROOT_BYTES_MAX: Final = 2**21
"""A root block without its order metadata: 256 summaries, and the lists of its rules and of 17 changes."""

_GAS_PER_OUTLINE_BYTE: Final = 512
"""A root block may have one byte of order metadata for each so much gas, up to _OUTLINE_BYTES."""
_OUTLINE_BYTES: Final = 2**21
_FASTEST: Final = 1

_Bodies = Annotated[list[bytes], Meta(max_length=SHARDS_MAX)]


class BlockRange(msgspec.Struct, frozen=True, array_like=True):
    """Root blocks, their bodies and a signature, as they are sent. Nothing in it has been checked."""

    roots: Annotated[list[bytes], Meta(min_length=1, max_length=RANGE_UNSIGNED_MAX)]
    bodies: Annotated[list[_Bodies], Meta(max_length=RANGE_UNSIGNED_MAX)]
    """The bodies, by block and participant. Where only some blocks matter, those of the later ones are left out."""
    signature: bytes

    def pack(self, *, is_compressed: bool = True) -> bytes:
        """Serialize the range. `unpack` reads the result whether it is compressed or not."""
        level = _FASTEST if is_compressed else zlib.Z_NO_COMPRESSION
        return zlib.compress(msgspec.msgpack.encode(self), level)

    @classmethod
    def unpack(cls, packed: bytes, bytes_max: int = FRAME_BYTES_MAX) -> BlockRange:
        """Deserialize a range of at most `bytes_max` decompressed bytes. Raises InvalidInput."""
        with malformed_as(InvalidInput, "a malformed batch"):
            return msgspec.msgpack.decode(inflate(packed, bytes_max), type=cls)

    @classmethod
    def of(cls, blocks: Sequence[SignedBlock], with_bodies: int) -> BlockRange:
        """Return the range of `blocks`, with the bodies of the first `with_bodies` of them."""
        bodies = [list(block.bodies) for block in blocks[:with_bodies]]
        signature = blocks[-1].signature
        return cls(
            [block.root.encode() for block in blocks],
            bodies,
            signature.encode() if signature else b"",
        )


class SignedHeaders(NamedTuple):
    """Consecutive headers, with the verified signature of the last one."""

    headers: list[Header]
    signature: BlockSignature
    signer: Recipient


def range_bytes_max(shard_count: int) -> int:
    """Return the size limit of a decompressed block range: one epoch in which every shard's block is the largest."""
    return FRAME_BYTES_MAX * max(2, shard_count)


def inflate(packed: bytes, bytes_max: int) -> bytes:
    """Decompress an answer to at most `bytes_max` bytes. Raises InvalidInput."""
    inflater = zlib.decompressobj()
    try:
        inflated = inflater.decompress(packed, bytes_max)
    except zlib.error as error:
        raise InvalidInput(f"an answer can't be inflated: {error}") from error
    if not inflater.eof:
        raise InvalidInput(f"an answer is cut off, or has more than {bytes_max:,} bytes")
    return inflated


def check_signed_headers(genesis: Genesis, block_range: BlockRange) -> SignedHeaders:
    """Check that the headers of `block_range` form a chain up to the signed block, and recover the signer. Whether
    that key may sign isn't checked. Raises InvalidInput."""
    signature = BlockSignature.decode(block_range.signature)
    if any(root[:1] < b"\xc0" for root in block_range.roots):
        raise InvalidInput("a root block must be an RLP list")
    headers = [Header.decode(header_in(root)) for root in block_range.roots]
    for parent, header in pairwise(headers):
        if header.parent_hash != parent.hash:
            raise InvalidInput(f"block {header.number} doesn't follow the one before it")
    if (headers[-1].number, headers[-1].hash) != (signature.number, signature.block_hash):
        raise InvalidInput("the signature is for another block than the last one")
    return SignedHeaders(headers, signature, signature.signer(genesis))


def read_root(encoded: bytes, header: Header) -> RootBlock:
    """Decode the root block that belongs to `header`. Raises InvalidInput unless the header commits to it."""
    if len(encoded) > ROOT_BYTES_MAX + min(
        header.gas_used // _GAS_PER_OUTLINE_BYTE, _OUTLINE_BYTES
    ):
        raise InvalidInput(f"root block {header.number} is larger than its gas allows")
    block = RootBlock.decode(encoded)
    money = block.fees_pending, block.supply
    if root_state_root(block.summaries, *money, block.rules, block.upcoming) != header.state_root:
        raise InvalidInput(f"root block {header.number} doesn't fit its state root")
    return block


def decode_verified_root(encoded: bytes) -> RootBlock:
    """Decode a root block, and check it against the state root of its own header. Raises InvalidInput."""
    if encoded[:1] < b"\xc0":
        raise InvalidInput("a root block must be an RLP list")
    return read_root(encoded, Header.decode(header_in(encoded)))


def authenticate(
    genesis: Genesis,
    trusted: Recipient | None,
    parent: RootBlock,
    block_range: BlockRange,
    with_bodies: int = 0,
) -> list[SignedBlock]:
    """Return the blocks of `block_range`, after checking that the producer has signed them and that they follow
    `parent`. Raises InvalidInput.

    `trusted` signs the blocks whose rules name no producer. `with_bodies`: how many must have bodies; by default all.
    """
    headers, signature, signer = check_signed_headers(genesis, block_range)
    if headers[0].parent_hash != parent.hash:
        raise InvalidInput(
            f"its block {headers[0].number} doesn't follow block {parent.number} of this node"
        )
    if len(block_range.bodies) != (with_bodies or len(headers)):
        raise InvalidInput("bodies are missing")
    authority, first = Authority.at(genesis, parent, trusted), parent.number + 1
    if authority.tenure.owner is None and not authority.has_members:
        authority.check_producer(first, signer)
    last = read_root(block_range.roots[-1], headers[-1])
    _check_signer(authority, first, last, signer)
    blocks: list[SignedBlock] = []
    for index, (encoded, header) in enumerate(zip(block_range.roots, headers, strict=True)):
        block = last if header is headers[-1] else read_root(encoded, header)
        if blocks and is_succession(parent):
            raise InvalidInput(
                f"the batch continues after block {parent.number}, which needs a signature of its own"
            )
        check_unhashed_fields(block, parent)
        bodies = tuple(block_range.bodies[index]) if index < len(block_range.bodies) else ()
        if index < len(block_range.bodies):
            check_bodies(block, bodies)
        blocks.append(SignedBlock(block, bodies, signature if header is headers[-1] else None))
        parent = block
    if not signature.is_of(parent):
        raise InvalidInput(
            f"block {parent.number} has a different demand (congestion level) than was signed"
        )
    return blocks


def _check_signer(authority: Authority, first: int, last: RootBlock, signer: Recipient) -> None:
    """Raise InvalidInput unless `signer` may sign the blocks from number `first` to the block `last`.

    Usually that takes the producer of `first`. If `last` validly appoints a new producer, only that producer may sign
    it. The signature then covers earlier blocks only on a chain with members: they have signed the appointment, and
    so its parent, whose producer may never have signed it.

    A block with a forged appointment passes if the present producer has signed it, so that it can become evidence.
    """
    if last.rules is None or not is_appointed(last):
        authority.check_producer(first, signer)
    elif not authority.appointment_fault(last.rules, last.header.parent_hash):
        if signer != last.producer or not (first == last.number or authority.has_members):
            raise InvalidInput(
                f"block {last.number} needs a signature of its own, by the appointed key"
            )
    elif signer != authority.tenure.producer:  # the producer's own forgery is evidence
        who = "the members haven't" if authority.has_members else "the owner hasn't"
        raise InvalidInput(f"{who} appointed {data(signer)}, who signed block {last.number}")


def check_unhashed_fields(block: RootBlock, parent: RootBlock) -> None:
    """Raise InvalidInput if a field of `block` that its hash doesn't cover contradicts the fields that it does.

    `participants` must be the shards whose headers differ from those in `parent`. `demand`, the congestion signal,
    must match the header's load record. It is also an error if only another `demand` in `parent` would explain the
    base fee of `block`.
    """
    is_new = [
        summary.header != before.header
        for summary, before in zip(block.summaries, parent.summaries, strict=False)
    ]
    if block.participants != tuple([shard for shard, has_block in enumerate(is_new) if has_block]):
        raise InvalidInput(f"block {block.number} has other participants than its summaries show")
    if (record := record_of(block.header)) and record.demand != block.demand:
        raise InvalidInput(
            f"block {block.number} has a different demand (congestion level) than its header shows"
        )
    try:
        base_fee, rules = block.header.base_fee, parent.next_rules or block.rules
        fits = (
            base_fee_after(replace(parent, demand=demand), rules) == base_fee for demand in Demand
        )
        if base_fee_after(parent, rules) != base_fee and not has_open_demand(parent) and any(fits):
            raise InvalidInput(
                f"block {parent.number} has a different demand (congestion level) than its successor shows"
            )
    except ArithmeticError as error:
        raise InvalidInput(f"block {parent.number} has a gas limit of 0") from error


def check_bodies(block: RootBlock, bodies: Sequence[bytes]) -> None:
    """Raise InvalidInput unless `bodies` has one body for each shard that made a block for `block`.

    On a chain with a producer, each body must also match the hash in its shard's header.
    """
    if len(bodies) != len(block.participants) or any(
        len(body) > FRAME_BYTES_MAX for body in bodies
    ):
        raise InvalidInput(
            f"the bodies of block {block.number} are too few, too many or too large"
        )
    if block.rules is None or block.rules.producer is None:
        return
    for shard_id, body in zip(block.participants, bodies, strict=True):
        if hash_body(body, block.rules) != block.summaries[shard_id].shard_header().extra_data:
            raise InvalidInput(
                f"the body of shard {shard_id} in block {block.number} doesn't fit its header"
            )
