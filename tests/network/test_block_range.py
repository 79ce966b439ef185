"""A follower accepts a block range only if all of it leads to the producer's signature."""

import zlib
from dataclasses import replace as with_fields

import pytest
from msgspec.structs import replace

from quarkparsec.chain.signed import BlockSignature, SignedBlock
from quarkparsec.errors import InvalidInput
from quarkparsec.network.block_range import (
    ROOT_BYTES_MAX,
    BlockRange,
    authenticate,
    inflate,
    read_root,
)
from quarkparsec.types import Demand
from tests.root.idle_chain import IdleChain
from tests.simulation.clusters.forger import honest, honest_block, signed
from tests.simulation.clusters.node import address_of, key_of

pytestmark = pytest.mark.slow


def range_of(*numbers):
    return BlockRange.of([honest_block(number) for number in numbers], with_bodies=len(numbers))


def after_block_1(block_range):
    return authenticate(honest().genesis, None, honest_block(1).root, block_range)


def test_a_packed_range_gives_its_blocks_with_a_signature_on_the_last_one():
    first, last = after_block_1(BlockRange.unpack(range_of(2, 3).pack()))
    assert first == honest_block(2)._replace(signature=None)
    assert last == honest_block(3)


@pytest.mark.parametrize(
    ("numbers", "reason"),
    [((3,), "doesn't follow block 1"), ((2, 4), "block 4 doesn't follow the one before it")],
)
def test_a_range_that_skips_a_block_is_refused(numbers, reason):
    with pytest.raises(InvalidInput, match=reason):
        after_block_1(range_of(*numbers))


def test_a_range_that_a_stranger_has_signed_is_refused():
    root, bodies, _ = honest_block(2)
    with pytest.raises(InvalidInput, match="but the producer is"):
        after_block_1(BlockRange.of([signed(root, bodies, "B")], with_bodies=1))


def test_the_signature_of_another_block_is_refused():
    with pytest.raises(InvalidInput, match="the signature is for another block"):
        after_block_1(replace(range_of(2), signature=range_of(3).signature))


def test_a_range_without_its_bodies_is_refused():
    with pytest.raises(InvalidInput, match="bodies are missing"):
        after_block_1(replace(range_of(2), bodies=[]))


def test_an_answer_is_inflated_only_up_to_the_limit():
    packed = zlib.compress(bytes(1_000))
    assert inflate(packed, 1_001) == bytes(1_000)
    with pytest.raises(InvalidInput, match="more than 999 bytes"):
        inflate(packed, 999)


def idle_chain(*changes, **fields):
    return IdleChain(3, changes, revision=4, producer=f"0x{address_of('A').hex()}", **fields)


def after_block_0(made, roots):
    blocks = [
        SignedBlock(each, (), BlockSignature.make(made.genesis, each, key_of("A")))
        for each in roots
    ]
    return authenticate(made.genesis, None, made.blocks[0], BlockRange.of(blocks, len(blocks)))


def test_a_producer_cannot_sign_beyond_its_handover():
    made = idle_chain((3, {"producer": address_of("B")}))
    assert len(after_block_0(made, made.blocks[1:3])) == 2
    with pytest.raises(InvalidInput, match="after block 2, which needs a signature of its own"):
        after_block_0(made, made.blocks[1:])


def test_a_demand_that_differs_from_the_headers_is_refused():
    made = idle_chain(base_fee_doubling_s=72)
    with pytest.raises(
        InvalidInput, match=r"a different demand \(congestion level\) than its header shows"
    ):
        after_block_0(made, [with_fields(made.blocks[1], demand=Demand.UNMET)])


def test_a_root_block_is_no_larger_than_its_gas_allows():
    with pytest.raises(InvalidInput, match="larger than its gas allows"):
        read_root(bytes(ROOT_BYTES_MAX + 1), idle_chain().blocks[1].header)
