"""The chain's clock, and what the next block is like."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from msgspec.structs import replace as with_fields

from quarkparsec.effects import Effects, Persist
from quarkparsec.errors import Rejected
from quarkparsec.limits import CHOSEN_TIME_S_MAX, DEVELOPMENT_ORDERS_MAX, MINED_BLOCKS_MAX
from quarkparsec.root.development.miner import DevMiner
from quarkparsec.root.genesis import genesis_root_block
from quarkparsec.root.states import Ordered
from quarkparsec.store import MemoryStore
from quarkparsec.types import Recipient, ShardKey
from quarkparsec.wire.development import (
    AccountChange,
    ChangeAccount,
    Mine,
    Order,
    Rewind,
    SetNextTime,
    ShiftTime,
    TakeSnapshot,
)
from tests.root.two_shards import GENESIS

NOW_S = 1_700_000_000
HEAD = genesis_root_block(with_fields(GENESIS, development=True, timestamp=NOW_S))


class Driven:
    """A miner whose writes are done at once."""

    def __init__(self) -> None:
        self.store = MemoryStore()
        self.effects = Effects[Any]()
        self.miner = DevMiner(GENESIS, self.store, self.effects)
        self.clock_ms = 1_000 * NOW_S

    def order(self, order: Order) -> list[int]:
        """The answers that follow at once."""
        self.miner.take(self.clock_ms, HEAD, 1, order)
        for effect in self.effects.take():
            if isinstance(effect, Persist):
                self.store.write(effect.batch, sync=effect.sync)
                self.miner.written(effect.token)
            else:
                return [effect.value]
        return [each.value for each in self.effects.take() if isinstance(each, Ordered)]

    def next_s(self) -> int:
        """The time of the next block."""
        return self.miner.plan(self.clock_ms, HEAD).time_ms // 1_000


def test_timestamps_rise_even_if_the_clock_does_not() -> None:
    driven = Driven()
    assert driven.next_s() == NOW_S + 1
    driven.clock_ms += 60_000
    assert driven.next_s() == NOW_S + 60


def test_the_clock_goes_on_from_where_its_owner_has_set_it() -> None:
    driven = Driven()
    assert driven.order(ShiftTime(100)) == [100]
    assert driven.order(ShiftTime(50)) == [150]
    assert driven.next_s() == NOW_S + 150
    driven.order(SetNextTime(NOW_S + 10))
    assert driven.next_s() == NOW_S + 10
    driven.store.write(driven.miner.batch(driven.clock_ms), sync=True)
    driven.clock_ms += 5_000
    assert driven.next_s() == NOW_S + 15
    driven.miner = DevMiner(GENESIS, driven.store, driven.effects)
    assert driven.next_s() == NOW_S + 15, "a restarted master knows the time"


def test_the_next_time_is_later_than_the_last_one() -> None:
    with pytest.raises(Rejected, match="lower than or equal to previous block's timestamp"):
        Driven().order(SetNextTime(NOW_S))


def test_snapshots_are_numbered_and_unknown_ones_change_nothing() -> None:
    driven = Driven()
    assert driven.order(TakeSnapshot()) == [1]
    assert driven.order(TakeSnapshot()) == [2]
    assert driven.order(Rewind(3)) == [0]
    assert not driven.miner.awaits_block


def test_the_work_of_the_owner_is_limited() -> None:
    driven = Driven()
    with pytest.raises(Rejected, match="at most"):
        driven.order(Mine(MINED_BLOCKS_MAX + 1, 1))
    for _ in range(DEVELOPMENT_ORDERS_MAX):
        driven.order(Mine(1, 1))
    with pytest.raises(Rejected, match="too many orders"):
        driven.order(Mine(1, 1))


def test_a_mined_block_counts_only_if_it_was_planned_for_the_order() -> None:
    driven = Driven()
    driven.miner.plan(driven.clock_ms, HEAD)
    driven.order(Mine(1, 1))
    driven.miner.committed()
    assert driven.miner.awaits_block, "this block was under way before"
    driven.miner.plan(driven.clock_ms, replace(HEAD))
    driven.miner.committed()
    assert not driven.miner.awaits_block


def test_balances_that_wait_count_towards_the_greatest_supply() -> None:
    half = AccountChange(Recipient(bytes(20)), ShardKey(0), (2**255).to_bytes(32, "big"))
    driven = Driven()
    driven.order(ChangeAccount(half))
    with pytest.raises(Rejected, match="balance is too high"):
        driven.order(ChangeAccount(half))


@pytest.mark.parametrize(
    "leap", [ShiftTime(CHOSEN_TIME_S_MAX // 2), Mine(3, CHOSEN_TIME_S_MAX // 4)]
)
def test_leaps_do_not_add_up_to_more_than_the_clock_can_show(leap: Order) -> None:
    driven = Driven()
    driven.order(leap)
    with pytest.raises(Rejected, match="can't be moved beyond"):
        driven.order(leap)
    driven.order(Mine(1, 1))


def test_a_leap_begins_at_the_last_block_if_that_is_ahead_of_the_clock() -> None:
    driven = Driven()
    driven.clock_ms -= 100_000
    driven.order(ShiftTime(60))
    assert driven.next_s() == NOW_S + 60
