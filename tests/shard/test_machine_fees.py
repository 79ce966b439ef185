"""What a shard does about tips, a lowest base fee and denied senders."""

import pytest
from msgspec.structs import replace

from quarkparsec.chain.rules import Permissions
from quarkparsec.errors import Rejected
from quarkparsec.shard.candidate import Candidate
from tests.shard.cluster_of_one import ALICE, ANY_KEY, BOB, CAROL, GENESIS, DrivenShard, summary_of
from tests.simulation.wallet import FEE_CAP, TIP


def shard(**fields):
    driven = DrivenShard(genesis=replace(GENESIS, **fields))
    driven.welcome()
    return driven


@pytest.mark.parametrize(("payments", "is_ahead"), [(23, False), (24, True)])
def test_a_shuffle_keeps_high_tips_ahead_only_after_a_block_that_was_half_full(payments, is_ahead):
    driven = shard(shuffle="seeded")
    for nonce in range(payments):
        driven.admit(ALICE, nonce)
    driven.open()
    driven.commit(summary_of(*driven.seal()).block_hash)
    for nonce in range(payments, payments + 20):
        driven.admit(ALICE, nonce)
    dear = BOB.sign(0, CAROL.recipient, gas_limit=GENESIS.gas_limit, tip=2 * TIP)
    driven.take(Candidate(dear, ANY_KEY))
    driven.open(2)
    # It needs an empty block, so it only gets in if it comes first.
    assert summary_of(*driven.seal(2)).transaction_count == 20 + is_ahead


@pytest.mark.parametrize("name", ["min_base_fee", "fixed_base_fee"])
def test_a_fee_cap_that_no_block_could_take_is_refused(name):
    shard(**{name: FEE_CAP}).admit(ALICE, 0)
    with pytest.raises(Rejected, match=f"underpriced: .* lowest base fee, {FEE_CAP + 1}"):
        shard(**{name: FEE_CAP + 1}).admit(ALICE, 0)


def test_a_full_pool_compares_tips_at_the_shards_base_fee():
    driven = shard()
    pool, base_fee = driven.machine.pool, driven.machine.root_head.base_fee
    pool.limits = replace(pool.limits, pool_transactions=1)
    capped = ALICE.sign(0, CAROL.recipient, fee_cap=base_fee + 1, tip=base_fee)
    better = BOB.sign(0, CAROL.recipient, fee_cap=base_fee + 2, tip=2)
    for transaction in (capped, better):
        driven.take(Candidate(transaction, ANY_KEY))
    assert [item.transaction for item in pool] == [better]


def test_a_denied_sender_is_refused():
    driven = shard(permissions=Permissions(denied_senders=frozenset({ALICE.recipient})))
    driven.admit(BOB, 0)
    with pytest.raises(Rejected, match="senders that this chain denies"):
        driven.admit(ALICE, 0)
