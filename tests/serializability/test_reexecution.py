"""Blocks are executed again leg by leg, at their positions in the serial order."""

from quarkparsec.chain.legs import ExecutionLeg, WriteSet
from quarkparsec.types import RECIPIENT_BYTES, Lane
from tests.serializability.small_history import history
from tests.serializability.step import Step


def steps() -> list[Step]:
    epoch, _, _ = history().busiest()
    return [step for each in epoch.reexecutions.values() for step in each.steps]


def test_every_leg_is_a_step_in_its_lane() -> None:
    epoch, _, _ = history().busiest()
    for shard_id, block in epoch.blocks.items():
        found = epoch.reexecutions[shard_id].steps
        legs = block.legs
        assert [step.leg for step in found if step.place.lane == Lane.TICKETS] == list(
            legs.tickets
        )
        credits_ = [credit for each in legs.credits for credit in each.credits]
        assert [step.credit for step in found if step.place.lane == Lane.CREDITS] == credits_
        assert sum(step.transaction is not None for step in found) == len(block.entries)


def test_all_legs_of_a_ticket_share_one_place() -> None:
    places: dict[int, set[object]] = {}
    for step in steps():
        if step.leg is not None:
            places.setdefault(step.leg.ticket, set()).add(step.place)
    assert places
    assert all(len(each) == 1 for each in places.values())


def test_a_leg_writes_the_accounts_that_it_names() -> None:
    for step in steps():
        if isinstance(step.leg, WriteSet):
            accounts = {copy.recipient for copy in step.leg.returned}
            assert {key[:RECIPIENT_BYTES] for key in step.access.writes} == accounts
        elif isinstance(step.leg, ExecutionLeg):
            assert step.transaction is not None
            assert step.access.writes >= {step.transaction.sender}
