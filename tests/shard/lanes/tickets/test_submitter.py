"""The order in which a shard submits its senders' transactions."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.in_shard import run_in_shard
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets.hints import Hints
from quarkparsec.shard.lanes.tickets.submitter import Submitter
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.types import Epoch, ShardId
from tests.shard.neighbours import PEOPLE, RULES, Neighbours, contract_at, sign
from tests.shard.programs import COUNTER
from tests.simulation.wallet import wallets


def test_ranked_transactions_get_every_second_place_in_the_order_of_their_ranks():
    shards, senders = Neighbours({contract_at(1): COUNTER}), wallets(4, 6)[ShardId(0)]
    offered = []
    for index, rank in enumerate((9, 3, 7, 5, None, None)):
        candidate = shards.candidate(sign(senders[index], 0, contract_at(1)))
        candidate = replace(candidate, is_ranked=rank is not None, unpaid_ms=index)
        offered.append(Pooled.of(candidate, RULES, 0, index, Epoch(1), rank or 0))
    draft = BlockDraft(
        shards.context().working_state(shards.states[0], shards.states[0].place), shards.context()
    )
    router = LaneRouter(ShardId(0), 4, frozenset(shards.states))
    run_in_shard(draft, offered, router, BlockTime(), Hints())
    ((_, item),) = Submitter(draft, router, 200, Hints().routes).submit(0)
    assert [each.unpaid_ms for each in item.transactions] == [1, 4, 3, 5, 2, 0]


@pytest.mark.parametrize(("destinations", "asks"), [((1, 1), False), ((1, 2), True)])
def test_a_shard_asks_for_another_turn_only_if_a_call_cannot_join_this_one(destinations, asks):
    shards = Neighbours({contract_at(each): COUNTER for each in destinations})
    calls = [sign(PEOPLE[0][at], 0, contract_at(it)) for at, it in enumerate(destinations)]
    settled = shards.run(*calls, turn=0)
    assert [len(settled.places(each)) for each in calls] == [1, 1]
    assert shards.wanting_turns == ([0] if asks else [])
