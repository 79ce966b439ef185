"""The order in which a shard submits its senders' transactions."""

import pytest
from msgspec.structs import replace

from quarkparsec.shard.candidate import DELAYS_MAX, HEAVY_GAS_MIN, Stage
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.in_shard import run_in_shard
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.predictor import function_of
from quarkparsec.shard.lanes.tickets.submitter import Submitter
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.types import Epoch, ShardId
from quarkparsec.wire.lanes import NotExecuted, Obstacle, SubmitResponse
from quarkparsec.wire.sums import Fate
from tests.shard.four_shards import PEOPLE, RULES, FourShards, contract_at, sign
from tests.shard.lanes.tickets.scenes import CROWD, GAS
from tests.shard.programs import COUNTER
from tests.simulation.wallet import wallets


def test_ranked_transactions_get_every_second_place_in_the_order_of_their_ranks():
    shards, senders = FourShards({contract_at(1): COUNTER}), wallets(4, 6)[ShardId(0)]
    offered = []
    for index, rank in enumerate((9, 3, 7, 5, None, None)):
        candidate = shards.candidate(sign(senders[index], 0, contract_at(1)))
        candidate = replace(candidate, stage=Stage(rank is not None))
        offered.append(Pooled.of(candidate, RULES, 0, index, Epoch(1), rank or 0))
    draft = BlockDraft(
        shards.context().working_state(shards.states[0], shards.states[0].place), shards.context()
    )
    router = LaneRouter(ShardId(0), 4, frozenset(shards.states))
    run_in_shard(work := Worklist(draft), offered, router, BlockTime(), LaneCaches())
    ((_, item),) = Submitter(work, router, 200, LaneCaches()).submit(0)
    order = [senders[index].recipient for index in (1, 4, 3, 5, 2, 0)]
    assert [each.sender for each in item.transactions] == order


@pytest.mark.parametrize(("destinations", "asks"), [((1, 1), False), ((1, 2), True)])
def test_a_shard_asks_for_another_turn_only_if_a_call_cannot_join_this_one(destinations, asks):
    shards = FourShards({contract_at(each): COUNTER for each in destinations})
    calls = [sign(PEOPLE[0][at], 0, contract_at(it)) for at, it in enumerate(destinations)]
    settled = shards.run(*calls, turn=0)
    assert [len(settled.places(each)) for each in calls] == [1, 1]
    assert shards.wanting_turns == ([0] if asks else [])


def test_calls_of_a_full_factory_move_to_their_senders_shard_in_the_order_of_their_nonces():
    shards, caches = FourShards({contract_at(1): COUNTER}), LaneCaches()
    state, context = shards.states[0], shards.context()._replace(children_at_home=True)
    work = Worklist(BlockDraft(context.working_state(state, state.place), context))
    limits = enumerate([context.gas_limit, 100_000, 300_000])
    calls = [sign(PEOPLE[0][0], nonce, contract_at(1), gas_limit=gas) for nonce, gas in limits]
    for call in calls:
        work.defer(shards.candidate(call))
    caches.misfits[function_of(calls[0])] = Fate.BARRED
    submitter = Submitter(work, LaneRouter(0, 4, frozenset(range(4))), 200, caches)
    refused = (NotExecuted(0, Obstacle.OUT_OF_TIME),)
    for nonce, shard_id, gas_left, refusals in [
        (0, 1, 200_000, ()),
        (1, 1, 0, refused),
        (1, 0, 10**6, ()),
        (2, 0, 10**6, ()),
    ]:
        ((destination, item),) = submitter.submit(0)
        assert destination == shard_id
        assert [call.raw for call in item.transactions] == [calls[nonce].raw]
        submitter.receive(destination, SubmitResponse(item.number, gas_left, refusals))
    assert submitter.is_idle


@pytest.mark.parametrize("at_home", [True, False])
def test_calls_that_a_factory_has_no_time_for_move_for_that_block_only(at_home):
    shards, caches = FourShards({contract_at(1): COUNTER}), LaneCaches()
    state, context = shards.states[0], shards.context()._replace(children_at_home=at_home)
    work = Worklist(BlockDraft(context.working_state(state, state.place), context))
    calls = [shards.candidate(sign(each, 0, contract_at(1), gas_limit=GAS)) for each in PEOPLE[0]]
    for call in calls:
        work.defer(call)
    caches.misfits[function_of(calls[0].transaction)] = Fate.BARRED
    submitter = Submitter(work, LaneRouter(0, 4, frozenset(range(4))), 200, caches)
    sent = []
    while outgoing := submitter.submit(0):
        ((destination, item),) = outgoing
        sent.append((destination, len(item.transactions)))
        late = range(1, len(item.transactions))
        refusals = tuple([NotExecuted(index, Obstacle.OUT_OF_TIME) for index in late])
        submitter.receive(destination, SubmitResponse(item.number, 10**7, refusals))
    assert sent == ([(1, 3), (0, 2)] if at_home else [(1, 3)])
    assert work.newest(calls[-1]) == calls[-1]


class Source:
    """Shard 0, whose senders all call a contract in shard 1. The test plays that shard."""

    def __init__(self, count, gas_limit=GAS):
        self.shards = FourShards({contract_at(1): COUNTER})
        calls = [sign(each, 0, contract_at(1), gas_limit=gas_limit) for each in CROWD[0][:count]]
        self.waiting = [self.shards.candidate(each) for each in calls]

    def round(self, executed, obstacle=Obstacle.OUT_OF_TIME):
        """Shard 1 has time for so many calls, which stay in the pool. Returns how many it was sent."""
        state, context = self.shards.states[0], self.shards.context()
        work = Worklist(BlockDraft(context.working_state(state, state.place), context))
        for each in self.waiting:
            work.defer(each)
        submitter = Submitter(work, LaneRouter(0, 4, frozenset(range(4))), 200, LaneCaches())
        ((_, item),) = submitter.submit(0)
        late = range(executed, len(item.transactions))
        refusals = tuple([NotExecuted(index, obstacle) for index in late])
        submitter.receive(1, SubmitResponse(item.number, 10**7, refusals))
        assert not submitter.submit(0)
        self.waiting = [work.newest(each) for each in self.waiting]
        return len(item.transactions)


def test_a_call_that_only_waits_behind_others_of_its_shard_never_wants_a_turn():
    source = Source(2)
    for _ in range(2 * DELAYS_MAX):
        assert source.round(1) == 2
    assert [each.stage for each in source.waiting] == [Stage.ORDINARY] * 2


def test_a_call_wants_a_turn_if_block_after_block_executes_nothing_of_its_shard():
    source, wanting = Source(1), []
    for _ in range(DELAYS_MAX):
        source.round(0)
        wanting.append(source.waiting[0].wants_turn)
    assert wanting == [False] * (DELAYS_MAX - 1) + [True]


def waiting_for_an_epoch_with_heavy_calls():
    source = Source(2, HEAVY_GAS_MIN)
    for _ in range(2 * DELAYS_MAX):
        source.round(0, Obstacle.NO_ROOM)
    assert [each.stage for each in source.waiting] == [Stage.ORDINARY] * 2
    return source


def test_a_heavy_call_that_is_overtaken_in_a_rare_epoch_with_heavy_calls_gets_a_place_in_line():
    source = waiting_for_an_epoch_with_heavy_calls()
    source.round(1)
    assert source.waiting[1].stage is Stage.RANKED


def test_heavy_calls_want_a_turn_if_a_rare_epoch_with_heavy_calls_executes_none_of_them():
    source = waiting_for_an_epoch_with_heavy_calls()
    source.round(0)
    assert [each.stage for each in source.waiting] == [Stage.WANTS_TURN] * 2
