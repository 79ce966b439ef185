"""Lane 4: a shard credits the money that other shards have sent."""

from quarkparsec.chain.legs import Credit, Legs
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.legs import apply_credits, credit_fees
from quarkparsec.types import Address, Recipient, ShardId, ShardKey, Wei
from tests.runners.scene import Scene, recipient

NOBODY, SOMEBODY, FAR = recipient(1, home=4), recipient(2), recipient(3, home=1)


def credit(who: Recipient, key: int, amount: int) -> Credit:
    return Credit(who, ShardKey(key), Wei(amount))


def draft() -> BlockDraft:
    scene = Scene(shard_count=2)
    scene.state.put(SOMEBODY, 10)
    return BlockDraft(scene.working, scene.block)


def test_money_from_all_sources_arrives() -> None:
    made = draft()
    made.credits[ShardId(1)] = (credit(SOMEBODY, 0, 5), credit(NOBODY, 4, 7))
    made.credits[ShardId(0)] = (credit(SOMEBODY, 0, 1),)
    apply_credits(made)
    assert made.journal.entry(SOMEBODY).balance == 16
    assert made.journal.entry(NOBODY).balance == 7


def test_a_new_account_gets_its_home_key_or_the_credits_key_away_from_home() -> None:
    made = draft()
    made.credits[ShardId(1)] = (credit(NOBODY, 4, 7), credit(FAR, 6, 7))
    apply_credits(made)
    assert made.journal.entry(NOBODY).shard_key == 4
    assert made.journal.entry(FAR).shard_key == 6


def test_fees_reach_a_coinbase_that_is_a_contract_without_code_away_from_its_home() -> None:
    scene = Scene(shard_count=2)
    scene.state.put(FAR, nonce=1, shard_key=6)
    credit_fees(scene.working, FAR, Wei(7))
    scene.journal.begin_transaction(ShardKey(6), [Address(FAR, ShardKey(6))])
    assert scene.journal.entry(FAR).balance == 7


def test_a_credit_of_zero_creates_no_account() -> None:
    made = draft()
    made.credits[ShardId(1)] = (credit(NOBODY, 4, 0), credit(SOMEBODY, 0, 0))
    apply_credits(made)
    assert made.state.changes() == {}


def test_the_body_groups_credits_by_source_and_keeps_their_order() -> None:
    made = draft()
    first, second = credit(SOMEBODY, 0, 5), credit(NOBODY, 4, 7)
    made.credits[ShardId(3)] = (second, first)
    made.credits[ShardId(1)] = (first,)
    legs = made.legs
    assert [(each.source, each.credits) for each in legs.credits] == [
        (1, (first,)),
        (3, (second, first)),
    ]


def test_a_source_without_credits_is_not_in_the_body() -> None:
    made = draft()
    made.credits[ShardId(3)] = ()
    assert made.legs == Legs()
