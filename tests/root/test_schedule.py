"""When the next epoch opens, and which shards take part."""

import pytest
from msgspec.structs import replace

from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.chain.genesis.definition import USUAL_CONFIRMATIONS
from quarkparsec.root.schedule import (
    BUSY_EPOCH_MS,
    CAUTION_MS,
    CONFIRMATION_MS,
    LINGER_FACTOR,
    LONG_EPOCH_MS,
    SLOW_EPOCH_MS,
    Pace,
    SlowWork,
    participants,
)
from quarkparsec.root.shard_tracker import TrackedShard
from quarkparsec.root.topology import Topology, alone
from quarkparsec.types import Demand, Epoch, ShardId
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.epoch import JoinAttempt, LaneEnded, Round, Work
from tests.chain.genesis_text import text
from tests.simulation.scenery import genesis_of

START_MS = 10_000
HEAD = Epoch(3)


def shard(shard_id: int, work: Work = Work.NONE, applied: int | None = HEAD) -> TrackedShard:
    made = TrackedShard(ShardId(shard_id))
    made.begin_join_attempt(JoinAttempt(1, 1))
    made.joined = True
    if applied is not None:
        made.follow(Epoch(applied), work)
    return made


def pace(min_epoch_ms: int = 50, heartbeat_ms: int = 0) -> Pace:
    made = Pace(genesis_of(2, min_epoch_ms, heartbeat_ms))
    made.opened(START_MS)
    return made


def make_block(pace: Pace, now_ms: int, transactions: int = 0) -> None:
    pace.opened(now_ms)
    pace.committed(now_ms, transactions)


def slow_work(pace: Pace, now_ms: int) -> SlowWork:
    """The slow work of an epoch, with four shards on two slaves."""
    return pace.slow_work(
        now_ms, tuple(map(ShardId, range(4))), Topology(1, (), alone(("a", "b") * 2))
    )


def takes_heavy(pace: Pace, now_ms: int) -> frozenset[ShardId]:
    return slow_work(pace, now_ms).takes_heavy


def report(shard_id: int = 0, **fields) -> LaneEnded:
    return LaneEnded(shard_id, Round(HEAD, 1, 0), 3, to_amount(0), (), (), **fields)


def test_a_chain_makes_blocks_without_a_pause_until_its_start_block() -> None:
    made = Pace(replace(genesis_of(2, 50, 0), start_block=HEAD + 1))
    made.opened(START_MS)
    assert made.due_ms([shard(0)], HEAD) == START_MS
    assert made.due_ms([shard(0, applied=HEAD + 1)], Epoch(HEAD + 1)) is None


def test_epochs_with_work_keep_the_interval_of_the_genesis_file() -> None:
    assert pace(50).due_ms([shard(0, Work.READY)], HEAD) == START_MS + 50


@pytest.mark.parametrize(
    ("transactions", "took_ms", "has_room", "interval_ms"),
    [
        pytest.param(1_000, 50, True, 200, id="a small backlog"),
        pytest.param(5_000, 50, True, 250, id="a large one"),
        pytest.param(5_000, 130, True, 190, id="a wallet would wait too long"),
        pytest.param(5_000, 400, True, 150, id="slow blocks"),
        pytest.param(5_000, 50, False, 150, id="full blocks"),
    ],
)
def test_a_backlog_lengthens_the_next_epoch_while_blocks_are_quick_and_have_room(
    transactions: int, took_ms: int, has_room: bool, interval_ms: int
) -> None:
    flooded = pace(10)
    flooded.committed(START_MS + took_ms, transactions, has_room=has_room)
    assert flooded.due_ms([shard(0, Work.READY)], HEAD) == START_MS + interval_ms
    assert flooded.backlog_ms == interval_ms - 150
    flooded.committed(START_MS + took_ms, 1)
    assert flooded.due_ms([shard(0, Work.READY)], HEAD) == START_MS + 10


def test_the_pace_follows_the_load_in_both_directions() -> None:
    following = pace(10)
    for transactions, interval_ms in ((1, 10), (16, 10), (40, 56), (700, 150), (1, 10)):
        following.committed(START_MS, transactions)
        assert following.due_ms([shard(0, Work.READY)], HEAD) == START_MS + interval_ms


def test_underpriced_transactions_cause_an_occasional_empty_block() -> None:
    assert pace(50).due_ms([shard(0, Work.PATIENT)], HEAD) == START_MS + SLOW_EPOCH_MS


def test_an_idle_cluster_only_makes_heartbeat_blocks() -> None:
    assert pace().due_ms([shard(0)], HEAD) is None
    assert pace(heartbeat_ms=700).due_ms([shard(0)], HEAD) == START_MS + 700


def test_a_few_blocks_quickly_confirm_the_last_transaction() -> None:
    idle = [shard(0)]
    quick = pace(heartbeat_ms=700)
    quick.committed(START_MS, 1)
    now_ms = START_MS
    for _ in range(USUAL_CONFIRMATIONS):
        now_ms += CONFIRMATION_MS
        assert quick.due_ms(idle, HEAD) == now_ms
        make_block(quick, now_ms)
    assert quick.due_ms(idle, HEAD) == now_ms + 700


def test_confirmations_never_come_more_slowly_than_heartbeats_nor_without_them() -> None:
    for heartbeat_ms, due_ms in ((100, START_MS + 100), (0, None)):
        quick = pace(heartbeat_ms=heartbeat_ms)
        quick.committed(START_MS, 1)
        assert quick.due_ms([shard(0)], HEAD) == due_ms


def test_there_is_no_heartbeat_without_shards_or_with_a_full_disk() -> None:
    assert pace(heartbeat_ms=700).due_ms([], HEAD) is None
    assert pace(heartbeat_ms=700).due_ms([shard(0)], HEAD, heartbeat_ms=0) is None
    ready = [shard(0, Work.READY)]
    assert pace(50, 700).due_ms(ready, HEAD, heartbeat_ms=0) == START_MS + 50


def test_no_epoch_opens_while_a_shard_lags() -> None:
    assert pace().due_ms([shard(0, Work.READY), shard(1, applied=2)], HEAD) is None


def test_transactions_that_need_an_absent_shard_are_retried_occasionally() -> None:
    assert pace(50).due_ms([shard(0, Work.STUCK)], HEAD) == START_MS + SLOW_EPOCH_MS


def test_after_a_long_epoch_heavy_transactions_pause_for_as_long() -> None:
    busy = pace(50)
    end_ms = START_MS + LONG_EPOCH_MS
    busy.lanes_ended([report(heavy_ms=LONG_EPOCH_MS // 2)])
    busy.committed(end_ms, 1)
    assert not takes_heavy(busy, end_ms)
    assert not takes_heavy(busy, end_ms + LONG_EPOCH_MS - 1)
    assert takes_heavy(busy, end_ms + LONG_EPOCH_MS)
    assert busy.due_ms([shard(0, Work.READY)], HEAD) == START_MS + 50
    assert busy.due_ms([shard(0, Work.HEAVY)], HEAD) == end_ms + LONG_EPOCH_MS


def test_after_the_pause_a_slaves_shards_take_turns_with_heavy_transactions() -> None:
    busy = pace(50)
    end_ms = START_MS + LONG_EPOCH_MS
    busy.lanes_ended([report(heavy_ms=LONG_EPOCH_MS // 2)])
    busy.committed(end_ms, 1)
    chosen = [takes_heavy(busy, end_ms + LONG_EPOCH_MS + later) for later in range(4)]
    assert {len(shards & {0, 2}) for shards in chosen} == {1}
    assert {len(shards & {1, 3}) for shards in chosen} == {1}
    assert frozenset().union(*chosen) == {0, 1, 2, 3}
    assert takes_heavy(busy, end_ms + CAUTION_MS) == {0, 1, 2, 3}


def test_the_cautious_pace_prefers_the_shards_in_which_heavy_transactions_wait() -> None:
    busy = pace(50)
    busy.lanes_ended([report(heavy_ms=LONG_EPOCH_MS), report(2, demand=Demand.PUT_OFF)])
    busy.committed(START_MS + LONG_EPOCH_MS, 1)
    chosen = [takes_heavy(busy, START_MS + 2 * LONG_EPOCH_MS + later) for later in range(2)]
    assert chosen == [{2, 1}, {2, 3}]


def test_after_a_short_epoch_heavy_transactions_continue_at_once() -> None:
    quick = pace(50)
    quick.lanes_ended([report(heavy_ms=LONG_EPOCH_MS - 1)])
    quick.committed(START_MS + LONG_EPOCH_MS - 1, 1)
    assert takes_heavy(quick, START_MS + LONG_EPOCH_MS - 1) == {0, 1, 2, 3}
    assert quick.due_ms([shard(0, Work.HEAVY)], HEAD) == START_MS + 50


def test_an_epoch_that_is_long_without_slow_work_keeps_no_heavy_transaction_waiting() -> None:
    slow = pace(50)
    slow.lanes_ended([report(heavy_ms=3)])
    slow.committed(START_MS + 10 * LONG_EPOCH_MS, 1)
    assert takes_heavy(slow, START_MS + 10 * LONG_EPOCH_MS) == {0, 1, 2, 3}


def test_shards_get_turns_in_the_order_in_which_they_have_asked() -> None:
    made = pace(50)
    for asking in ([3], [0, 3], [1]):
        made.lanes_ended([report(each, wants_turn=True) for each in asking])
    assert [slow_work(made, START_MS).turn for _ in range(4)] == [3, 0, 1, None]


def test_a_turn_gets_the_gas_that_its_shard_has_last_asked_for() -> None:
    made = pace(50)
    for shard_id, gas in ((3, 100_000), (0, 50_000), (3, 900_000)):
        made.lanes_ended([report(shard_id, wants_turn=True, turn_gas=gas)])
    chosen = [slow_work(made, START_MS) for _ in range(3)]
    assert [(each.turn, each.turn_gas) for each in chosen] == [
        (3, 900_000),
        (0, 50_000),
        (None, 0),
    ]


def test_an_epoch_with_a_turn_is_followed_by_light_ones_for_as_long() -> None:
    made = pace(50)
    made.lanes_ended([report(has_run_turn=True, wants_turn=True)])
    made.committed(START_MS + 90, 0)
    assert slow_work(made, START_MS + 179) == SlowWork(takes_debtors=True)
    assert slow_work(made, START_MS + 180) == SlowWork(frozenset(range(4)), 0, takes_debtors=True)


def run_epoch(made, opened_ms, took_ms, transactions=100, **fields):
    """Returns whether the epoch has taken debtors."""
    made.opened(opened_ms)
    takes_debtors = slow_work(made, opened_ms).takes_debtors
    made.lanes_ended([report(**fields)])
    made.committed(opened_ms + took_ms, transactions)
    return takes_debtors


@pytest.mark.parametrize(
    ("took_ms", "unpaid_ms", "lost_ms"), [(100, 30, 30), (180, 30, 80), (120, 900, 120)]
)
def test_debtors_pause_for_nine_times_what_their_epoch_has_lost(took_ms, unpaid_ms, lost_ms):
    made = pace()
    run_epoch(made, 1_000, 100)
    assert run_epoch(made, 2_000, took_ms, unpaid_ms=unpaid_ms)
    due_ms = 2_000 + took_ms + 9 * lost_ms
    run_epoch(made, (2_000 + due_ms) // 2, 100)  # keeps the chain busy
    assert not run_epoch(made, due_ms - 50, 10, unpaid_ms=10), "which doesn't prolong the pause"
    assert [slow_work(made, at_ms).takes_debtors for at_ms in (due_ms - 1, due_ms)] == [
        False,
        True,
    ]


@pytest.mark.parametrize(("debtor_count", "is_paused"), [(87, True), (88, False)])
def test_debtors_only_pause_while_other_transactions_keep_the_blocks_busy(debtor_count, is_paused):
    made = pace()
    run_epoch(made, 2_000, 100, unpaid_ms=100, debtor_count=debtor_count)
    assert slow_work(made, 2_200).takes_debtors != is_paused


@pytest.mark.parametrize(("gap_ms", "is_paused"), [(999, True), (1_000, False)])
def test_a_gap_of_under_a_second_in_the_others_load_doesnt_end_the_pause(gap_ms, is_paused):
    made = pace()
    run_epoch(made, 2_000, 400, unpaid_ms=400)
    run_epoch(made, 2_900, 10, transactions=0)
    assert slow_work(made, 2_400 + gap_ms).takes_debtors != is_paused


@pytest.mark.parametrize(("at_ms", "is_paused"), [(3_899, True), (3_900, False)])
def test_a_turn_doesnt_count_as_a_gap_in_the_others_load(at_ms, is_paused):
    made = pace()
    run_epoch(made, 2_000, 100)
    run_epoch(made, 2_100, 800, transactions=1, has_run_turn=True)
    assert slow_work(made, at_ms).takes_debtors != is_paused


@pytest.mark.parametrize(("unpaid_ms", "interval_ms"), [(0, 10), (400, 501 // 9)])
def test_paused_debtors_cause_few_empty_blocks(unpaid_ms, interval_ms):
    made = pace(10)
    run_epoch(made, 2_000, 400, unpaid_ms=unpaid_ms)
    run_epoch(made, 2_900, 1, transactions=0)
    assert made.due_ms((), 0, is_awaited=True, has_dormant=True) == 2_900 + interval_ms


def test_after_a_long_turn_epochs_take_either_a_turn_or_heavy_transactions() -> None:
    made, chosen = pace(50), []
    made.lanes_ended([report(has_run_turn=True)])
    made.committed(START_MS + LONG_EPOCH_MS, 0)
    for _ in range(4):
        made.lanes_ended([report(2, wants_turn=True)])
        chosen.append(slow_work(made, START_MS + 2 * LONG_EPOCH_MS))
    assert [each.turn for each in chosen] == [2, None, 2, None]
    assert [sorted(each.takes_heavy) for each in chosen] == [[], [0, 1], [], [2, 3]]


@pytest.mark.parametrize(("gas", "pauses"), [(10**6, 0), (5 * 10**6, 2), (30 * 10**6, 8)])
def test_after_a_long_turn_the_next_one_gives_way_to_waiting_transactions_by_its_gas(gas, pauses):
    made = pace(50)
    made.lanes_ended([report(2, wants_turn=True, turn_gas=gas)])
    assert slow_work(made, START_MS).turn == 2
    made.lanes_ended([report(2, has_run_turn=True, wants_turn=True, demand=Demand.PUT_OFF)])
    made.committed(START_MS + LONG_EPOCH_MS, 0)
    due_ms = START_MS + (2 + pauses) * LONG_EPOCH_MS
    assert [slow_work(made, due_ms - 1).turn for _ in range(2)] == [None, None]
    assert 2 in [slow_work(made, due_ms).turn for _ in range(2)]


def test_an_awaited_block_is_due_even_without_work() -> None:
    assert pace(50).due_ms([shard(0)], HEAD, is_awaited=True) == START_MS + 50
    assert pace(50).due_ms([shard(0, applied=2)], HEAD, is_awaited=True) is None


def test_shards_with_work_and_the_coinbases_home_take_part() -> None:
    shards = [shard(0), shard(1, Work.READY), shard(2, Work.PATIENT), shard(3)]
    assert participants(shards, ShardId(3)) == (1, 3)
    shards[3].joined = False
    assert participants(shards, ShardId(3)) == (1,)


def lingering(took_ms: int) -> Pace:
    made = pace(20)
    made.committed(START_MS + took_ms, 5)
    made.linger(START_MS + took_ms)
    return made


@pytest.mark.parametrize(
    ("took_ms", "after_ms"), [(0, 20), (3, 3 * LINGER_FACTOR), (90, BUSY_EPOCH_MS)]
)
def test_an_epoch_lingers_by_the_cost_of_the_last_one(took_ms: int, after_ms: int) -> None:
    assert lingering(took_ms).due_ms([shard(0, Work.READY)], HEAD) == START_MS + after_ms


@pytest.mark.parametrize(("asked_ms", "after_ms"), [(12, 20), (70, 70)])
def test_lingering_never_delays_a_client_that_waits(asked_ms: int, after_ms: int) -> None:
    made = lingering(10)
    made.hurry(START_MS + asked_ms)
    assert made.due_ms([shard(0, Work.READY)], HEAD) == START_MS + after_ms


def test_what_has_arrived_while_lingering_does_not_make_a_block_busy() -> None:
    made, opened_ms = lingering(10), START_MS + BUSY_EPOCH_MS
    made.opened(opened_ms)
    made.committed(opened_ms + 10, 75)
    assert made.due_ms([shard(0, Work.READY)], HEAD) == opened_ms + 20


def test_confirmations_also_come_without_a_heartbeat() -> None:
    made = Pace(parse_genesis(text(heartbeat_ms=0)))
    made.opened(START_MS)
    made.committed(START_MS, 1)
    for count in range(1, 13):
        assert made.due_ms([shard(0)], HEAD) == START_MS + count * CONFIRMATION_MS
        assert made.due_ms([shard(0)], HEAD, heartbeat_ms=0) is None, "the disk is nearly full"
        make_block(made, START_MS + count * CONFIRMATION_MS)
    assert made.due_ms([shard(0)], HEAD) is None


@pytest.mark.slow
@pytest.mark.parametrize("work", [Work.NONE, Work.PATIENT])
@pytest.mark.parametrize("heartbeat_ms", [0, 500, 2_000])
@pytest.mark.parametrize(
    ("count", "apart_ms"), [(1, 0), (5, 20), (11, 20), (8, 260), (30, 510), (30, 760), (30, 1_010)]
)
def test_empty_blocks_never_push_an_event_out_of_the_range_of_ethers_5(
    count: int, apart_ms: int, heartbeat_ms: int, work: Work
) -> None:
    """ethers 5 polls every four seconds, and looks ten blocks back."""
    made = Pace(parse_genesis(text(min_epoch_ms=20, heartbeat_ms=heartbeat_ms)))
    events = [START_MS + number * apart_ms for number in range(count)]
    blocks = []
    for now_ms in range(START_MS, events[-1] + 15_000, 10):
        due_ms = made.due_ms([shard(0, work)], HEAD)
        if now_ms in events or (due_ms is not None and due_ms <= now_ms):
            make_block(made, now_ms, int(now_ms in events))
            blocks.append(now_ms)
    for event_ms in events:
        assert sum(event_ms < each <= event_ms + 4_000 for each in blocks) <= 10
    assert sum(each > events[-1] for each in blocks) >= USUAL_CONFIRMATIONS


def test_empty_blocks_keep_to_the_pace_of_the_chain() -> None:
    made = Pace(parse_genesis(text(min_epoch_ms=3_000, heartbeat_ms=1_000)))
    make_block(made, START_MS, 1)
    assert made.due_ms([shard(0)], HEAD) == START_MS + 3_000


def test_at_a_slow_pace_heavy_transactions_may_use_their_whole_time_in_every_block() -> None:
    for heavy_ms, goes_on in ((1_100, True), (2_000, False)):
        slow = pace(1_000)
        slow.lanes_ended([report(heavy_ms=heavy_ms)])
        slow.committed(START_MS + heavy_ms, 1)
        assert bool(takes_heavy(slow, START_MS + heavy_ms)) == goes_on


def test_gateways_are_told_that_a_slow_pace_makes_no_block_late() -> None:
    slow = pace(1_000)
    slow.committed(START_MS, 1)
    assert BUSY_EPOCH_MS + slow.backlog_ms == 1_000


@pytest.mark.parametrize(
    ("least_ms", "interval_ms"), [(200, 200), (None, 500), (10, BUSY_EPOCH_MS)]
)
def test_the_epoch_after_a_full_block_may_come_sooner(least_ms, interval_ms):
    made = pace(min_epoch_ms=500)
    made.committed(START_MS + 50, 1_000, has_room=False, least_ms=least_ms)
    assert made.due_ms([shard(0, Work.READY)], HEAD) == START_MS + interval_ms
