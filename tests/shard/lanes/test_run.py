"""Which lanes a shard requests, which shards they need, and how messages are sent and received."""

from typing import Any

import pytest

from quarkparsec.errors import InvalidInput
from quarkparsec.runners.outcome import Done
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.open_round import CandidateOrder, OpenRound
from quarkparsec.shard.lanes.opening import Opening
from quarkparsec.shard.lanes.run import (
    LANE_ROUND_TRIPS,
    TICKET_LANE_BUDGET_MS,
    TICKET_LANE_MS_MAX,
    lane_ended,
    new_lane,
    take_early,
    to_messages,
)
from quarkparsec.shard.lanes.sums.source import Source
from quarkparsec.shard.lanes.tickets.lane import TicketLane
from quarkparsec.shard.lanes.transfers import TransferLane
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.types import Epoch, Gas, Hash32, ShardId, ShardKey, Wei
from quarkparsec.wire import lanes
from quarkparsec.wire.amounts import from_amount
from quarkparsec.wire.borrowing import RowCredit
from quarkparsec.wire.epoch import Round, Tickets
from quarkparsec.wire.lanes import Outgoing
from tests.runners.scene import Scene, recipient
from tests.shard.four_shards import no_slots

ROUND = Round(Epoch(5), 1, 0)
HERE = ShardId(0)
PRESENT = frozenset(map(ShardId, (0, 1, 2)))
"""All shards but 3, which is absent."""
SECOND = recipient(0x51)
ROLLBACK = lanes.Rollback(1, 1)


def call(key: int = 1, **fields: Any) -> Candidate:
    transaction = Scene().transaction(recipient(9, home=key), data=b"\1", **fields)
    return Candidate(transaction, ShardKey(key))


def transfer(key: int = 1, **fields: Any) -> Candidate:
    transaction = Scene().transaction(recipient(9, home=key), **fields)
    return Candidate(transaction, ShardKey(key))


def opened(*deferred: Candidate) -> OpenRound:
    """A round after lane 1."""
    scene = Scene(shard_count=4)
    draft = BlockDraft(scene.working, scene.block)
    work = Worklist(draft)
    for each in deferred:
        work.defer(each)
    draft.tips = 77
    zero = Hash32(bytes(32))
    router, time, caches = LaneRouter(HERE, 4, PRESENT), BlockTime(), LaneCaches()
    return OpenRound(
        ROUND,
        Opening(zero, zero, scene.block),
        work,
        router,
        CandidateOrder((), None),
        Source(work, router, time, caches, 0),
        Tickets(1, 1, 100),
        time,
        caches,
        no_slots,
        [],
        set(),
    )


@pytest.mark.parametrize(
    ("open_round", "wants", "reaches"),
    [
        (opened(), (), ()),
        (opened(call(1)), (2,), (1,)),
        (opened(transfer(2)), (3,), (2,)),
        (opened(transfer(2), call(1)), (2,), (1, 2)),
        (opened(call(1), transfer(2)), (2, 3), (1, 2)),
        (opened(call(1), transfer(2, sender=SECOND)), (2, 3), (1, 2)),
    ],
    ids=[
        "nothing",
        "a call",
        "a transfer",
        "a call behind a transfer",
        "a transfer behind a call",
        "one of each",
    ],
)
def test_after_lane_1_a_shard_requests_lanes_and_names_the_shards_they_need(
    open_round: OpenRound, wants: tuple[int, ...], reaches: tuple[int, ...]
) -> None:
    ended = lane_ended(open_round, 1)
    assert (ended.shard_id, ended.round, ended.lane) == (HERE, ROUND, 1)
    assert (ended.wants, ended.reaches) == (wants, reaches)
    assert from_amount(ended.tips) == 77


def test_a_row_credit_needs_lane_3_and_its_destination() -> None:
    open_round = opened()
    credit = RowCredit.of(recipient(9, home=2) + bytes(32), 5)
    done = Done(1, Gas(0), Wei(0), (), b"", None, None, row_credits=(credit,))
    open_round.draft.include(Scene().transaction(SECOND), ShardKey(0), done)
    ended = lane_ended(open_round, 1)
    assert (ended.wants, ended.reaches) == ((3,), (2,))


def test_no_lane_is_requested_twice() -> None:
    open_round = opened(call(1))
    assert lane_ended(open_round, 2).wants == ()
    assert lane_ended(opened(transfer(1)), 2).wants == (3,)
    assert lane_ended(opened(transfer(1)), 3).wants == ()


def test_a_lane_is_opened_by_its_number() -> None:
    tickets, transfers = (new_lane(opened(), number, 1_000) for number in (2, 3))
    assert isinstance(tickets, TicketLane)
    assert isinstance(transfers, TransferLane)
    assert [tickets.number, transfers.number] == [2, 3]
    for number in (1, 4):
        with pytest.raises(InvalidInput):
            new_lane(opened(), number, 1_000)


@pytest.mark.parametrize(
    ("round_trip_ms", "lane_ms"),
    [(1, TICKET_LANE_BUDGET_MS), (100, 100 * LANE_ROUND_TRIPS), (10**6, TICKET_LANE_MS_MAX)],
)
def test_the_time_for_tickets_follows_the_measured_round_trips(round_trip_ms, lane_ms) -> None:
    """The second call waits for the answer to the first, because it has another destination."""
    submitted = []
    for answered_ms in (lane_ms - 1, lane_ms):
        open_round = opened(call(1), call(2))
        open_round.caches.round_trips.note(1_000, ShardId(1), round_trip_ms)
        lane = new_lane(open_round, 2, 1_000)
        ((destination, first),) = lane.step(1_000, [])
        answer = lanes.SubmitResponse(first.number, 10**7, ())
        said = lane.step(1_000 + answered_ms, [(destination, answer)])
        submitted.append([shard for shard, item in said if item != first])
    assert submitted == [[2], []]


def test_early_messages_are_delivered_once_and_only_to_their_lane() -> None:
    open_round = opened()
    second = lanes.LaneMessages(ShardId(1), HERE, ROUND, 2, (ROLLBACK, lanes.Prepare(2, 1)))
    third = lanes.LaneMessages(ShardId(2), HERE, ROUND, 3, (lanes.Credits(1, ()),))
    for message in (third, second):
        open_round.keep_for_later(message)
    assert take_early(open_round, 2) == [(1, ROLLBACK), (1, lanes.Prepare(2, 1))]
    assert take_early(open_round, 2) == []
    assert take_early(open_round, 3) == [(2, lanes.Credits(1, ()))]


def test_a_lanes_items_for_one_shard_go_into_one_message_in_order() -> None:
    said: list[Outgoing] = [
        (ShardId(2), ROLLBACK),
        (ShardId(1), lanes.Prepare(1, 1)),
        (ShardId(2), lanes.Prepare(2, 1)),
    ]
    to_two, to_one = to_messages(opened(), 2, said)
    assert (to_two.source, to_two.shard_id, to_two.round, to_two.lane) == (HERE, 2, ROUND, 2)
    assert to_two.items == (ROLLBACK, lanes.Prepare(2, 1))
    assert (to_one.shard_id, to_one.items) == (1, (lanes.Prepare(1, 1),))
