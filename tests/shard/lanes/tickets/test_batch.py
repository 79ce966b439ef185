"""A batch neither waits for one slot, nor runs what can't succeed."""

from random import Random

import pytest

from quarkparsec.shard.lanes.in_shard import SCOUTS_MAX
from quarkparsec.shard.lanes.tickets.task import LESSONS_MAX
from quarkparsec.types import LockType
from quarkparsec.wire.borrowing import Need
from quarkparsec.wire.lanes import Locked, TryLock
from quarkparsec.wire.routing import NO_ROUTES
from tests.runners.assembler import assemble
from tests.shard.lanes.ledgers import COIN, CONTRACTS, Ledgers, entry
from tests.shard.lanes.tickets.deciding import COUNTING, FROM, OLDER, OTHER_SHARD, YOUNGER, Shard
from tests.shard.neighbours import PEOPLE, Neighbours, contract_at, sign
from tests.simulation.contracts import words

HELD, FREE = (Need(COUNTING + words(each), 0, LockType.WRITE) for each in (1, 2))
ACCOUNT = Need(COUNTING, 0)


def granted(shard):
    return [[slot for slot, _ in it.copies[0].slots] for it in shard.sent(Locked, FROM)]


@pytest.mark.parametrize("holder", [OLDER - 1, YOUNGER], ids=["older", "younger"])
def test_a_lender_skips_a_held_slot_and_answers_a_repetition_alike(holder):
    shard, request = Shard(), TryLock(OLDER, 1, (ACCOUNT, HELD, FREE), awaited=())
    shard.hold(holder, HELD.key, prepared=True)
    shard.step((FROM, request))
    shard.commit(holder)
    shard.step((FROM, request))
    assert granted(shard) == [[words(2)]] * 2


@pytest.mark.parametrize("awaited", [None, (HELD.key,)], ids=["all", "that one"])
def test_a_lender_skips_no_slot_that_is_awaited(awaited):
    shard = Shard()
    shard.hold(YOUNGER, HELD.key, prepared=True)
    shard.step((FROM, TryLock(OLDER, 1, (ACCOUNT, HELD, FREE), awaited)))
    assert not granted(shard)
    shard.commit(YOUNGER)
    assert granted(shard) == [[words(1), words(2)]]


def test_a_lender_skips_no_account():
    shard = Shard()
    shard.step((OTHER_SHARD, TryLock(OLDER, 1, (Need(COUNTING, 0, LockType.WRITE),))))
    shard.step((FROM, TryLock(YOUNGER, 1, (ACCOUNT, FREE), awaited=())))
    assert not granted(shard)


@pytest.mark.parametrize("seed", range(10))
def test_calls_of_three_shards_that_share_a_payee_all_pay_it_and_run_once(seed, runs):
    shards, shop = Ledgers().teach(COIN, contract_at(1, 9)), contract_at(1, 50)
    calls = [
        shards.call(sender, COIN, shop if at == 1 else contract_at(home, 60 + at))
        for home in (1, 2, 3)
        for at, sender in enumerate(PEOPLE[home])
    ]
    ran = shards.shards_of(*calls, random=Random(seed), lost=0.1, repeated=0.1)
    assert ran == [1, 1, 1, 2, 2, 2, 3, 3, 3]
    assert [runs[each.hash] for each in calls] == [1] * 9
    assert shards.slot(COIN, int.from_bytes(entry(COIN, shop)[20:])) == 3


def test_only_the_first_calls_of_a_new_function_find_out_what_it_needs(runs):
    """The entrance passes each call on to a coin in another shard."""
    entrance, sender = contract_at(2, 8), PEOPLE[2][0]
    code = assemble(f"32 0 4 CALLDATACOPY 0 0 36 0 0 0x{COIN.hex()} GAS CALL")
    shards = Neighbours(CONTRACTS | {entrance: code})
    calls = [
        sign(sender, at, entrance, data=words(contract_at(1, at)), gas_limit=200_000)
        for at in range(30)
    ]
    settled = shards.run(*calls, routes=NO_ROUTES)
    assert all(settled.done(each).receipt.status for each in calls)
    assert [runs[each.hash] for each in calls[max(SCOUTS_MAX, LESSONS_MAX) :]] == [1] * 22
