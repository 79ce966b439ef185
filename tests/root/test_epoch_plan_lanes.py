"""Which lane comes next, and which shards must take part in it."""

import pytest

from quarkparsec.crypto.keccak import keccak
from quarkparsec.root.epoch_plan import EpochPlan, missing_participants, next_lane
from quarkparsec.types import Epoch, ShardId, Wei
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.epoch import LaneEnded, Round, Tickets

ROUND = Round(Epoch(1), 1, 0)
PRESENT = tuple(map(ShardId, (0, 1, 3)))
"""All shards but 2, which is absent."""


def ended(*wants: int, reaches: tuple[int, ...] = (), shard_id: int = 0) -> LaneEnded:
    return LaneEnded(
        ShardId(shard_id), ROUND, 1, to_amount(0), wants, tuple(map(ShardId, reaches))
    )


def plan(*participants: int) -> EpochPlan:
    tickets = {shard_id: Tickets(1 + shard_id, 4, 100) for shard_id in PRESENT}
    taking_part = tuple(map(ShardId, participants))
    return EpochPlan(ROUND, 1, Wei(7), keccak(b"seed"), taking_part, tickets, frozenset())


@pytest.mark.parametrize(
    ("lane", "wants", "then"),
    [
        (1, [()], None),
        (1, [(), (2,)], 2),
        (1, [(3,), ()], 3),
        (1, [(3,), (2,)], 2),
        (1, [(2, 3), (3,)], 2),
        (2, [()], 3),
        (2, [(3,), ()], 3),
        (3, [()], None),
        (3, [(2, 3)], None),
    ],
)
def test_a_lane_opens_on_request_and_lane_3_always_follows_lane_2(
    lane: int, wants: list[tuple[int, ...]], then: int | None
) -> None:
    answers = [ended(*each, shard_id=index) for index, each in enumerate(wants)]
    assert next_lane(lane, answers) == then


def test_tickets_need_every_present_shard() -> None:
    assert missing_participants(plan(1), [ended(2, shard_id=1)]) == (0, 3)


def test_transfers_need_the_shards_that_receive_money() -> None:
    assert missing_participants(plan(1), [ended(3, reaches=(0,), shard_id=1)]) == (0,)


def test_an_absent_shard_is_never_enlisted() -> None:
    assert missing_participants(plan(1), [ended(3, reaches=(0, 2), shard_id=1)]) == (0,)


def test_without_later_lanes_no_shard_is_missing() -> None:
    assert missing_participants(plan(1), [ended(shard_id=1)]) == ()


def test_no_shard_is_missing_when_all_take_part() -> None:
    answers = [ended(2, 3, reaches=(0, 1, 3), shard_id=each) for each in PRESENT]
    assert missing_participants(plan(*PRESENT), answers) == ()


def test_enlisting_only_adds_participants_in_order() -> None:
    enlisted = plan(1).enlist(map(ShardId, (3, 0)))
    assert enlisted.participants == (0, 1, 3)
    assert enlisted._replace(participants=()) == plan()
