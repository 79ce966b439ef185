"""On generated machines and loads, the steps of a spreading leave the transactions most of the time."""

from random import Random
from types import SimpleNamespace

import pytest

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.live_spreading import QUOTA_MAX, Spreading, Stage
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput, Rejected
from quarkparsec.primitives.effects import Effects
from quarkparsec.primitives.store import MemoryStore
from quarkparsec.root.live_spreading import (
    EXEMPT_MAX,
    GAS_PER_SLOT,
    IDLE_MS,
    QUOTA_MIN,
    WALK_MEMORY_MS,
    WALKED_MAX,
    Spreader,
    WalkedContracts,
)
from quarkparsec.root.shard_tracker import ShardTracker
from tests.chain.genesis_text import text
from tests.root.load.full_blocks import block_with

SLOT_MS = 0.5


@pytest.mark.parametrize("stage", [Stage.COPYING, Stage.CLEARING])
def test_a_step_takes_less_time_than_the_transactions_and_is_never_empty(stage):
    for random in map(Random, range(100)):
        pace_ms, count = random.choice((20, 250, 500, 2_000)), random.choice((1, 4, 16, 64))
        spreader = Spreader(
            SimpleNamespace(min_epoch_ms=pace_ms, full_epoch_ms=0), MemoryStore(), Effects()
        )
        shards, progress = ShardTracker(count, 1, Effects()), Spreading(bytes(20), 0, stage)
        for shard in shards:
            shards.include(shard, 0)
        now_ms, epoch_ms = 1, pace_ms * random.uniform(1, 3)
        header = SimpleNamespace(gas_used=random.randrange(21_000, count * 60_000_000))
        head = SimpleNamespace(
            header=header, shard_count=count, spreading=progress, spreading_under_way=progress
        )
        for _ in range(10):
            spreader.committed(now_ms, head)
            quota = spreader.next_step(head, shards, has_room=True).quota
            step_ms = SLOT_MS * quota / (count if progress.is_plain else 1)
            assert 0 < step_ms < epoch_ms
            now_ms += epoch_ms + step_ms
        assert spreader.next_step(head, shards, has_room=False).quota == 0


def quota_after(interval_ms, gas_used, stage, *, pace_ms=250, count=4):
    """The quota after two blocks with this much gas, and this far apart."""
    genesis, progress = (
        SimpleNamespace(min_epoch_ms=pace_ms, full_epoch_ms=0),
        Spreading(bytes(20), 0, stage),
    )
    spreader, header = (
        Spreader(genesis, MemoryStore(), Effects()),
        SimpleNamespace(gas_used=gas_used),
    )
    head = SimpleNamespace(
        header=header, shard_count=count, spreading=progress, spreading_under_way=progress
    )
    for now_ms in 1, 1 + interval_ms:
        spreader.committed(now_ms, head)
    return spreader.next_step(head, present(count), has_room=True).quota


@pytest.mark.parametrize(("stage", "share"), [(Stage.COPYING, 1 / 10), (Stage.CLEARING, 1 / 5)])
def test_under_a_full_load_a_step_takes_a_small_share_of_the_time_and_still_advances(stage, share):
    for random in map(Random, range(100)):
        pace_ms, count = random.choice((150, 250, 500, 2_000)), random.choice((2, 4, 16, 64))
        interval_ms, transfers_per_ms = pace_ms * random.uniform(1, 3), random.uniform(1, 20)
        gas_used = 35_000 * transfers_per_ms * interval_ms
        quota = quota_after(interval_ms, gas_used, stage, pace_ms=pace_ms, count=count)
        step_ms = SLOT_MS * quota / (count if stage is Stage.COPYING else 1)
        assert quota >= QUOTA_MIN
        assert step_ms < share * interval_ms


def test_a_chain_is_busy_once_its_transactions_take_longer_than_a_calm_step():
    quotas = [quota_after(250, 150 * GAS_PER_SLOT + more, Stage.COPYING) for more in (0, 1)]
    assert quotas == [150, 45]


@pytest.mark.parametrize(("used", "quota"), [(0, 300), (1_000, 90)])
def test_a_step_is_smaller_if_full_blocks_come_sooner(used, quota):
    genesis = parse_genesis(text(min_epoch_ms=500, full_epoch_ms=150))
    spreader, head = Spreader(genesis, MemoryStore(), Effects()), block_with([used], [0])
    head.header, head.shard_count = SimpleNamespace(gas_used=1), 1
    head.spreading = head.spreading_under_way = Spreading(bytes(20), 0, Stage.CLEARING)
    spreader.committed(1, head)
    assert spreader.next_step(head, present(1), has_room=True).quota == quota


def test_exemptions_are_limited_and_outlast_a_master():
    store, effects, head = MemoryStore(), Effects(), SimpleNamespace(spreading_under_way=None)
    spreader, contracts = (
        Spreader(None, store, effects),
        [number.to_bytes(20) for number in range(EXEMPT_MAX)],
    )
    for contract in contracts:
        spreader.set_exempt(head, contract, True)
    with pytest.raises(Rejected, match="at most"):
        spreader.set_exempt(head, b"\xff" * 20, True)
    for write in effects.take():
        assert not spreader.is_stored
        store.write(write.batch, sync=write.sync)
        spreader.written(write.token)
    assert spreader.is_stored
    assert [*Spreader(None, store, effects).exempt] == contracts


def test_a_walk_is_remembered_for_a_day():
    walked = WalkedContracts()
    walked.note(0, [b"again", b"once"])
    walked.note(1, [b"again"])
    walked.note(WALK_MEMORY_MS - 1, [])
    assert walked.latest == (b"again", b"once")
    walked.note(WALK_MEMORY_MS, [])
    assert walked.latest == (b"again",)


def test_the_oldest_walks_are_forgotten_first_and_only_the_latest_are_reported():
    walked, contracts = WalkedContracts(), [at.to_bytes(20) for at in range(WALKED_MAX + 1)]
    walked.note(0, contracts)
    assert [contract in walked for contract in contracts[:2]] == [False, True]
    assert [*walked.latest] == contracts[-EXEMPT_MAX:]


def present(count):
    shards = ShardTracker(count, 1, Effects())
    for shard in shards:
        shards.include(shard, 0)
    return shards


def test_a_request_can_be_withdrawn_unless_an_open_round_has_its_first_step():
    spreader = Spreader(SimpleNamespace(min_epoch_ms=0, full_epoch_ms=0), MemoryStore(), Effects())
    head = SimpleNamespace(
        header=SimpleNamespace(gas_used=0), shard_count=2, spreading_under_way=None
    )
    spreader.wanted = Spreading(bytes(20), 0)
    assert spreader.next_step(head, present(2), has_room=True)
    spreader.withdraw()
    assert spreader.wanted
    spreader.aborted()
    spreader.withdraw()
    assert spreader.next_step(head, present(2), has_room=True) is None


@pytest.mark.parametrize(
    ("gas_used", "after_ms", "quota"),
    [(0, IDLE_MS - 1, 32), (0, IDLE_MS, 256), (1, 10**6, 32), (10**10, 10**6, QUOTA_MAX)],
)
def test_a_quota_stays_in_its_range_and_grows_once_the_chain_is_idle(gas_used, after_ms, quota):
    spreader, progress = (
        Spreader(SimpleNamespace(min_epoch_ms=0, full_epoch_ms=0), MemoryStore(), Effects()),
        Spreading(bytes(20), 0),
    )
    head = SimpleNamespace(
        header=SimpleNamespace(gas_used=gas_used),
        shard_count=2,
        spreading=progress,
        spreading_under_way=progress,
    )
    for now_ms in 1, 1 + after_ms:
        spreader.committed(now_ms, head)
    assert spreader.next_step(head, present(2), has_room=True).quota == quota


@pytest.mark.parametrize(("field", "most"), [("quota", QUOTA_MAX), ("stage", Stage.REFUSED)])
def test_a_record_beyond_the_highest_quota_or_stage_is_malformed(field, most):
    last, beyond = (Spreading(bytes(20), 0)._replace(**{field: most + more}) for more in (0, 1))
    assert Spreading.from_item(rlp.decode(last.encode())) == last
    with pytest.raises(InvalidInput):
        Spreading.from_item(rlp.decode(beyond.encode()))
