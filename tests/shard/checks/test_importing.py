"""A follower's shard refuses a block that breaks a rule, although its legs and its header fit."""

from types import SimpleNamespace

import pytest

from quarkparsec.chain.block import BodyEntry, ShardBlock
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.legs import Credit, CreditsFrom, Legs
from quarkparsec.codec import rlp
from quarkparsec.shard.blocks.building import BuiltBlock, build_block
from quarkparsec.shard.blocks.replay import run_lanes
from quarkparsec.shard.checks.importing import import_round
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.types import home_key
from quarkparsec.wire.epoch import GivenBlock, Round
from tests.chain.blocks import header
from tests.chain.genesis_text import text
from tests.shard.four_shards import PEOPLE, SHARD_COUNT, SHARDS, FourShards

ALICE, BOB = PEOPLE[0][0], PEOPLE[1][0].recipient
HOME = home_key(BOB)
KEYS = {"home": HOME, "beside home": HOME ^ SHARD_COUNT, "away": 2}


def import_transfer(transaction, key):
    """What shard 0 makes of a block in which the producer has paid a transfer under this key."""
    shards = FourShards()
    shards.epoch = 1
    state, opening = shards.states[0], shards.opening()
    produced, followed = (
        BlockDraft(opening.context.working_state(state, state.place), opening.context)
        for _ in range(2)
    )
    entry = BodyEntry(transaction.raw, transaction.sender, key)
    list(run_lanes(produced, ShardBlock(header(), (entry,), Legs((), 1), 0), lambda *_: None))
    block = build_block(state, produced, 0, opening).block
    taken = Legs(credits=(CreditsFrom(0, (Credit(transaction.to, key, transaction.value),)),))
    legs = dict.fromkeys(SHARDS, Legs()) | {0: block.legs, key % SHARD_COUNT: taken}
    given = GivenBlock(
        block.header.encode(),
        rlp.encode_sequence([entry.encode()]),
        rlp.encode_scalar(0),
        {shard_id: each.encode() for shard_id, each in legs.items()},
    )
    open_round = SimpleNamespace(round=Round(1, 1, 1), draft=followed, opening=opening)
    return import_round(parse_genesis(text()), state, open_round, given)


@pytest.mark.parametrize("paid", KEYS)
@pytest.mark.parametrize("signed", [None, *KEYS])
def test_a_transfer_is_paid_under_its_signed_key_or_else_at_home(signed, paid):
    if signed is None:
        transaction = ALICE.sign(0, BOB, 5)
    else:
        transaction = ALICE.sign_native(0, home_key(ALICE.recipient), BOB, KEYS[signed], 5, 21_000)
    outcome = import_transfer(transaction, KEYS[paid])
    if paid == (signed or "home"):
        assert isinstance(outcome, BuiltBlock), outcome
    else:
        assert "pays under another shard key than its recipient's" in outcome
