"""An owner answers only for what lives in its shard, and its answer fits into a message."""

import pytest

from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.sums import owner
from quarkparsec.types import home_key
from quarkparsec.wire.sums import Promise, Standing
from tests.shard.four_shards import SHARD_COUNT
from tests.shard.lanes.sums.dapps import ACCOUNTS, AWAY_ROBOT, MINT, ROBOT, TWIN_ROBOT
from tests.shard.lanes.sums.summing_shards import SummingShards


@pytest.mark.parametrize(("spare_bytes", "sent"), [(1, [ROBOT, MINT]), (0, [ROBOT])])
def test_codes_are_sent_once_and_until_they_reach_the_limit(spare_bytes, sent, monkeypatch):
    monkeypatch.setattr(owner, "FETCHED_CODE_BYTES_MAX", len(ACCOUNTS[ROBOT].code) + spare_bytes)
    shards = SummingShards()
    context, state = shards.context(), shards._plain
    draft = BlockDraft(context.working_state(state, state.place), context)
    promise = Promise(1, Standing(1, 0, False, True), {}, [], [], [ROBOT, TWIN_ROBOT, MINT])
    (answer,) = owner.Owner(draft, 1).answer([promise])
    assert answer.codes == [ACCOUNTS[contract].code for contract in sent]


def test_a_placeholder_that_lane_1_has_left_doesnt_seem_to_live_at_its_home():
    shards, home = SummingShards(), home_key(AWAY_ROBOT) % SHARD_COUNT
    state, context = shards.read_state(home, shards.stores[home]), shards.context()
    draft = BlockDraft(context.working_state(state, state.place), context)
    draft.state.borrowed.missing.begin(is_reconnaissance=True)
    draft.state.borrowed.find(AWAY_ROBOT)
    promise = Promise(1, Standing(1, 0, False, True), {AWAY_ROBOT: b"\1"}, [], [], [])
    (answer,) = owner.Owner(draft, 1).answer([promise])
    assert (answer.words, [*answer.contracts]) == ({}, [AWAY_ROBOT])
