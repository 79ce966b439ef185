"""Which lane a transaction takes, and which shards it needs."""

from typing import Any
from unittest.mock import patch

import pytest

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.transaction import Transaction
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.types import LockType, ShardId, ShardKey, home_key, shard_of
from quarkparsec.wire.borrowing import Need
from tests.runners.scene import SENDER, Scene, recipient
from tests.shard.four_shards import PEOPLE, FourShards, sign

HERE, THERE, ABSENT = map(ShardId, (0, 2, 3))
LANE_ROUTER = LaneRouter(HERE, 4, frozenset({HERE, ShardId(1), THERE}))


def to(key: int, runs_code: bool = False, **fields: Any) -> Candidate:
    """A transaction to the recipient of a key."""
    transaction = Scene().transaction(**({"to": recipient(1, home=key)} | fields))
    return Candidate(transaction, ShardKey(key), runs_code)


def creation(home: int, key: int) -> Candidate:
    """A creation with key `key`. The new contract's home is shard `home`."""
    nonce = 0
    while shard_of(home_key(create_address(SENDER, nonce)), 4) != home:
        nonce += 1
    transaction: Transaction = Scene().transaction(None, nonce=nonce)
    return Candidate(transaction, ShardKey(key))


@pytest.mark.parametrize("fields", [{}, {"data": b"\1"}, {"value": 5}], ids=str)
def test_local_transactions_take_lane_1(fields: dict[str, Any]) -> None:
    candidate = to(0x10, **fields)
    assert LANE_ROUTER.is_local(candidate)
    assert not LANE_ROUTER.crosses(candidate)


def test_transfers_to_another_shard_take_lane_3() -> None:
    candidate = to(0x12, value=5)
    assert not LANE_ROUTER.is_local(candidate)
    assert LANE_ROUTER.is_transfer(candidate)
    assert LANE_ROUTER.crosses(candidate)
    assert LANE_ROUTER.destination_of(candidate) == THERE


@pytest.mark.parametrize(
    "candidate",
    [
        to(0x12, runs_code=True),
        to(0x12, data=b"\1"),
        to(0x12, authorizations=("one",)),
        creation(2, 0x12),
    ],
    ids=["a contract", "data", "a delegation", "a creation"],
)
def test_transactions_that_may_run_code_on_another_shard_take_lane_2(candidate: Candidate) -> None:
    assert not LANE_ROUTER.is_local(candidate)
    assert not LANE_ROUTER.crosses(candidate)


def test_a_creation_needs_the_home_of_its_contract() -> None:
    away, at_home = creation(1, 0x10), creation(0, 0x10)
    contract = create_address(SENDER, away.transaction.nonce)
    assert LANE_ROUTER.needs_of(away) == (Need(contract, home_key(contract), LockType.WRITE),)
    assert not LANE_ROUTER.is_local(away)
    assert LANE_ROUTER.needs_of(at_home) == ()
    assert LANE_ROUTER.is_local(at_home)


def test_a_transaction_that_runs_on_another_shard_needs_its_sender() -> None:
    sender = Need(SENDER, home_key(SENDER), LockType.WRITE)
    assert LANE_ROUTER.needs_of(to(0x12, runs_code=True)) == (sender,)
    assert LANE_ROUTER.needs_of(creation(2, 0x12)) == (sender,)
    assert LANE_ROUTER.needs_of(to(0x10, runs_code=True)) == ()


def test_a_candidate_needs_what_its_earlier_runs_have_found() -> None:
    need = Need(recipient(2, home=1), ShardKey(1))
    known = to(0x10, runs_code=True).abandoned(100, (need,))
    assert LANE_ROUTER.needs_of(known) == (need,)
    assert not LANE_ROUTER.is_local(known)
    assert not LANE_ROUTER._replace(present=frozenset({HERE})).can_serve(known)


@pytest.mark.parametrize(
    ("candidate", "can"),
    [
        (to(0x12), True),
        (to(0x13), False),
        (creation(0, 0x13), False),
        (creation(3, 0x10), False),
        (creation(1, 0x10), True),
    ],
    ids=["present", "absent", "created there", "its home is there", "its home is present"],
)
def test_a_transaction_that_needs_an_absent_shard_cannot_be_served(
    candidate: Candidate, can: bool
) -> None:
    assert LANE_ROUTER.can_serve(candidate) == can


def test_nothing_is_needed_of_the_shard_that_executes() -> None:
    found = to(0x10, runs_code=True).abandoned(100, (Need(recipient(2), ShardKey(4)),))
    assert LANE_ROUTER.needs_of(found) == ()
    assert LANE_ROUTER.is_local(found)


def test_keys_map_to_shards() -> None:
    assert LANE_ROUTER.shard_of_key(ShardKey(0xFFFFFFFE)) == 2


def test_the_needs_of_a_local_payment_are_not_worked_out_although_a_shard_is_absent() -> None:
    sender, receiver, _ = PEOPLE[0]
    payment = sign(sender, 0, receiver.recipient, value=1)
    with patch.object(LaneRouter, "needs_of", return_value=()) as needs_of:
        settled = FourShards().run(payment, present=LANE_ROUTER.present)
    assert (settled.done(payment).receipt.status, needs_of.call_count) == (1, 0)
