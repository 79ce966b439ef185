"""Lock escalation on real states: what no batch can finish gets the result of one plain EVM, or is dropped unpaid."""

from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest
from msgspec.structs import replace

from quarkparsec.crypto.keccak import keccak
from quarkparsec.runners.evm import forks
from quarkparsec.runners.evm.rules import Precompile
from quarkparsec.runners.lua.machine import PREFIX
from quarkparsec.shard.candidate import SETBACKS_MAX, Stage
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.in_shard import run_in_shard
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.tickets import escalated_run, fetching_loan
from quarkparsec.shard.lanes.tickets.batcher import Batcher
from quarkparsec.shard.lanes.tickets.escalated_run import FETCHES, TOO_MUCH_CODE
from quarkparsec.shard.lanes.tickets.escalation import LockEscalation
from quarkparsec.shard.lanes.tickets.submitter import ALWAYS_NEW, Submitter
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.types import Demand, Epoch, Recipient, ShardId
from quarkparsec.wire import lanes
from tests.broker.lock_keys import read
from tests.runners.assembler import assemble
from tests.shard.four_shards import ETHER, PEOPLE, RULES, FourShards, contract_at, sign
from tests.shard.lanes.tickets import deciding
from tests.shard.lanes.tickets.scenes import relay, said, statuses
from tests.shard.lanes.tickets.walks import ALICE, SLOW, TABLE, VISITING, in_turn, walking
from tests.shard.programs import word_of

EVERYBODY = [wallet for group in PEOPLE for wallet in group]


def end_of_walk(counts: dict[int, int], links: int, slots: int = 2**256) -> int:
    """What `walking` does, in Python."""
    slot = 0
    for _ in range(links):
        counts[slot] = counts.get(slot, 0) + 1
        hashed = keccak(slot.to_bytes(32, "big") + counts[slot].to_bytes(32, "big"))
        slot = int.from_bytes(hashed, "big") % slots
    return slot


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize(
    "network", [{}, {"lost": 0.1, "repeated": 0.2}, SLOW], ids=["quick", "faulty", "slow"]
)
def test_walks_that_disturb_each_other_all_end_as_they_would_one_after_the_other(network, seed):
    walkers = [contract_at(key) for key in (0, 1, 3)]
    shards = FourShards({TABLE: VISITING, **dict.fromkeys(walkers, walking(12, slots=512))})
    sent = [sign(each, 0, walkers[n % 3], gas_limit=400_000) for n, each in enumerate(EVERYBODY)]
    assert statuses(shards, sent, random=Random(seed), **network) == [1] * len(sent)
    counts = {}
    ends = [end_of_walk(counts, 12, 512) for _ in sent]
    found = [shards.slot(each.to, int.from_bytes(each.sender, "big")) for each in sent]
    assert sorted(found) == sorted(ends)
    assert {slot: shards.slot(TABLE, slot) for slot in counts} == counts


def test_a_walk_in_a_turn_takes_a_few_runs_and_fetches_each_key_once(runs):
    walker = contract_at(1)
    shards = FourShards({TABLE: VISITING, walker: walking(40)})
    sent = [sign(each, 0, walker, gas_limit=2_000_000) for each in PEOPLE[0]]
    settled = shards.run(*[in_turn(shards, each) for each in sent], turn=0)
    assert [settled.done(each).receipt.status for each in sent] == [1, 1, 1]
    assert max(runs.values()) <= 4
    slots = [
        need.key
        for fetch in said(settled, lanes.Fetch)
        for need in fetch.needs
        if len(need.key) == 52
    ]
    assert len(slots) == len(set(slots)) >= 1 + 3 * 39


def test_the_time_of_a_turn_is_charged_to_its_calls_by_their_fetches():
    walkers = {contract_at(1, 1): walking(2), contract_at(1, 2): walking(40)}
    shards = FourShards({TABLE: VISITING, **walkers})
    sent = [
        sign(who, 0, to, gas_limit=2_000_000) for who, to in zip(PEOPLE[0], walkers, strict=False)
    ]
    settled = shards.run(*[in_turn(shards, call) for call in sent], turn=0, delay_ms=1)
    (answer,) = said(settled, lanes.SubmitResponse)
    short_us, long_us = sorted(answer.costs_us)
    assert 0 < 4 * short_us < long_us


@pytest.mark.slow
def test_a_chain_of_reads_that_is_too_long_for_one_turn_ends_after_several(monkeypatch):
    monkeypatch.setattr(escalated_run, "FETCHES", 16)
    links = (SETBACKS_MAX + 4) * 16
    shards = FourShards({TABLE: VISITING, contract_at(0): walking(links)})
    assert statuses(shards, [sign(ALICE, 0, contract_at(0), gas_limit=6_000_000)], **SLOW) == [1]
    assert shards.epoch > SETBACKS_MAX


@pytest.mark.slow
def test_a_long_chain_that_changes_once_near_its_end_is_walked_again(monkeypatch):
    monkeypatch.setattr(escalated_run, "FETCHES", 16)
    turns = SETBACKS_MAX + 4
    walk = walking(16 * (turns + 2), f"{turns} NUMBER GT")
    shards = FourShards({TABLE: VISITING, contract_at(0): walk})
    assert statuses(shards, [sign(ALICE, 0, contract_at(0), gas_limit=8_000_000)], **SLOW) == [1]
    assert shards.epoch > 2 * turns


def until_dropped(shards: FourShards, transaction, **network):
    candidate = shards.candidate(transaction)
    for _ in range(4 * SETBACKS_MAX):
        settled = shards.run(candidate, **network)
        assert settled.places(transaction) == []
        if settled.invalid:
            assert (shards.balance(ALICE.recipient), shards.nonce(ALICE.recipient)) == (ETHER, 0)
            return settled.invalid[0].reason
        (candidate,) = settled.learned
    raise AssertionError("it is never dropped")


def test_a_walk_that_is_new_in_every_block_ends_within_the_fetches_that_it_is_owed():
    shards = FourShards({TABLE: VISITING, contract_at(0): walking(FETCHES - 8, "NUMBER")})
    assert statuses(shards, [sign(ALICE, 0, contract_at(0), gas_limit=4_000_000)], **SLOW) == [1]


@pytest.mark.slow
def test_a_longer_walk_that_is_new_in_every_block_is_dropped_unpaid():
    shards = FourShards({TABLE: VISITING, contract_at(0): walking(FETCHES + 8, "NUMBER")})
    call = sign(ALICE, 0, contract_at(0), gas_limit=4_000_000)
    assert until_dropped(shards, call, **SLOW) == ALWAYS_NEW


def test_a_call_that_needs_more_code_than_a_block_can_carry_is_dropped_unpaid(monkeypatch):
    monkeypatch.setattr(fetching_loan, "BORROWED_CODE_BYTES_MAX", 100)
    callees = [contract_at(key % 4, key) for key in range(4, 400)]
    call = sign(ALICE, 0, callees[0], gas_limit=20_000_000)
    shards = FourShards(relay(*callees))
    assert until_dropped(shards, call) == TOO_MUCH_CODE


def test_a_transaction_that_this_node_cannot_run_is_dropped_with_the_error(monkeypatch):
    def breaks(_):
        raise MemoryError

    monkeypatch.setitem(
        forks.RULES["prague"].precompiles,
        Recipient((4).to_bytes(20, "big")),
        Precompile(lambda _: 15, breaks),
    )
    shards = FourShards({contract_at(0): assemble("0 0 0 0 0 4 GAS CALL")})
    reason = until_dropped(shards, sign(ALICE, 0, contract_at(0)))
    assert reason.startswith("internal error while executing")
    assert reason.endswith("MemoryError()")


@pytest.mark.parametrize("key", range(4))
def test_a_turn_follows_a_reference_to_where_the_contract_lives(key):
    callee = contract_at(1)
    shards = FourShards(relay(contract_at(0), callee), keys={callee: key})
    call = sign(ALICE, 0, contract_at(0))
    assert shards.run(in_turn(shards, call), turn=0).done(call).receipt.status == 1
    assert shards.slot(callee, 0, key) == 1


def test_a_turn_that_needs_an_absent_shard_waits_without_a_setback():
    shards = FourShards(relay(contract_at(0), contract_at(3)))
    settled = shards.run(
        in_turn(shards, sign(ALICE, 0, contract_at(0))), turn=0, present=(0, 1, 2)
    )
    (waiting,) = settled.learned
    assert (waiting.setbacks, settled.blocks[0].stuck) == (0, {waiting.transaction.hash})


@pytest.mark.parametrize(("old_place", "new_place"), [((1, 0), (2, 0)), ((2, 5), (1, 6))])
def test_the_turn_goes_by_rank_and_then_by_arrival_whatever_others_pay(old_place, new_place):
    shards = FourShards({contract_at(1): VISITING, contract_at(2): VISITING})
    old = in_turn(shards, sign(PEOPLE[0][0], 0, contract_at(1)))
    new = replace(shards.candidate(sign(PEOPLE[0][1], 0, contract_at(2))), stage=Stage.WANTS_TURN)
    by_tip = [
        Pooled.of(each, RULES, 0, sequence, Epoch(1), rank)
        for each, (sequence, rank) in ((new, new_place), (old, old_place))
    ]
    draft = BlockDraft(
        shards.context().working_state(shards.states[0], shards.states[0].place), shards.context()
    )
    work, router = (
        Worklist(draft, has_turn=True),
        LaneRouter(ShardId(0), 4, frozenset(shards.states)),
    )
    run_in_shard(work, by_tip, router, BlockTime(), LaneCaches())
    submitter = Submitter(work, router, 200, LaneCaches())
    ((destination, item),) = submitter.submit(0)
    assert (destination, item.is_turn) == (2, False)
    submitter.receive(destination, lanes.SubmitResponse(item.number, 0, ()))
    assert [(to, each.is_turn) for to, each in submitter.submit(0)] == [(1, True)]


def test_a_shard_hears_its_own_submission_before_a_turn_may_go_on(monkeypatch):
    """The sender's second call is submitted to its own shard in the middle of a step."""
    events, submit, hear, advance = [], Submitter.submit, Batcher.receive, LockEscalation.advance

    def submitting(*arguments):
        messages = submit(*arguments)
        events.extend("submitted" for destination, _ in messages if destination == 0)
        return messages

    monkeypatch.setattr(Submitter, "submit", submitting)
    monkeypatch.setattr(Batcher, "receive", lambda *it: events.append("heard") or hear(*it))
    monkeypatch.setattr(
        LockEscalation, "advance", lambda *it: events.append("turn") or advance(*it)
    )
    shards = FourShards(relay(contract_at(0), contract_at(1)))
    shards.run(sign(ALICE, 0, contract_at(1)), sign(ALICE, 1, contract_at(0)))
    assert events[events.index("submitted") + 1] == "heard"
    assert shards.slot(contract_at(1), 0) == 2


# --- one shard, with the test as the others


def stopped_in_a_turn(code: bytes | None = None) -> deciding.Shard:
    """A shard whose turn has stopped in the middle of a transaction, and waits for a copy."""
    shard = deciding.Shard()
    if code is not None:
        callee = contract_at(0, 9)
        forward = f"36 0 0 CALLDATACOPY 0 0 36 0 0 {word_of(callee)} GAS CALL"
        shard.scene.contract(deciding.GENEROUS, assemble(forward))
        shard.scene.contract(callee, code)
    shard.step(
        (deciding.FROM, lanes.Submit(7, (deciding.submitted(deciding.GENEROUS, data=LOOK),), True))
    )
    (fetch,) = shard.sent(lanes.Fetch)
    sender = deciding.user(deciding.GUEST.recipient, ETHER)
    shard.step((deciding.FROM, lanes.Fetched(fetch.ticket, 1, 1, (sender,))))
    assert [each.needs[0].key for each in shard.sent(lanes.Fetch, 3)] == [deciding.AWAY]
    return shard


@pytest.mark.parametrize("ticket", [deciding.OLDER, deciding.YOUNGER])
def test_nothing_is_lent_or_executed_while_a_turn_waits_for_a_copy(ticket):
    shard = stopped_in_a_turn()
    shard.hold(ticket, deciding.LOCAL, prepared=False)
    assert shard.execute(deciding.COUNTING) == shard.sent(lanes.Locked) == []
    copy = deciding.user(deciding.AWAY, ETHER)
    answers = shard.step((3, lanes.Fetched(deciding.TICKET, 1, 2, (copy,))))
    assert answers == deciding.EXECUTED * 2
    assert len(shard.sent(lanes.Locked)) == 1


def test_a_shard_fetches_only_for_the_ticket_that_has_locked_it_whole():
    shard = deciding.Shard()
    shard.hold(deciding.OLDER, deciding.LOCAL, prepared=True)
    shard.step((deciding.OTHER_SHARD, lanes.Fetch(deciding.OLDER, 1, 1, read(deciding.LOCAL))))
    assert shard.sent(lanes.Fetched) == []


def test_a_turn_without_room_in_the_block_locks_nothing_and_leaves_the_base_fee_alone():
    shard = deciding.Shard()
    shard.draft.gas_used = shard.draft.context.gas_limit - 50_000
    turn = lanes.Submit(1, (deciding.submitted(deciding.COUNTING),), True)
    assert shard.step((deciding.FROM, turn)) == deciding.refused(lanes.Obstacle.NO_ROOM)
    assert (shard.sent(lanes.TryLock), shard.time.demand) == ([], Demand.MET)


def test_only_the_turn_gets_the_gas_that_is_kept_for_it():
    shard, call = deciding.Shard(), deciding.submitted(deciding.COUNTING)
    shard.draft.kept_gas = shard.draft.context.gas_limit
    refused = shard.step((deciding.FROM, lanes.Submit(1, (call,))))
    assert refused == deciding.refused(lanes.Obstacle.OUT_OF_TIME)
    shard.step((deciding.FROM, lanes.Submit(2, (call,), True)))
    (fetch,) = shard.sent(lanes.Fetch)
    sender = deciding.user(deciding.GUEST.recipient, ETHER)
    copy = lanes.Fetched(fetch.ticket, 1, 1, (sender,))
    assert shard.step((deciding.FROM, copy)) == deciding.EXECUTED


LUA = (
    PREFIX
    + b"""
contract { "function look(address who)" }
function look(who) write(this, "seen", balance(who)) end
"""
)
LOOK = keccak(b"look(address)")[:4] + deciding.AWAY.rjust(32, b"\0")


@pytest.mark.parametrize("language", ["EVM", "Lua"])
def test_a_turn_whose_round_is_dropped_ends_its_run_in_the_thread_of_the_jobs(language):
    with ThreadPoolExecutor(1) as thread:
        shard = thread.submit(stopped_in_a_turn, None if language == "EVM" else LUA).result()
        _, coroutine = shard.lane._escalation._running
        assert not coroutine.dead
        thread.submit(shard.lane.end_turn).result()
    assert coroutine.dead
