"""The status of a transaction in every state of the shard's machine. This is shard 0 of two."""

from collections.abc import Iterator

import pytest
from msgspec.structs import replace

from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.errors import Rejected
from quarkparsec.primitives.effects import STOPPED, JobDone, Persist, Run
from quarkparsec.shard.candidate import Candidate
from quarkparsec.shard.transaction_status import acknowledge, furthest, status_of
from quarkparsec.state.account import Account
from quarkparsec.types import (
    Epoch,
    Fingerprint,
    Hash32,
    LockType,
    Nonce,
    ShardId,
    ShardKey,
    Stage,
    Wei,
    home_key,
)
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy, Need
from quarkparsec.wire.queries import FoundStatus, TransactionAck
from tests.shard.cluster_of_one import DrivenShard, summary_of
from tests.shard.one_of_two import BOB, GENESIS, HERE, TAKEN, hear
from tests.simulation.scenery import ledger_of
from tests.simulation.wallet import GWEI, Wallet, wallets

ALICE, CAROL, DAN = wallets(2, 3)[HERE]
EVE = wallets(2, 3)[ShardId(1)][1]
UNKNOWN = Hash32(bytes(32))
ACCOUNT = Account(Nonce(0), Wei(10**18), EMPTY_TRIE_ROOT, EMPTY_HASH, home_key(EVE.recipient))
NEEDS = (Need(EVE.recipient, ACCOUNT.shard_key, LockType.WRITE),)
LENT = (EntryCopy(EVE.recipient, ACCOUNT.encode()),)


def joined() -> DrivenShard:
    driven = DrivenShard(genesis=GENESIS)
    driven.welcome()
    return driven


def payment(sender: Wallet, nonce: int = 0, tip: int = 2 * GWEI) -> Candidate:
    """A payment to Dan, whose home is here."""
    return Candidate(sender.sign(nonce, DAN.recipient, 1, tip=tip), home_key(DAN.recipient))


def leaving(sender: Wallet, nonce: int = 0) -> Candidate:
    """A payment to Bob, whose home is shard 1."""
    return Candidate(sender.sign(nonce, BOB, 1), home_key(BOB))


def take(driven: DrivenShard, *candidates: Candidate) -> list[Hash32]:
    for each in candidates:
        driven.take(each)
    return [each.transaction.hash for each in candidates]


def status(driven: DrivenShard, transaction_hash: Hash32) -> FoundStatus | None:
    return status_of(driven.machine, driven.machine.blocks, transaction_hash)


def seen(driven: DrivenShard, transaction_hash: Hash32) -> tuple[Stage, Fingerprint | None]:
    found = status(driven, transaction_hash)
    assert found is not None
    return found.stage, found.fingerprint


def release(driven: DrivenShard) -> None:
    """Carry out the only effect that was held back."""
    held, driven.held = driven.held, []
    (effect,) = held
    driven.do(effect)


# --- from the pool to the block


def test_a_transaction_in_the_pool_is_admitted_for_the_next_epoch() -> None:
    driven = joined()
    (first,) = take(driven, payment(ALICE))
    assert status(driven, first) == FoundStatus(0, Stage.ADMITTED, Epoch(1))
    commit(driven, 1)
    (second,) = take(driven, payment(ALICE, nonce=1))
    assert status(driven, second) == FoundStatus(0, Stage.ADMITTED, Epoch(2))
    assert status(driven, UNKNOWN) is None


def test_a_transaction_is_queued_while_an_earlier_nonce_is_missing() -> None:
    driven = joined()
    (later,) = take(driven, payment(ALICE, nonce=1))
    assert status(driven, later) == FoundStatus(0, Stage.ADMITTED, Epoch(1), is_queued=True)
    take(driven, payment(ALICE))
    assert status(driven, later) == FoundStatus(0, Stage.ADMITTED, Epoch(1))


def test_a_replaced_transaction_is_refused_until_it_is_sent_again() -> None:
    driven = joined()
    (first,) = take(driven, payment(ALICE))
    better = ALICE.sign(0, DAN.recipient, 1, fee_cap=200 * GWEI, tip=3 * GWEI)
    (second,) = take(driven, Candidate(better, home_key(DAN.recipient)))
    found = status(driven, first)
    assert found is not None
    assert (found.stage, found.epoch) == (Stage.REFUSED, 1)
    assert found.reason == "replaced by another transaction with the same nonce"
    assert seen(driven, second) == (Stage.ADMITTED, None)
    driven.machine.pool.drop(second)
    take(driven, payment(ALICE))
    assert seen(driven, first) == (Stage.ADMITTED, None)


def test_a_transaction_goes_through_all_stages_with_one_fingerprint() -> None:
    driven = joined()
    _, second = take(driven, payment(ALICE), payment(CAROL))
    stops: list[tuple[str, Stage]] = []
    for _ in stages(driven):
        stage, fingerprint = seen(driven, second)
        stops.append((driven.state_name(), stage))
        assert fingerprint == (1, 1, 1)
    assert stops == [
        ("Executing", Stage.ORDERED),
        ("AtBarrier", Stage.EXECUTED),
        ("Building", Stage.EXECUTED),
        ("Storing", Stage.EXECUTED),
        ("InDoubt", Stage.SEALED),
        ("Committing", Stage.SEALED),
        ("Idle", Stage.COMMITTED),
    ]
    assert status(driven, second) == FoundStatus(
        0, Stage.COMMITTED, Epoch(1), Fingerprint(Epoch(1), 1, 1), index=1
    )


def stages(driven: DrivenShard) -> Iterator[None]:
    """Run an epoch, and stop whenever the machine waits for something."""
    driven.hold = Run
    driven.open()
    yield
    release(driven)
    yield
    driven.seal()
    yield
    driven.hold = Persist
    release(driven)
    yield
    release(driven)
    yield
    driven.commit(summary_of(driven.said[-1]).block_hash)
    yield
    release(driven)
    yield


def commit(driven: DrivenShard, epoch: int) -> None:
    driven.open(epoch)
    (sealed,) = driven.seal(epoch)
    driven.commit(summary_of(sealed).block_hash, epoch)


@pytest.mark.parametrize("at", range(1, 6))
def test_after_an_abort_a_transaction_is_only_admitted_again(at: int) -> None:
    driven = joined()
    (sent,) = take(driven, payment(ALICE))
    way = stages(driven)
    for _ in range(at):
        next(way)
    driven.abort()
    assert seen(driven, sent) == (Stage.ADMITTED, None)


def test_a_committed_transaction_is_still_committed_after_a_restart() -> None:
    driven = joined()
    first, second = take(driven, payment(ALICE), payment(CAROL))
    commit(driven, 1)
    again = DrivenShard(driven.store, GENESIS)
    for n, each in enumerate((first, second)):
        assert seen(again, each) == (Stage.COMMITTED, (1, 1, n))


def test_refusing_a_repeated_transaction_does_not_change_its_status() -> None:
    driven = joined()
    (sent,) = take(driven, payment(ALICE))
    before = status(driven, sent)
    with pytest.raises(Rejected, match="already known"):
        take(driven, payment(ALICE))
    assert status(driven, sent) == before


# --- places


def test_an_ordered_transaction_keeps_its_position_if_all_are_included() -> None:
    for shuffle in ("none", "seeded"):
        driven = DrivenShard(genesis=replace(GENESIS, shuffle=shuffle))
        driven.welcome()
        hashes = take(
            driven,
            payment(ALICE, 0),
            payment(ALICE, 1, tip=9 * GWEI),
            payment(CAROL, 0, tip=5 * GWEI),
            payment(CAROL, 1),
        )
        driven.hold = Run
        driven.open()
        ordered = [seen(driven, each) for each in hashes]
        assert {stage for stage, _ in ordered} == {Stage.ORDERED}
        release(driven)
        executed = [seen(driven, each) for each in hashes]
        assert {stage for stage, _ in executed} == {Stage.EXECUTED}
        assert [place for _, place in executed] == [place for _, place in ordered]


def test_a_transaction_that_arrives_during_a_round_is_not_ordered_in_it() -> None:
    driven = joined()
    take(driven, payment(ALICE))
    driven.hold = Run
    driven.open()
    (late,) = take(driven, payment(CAROL))
    assert status(driven, late) == FoundStatus(0, Stage.ADMITTED, Epoch(1))


def test_a_transfer_is_ordered_by_the_plan_and_executed_once_it_is_accepted() -> None:
    driven = joined()
    first, here, behind = take(driven, leaving(ALICE), payment(CAROL), leaving(ALICE, nonce=1))
    driven.open()
    assert seen(driven, first) == (Stage.ADMITTED, None)
    assert seen(driven, here) == (Stage.EXECUTED, (1, 1, 0))
    driven.open_lane(3)
    assert seen(driven, first) == (Stage.ORDERED, (1, 3, 0))
    assert seen(driven, behind) == (Stage.ORDERED, (1, 3, 1))
    hear(driven, TAKEN, lane=3)
    found = status(driven, behind)
    fingerprint = Fingerprint(Epoch(1), 3, 1)
    assert found == FoundStatus(0, Stage.EXECUTED, Epoch(1), fingerprint, index=2)
    assert seen(driven, here) == (Stage.EXECUTED, (1, 1, 0))


def test_the_next_transfer_gets_the_position_of_a_refused_one() -> None:
    driven = joined()
    first, other = take(driven, leaving(ALICE), leaving(CAROL))
    driven.open()
    driven.open_lane(3)
    hear(driven, lanes.CreditsResponse(1, (lanes.RefusedCredit(0, ShardKey(0x33)),)), lane=3)
    assert seen(driven, first) == (Stage.ADMITTED, None)
    assert seen(driven, other) == (Stage.ORDERED, (1, 3, 0))


def execute(position: int) -> tuple[list[lanes.LaneItem], Hash32]:
    """Shard 1 requests the execution of Eve's call, and then lends her account. It has reached `position`."""
    to = ledger_of(HERE)
    call = EVE.sign(0, to, gas_limit=50_000)
    order = lanes.Submit(
        1, (lanes.Submitted(call.raw, EVE.recipient, call.gas_limit, home_key(to), NEEDS),)
    )
    return [order, lanes.Locked(0, 1, LENT), lanes.Prepared(0, 1, position)], call.hash


def test_the_destination_reports_a_call_at_its_agreed_position() -> None:
    driven = joined()
    (here,) = take(driven, payment(ALICE))
    driven.open()
    driven.open_lane(2)
    (order, *lent), called = execute(position=6)
    hear(driven, order)
    assert status(driven, called) is None
    hear(driven, *lent)
    hear(driven, lanes.TicketCommitted(0, 1))
    fingerprint = Fingerprint(Epoch(1), 2, 7)
    found = status(driven, called)
    assert found == FoundStatus(0, Stage.EXECUTED, Epoch(1), fingerprint, index=1)
    assert seen(driven, here) == (Stage.EXECUTED, (1, 1, 0))
    driven.open_lane(3)
    (sealed,) = driven.seal()
    assert seen(driven, called) == (Stage.SEALED, fingerprint)
    driven.commit(summary_of(sealed).block_hash)
    assert seen(driven, called) == (Stage.COMMITTED, fingerprint)


def test_the_senders_shard_only_reports_a_call_as_admitted() -> None:
    driven = joined()
    call = ALICE.sign(0, BOB, 5, gas_limit=50_000)
    (sent,) = take(driven, Candidate(call, home_key(BOB), runs_code=True))
    driven.open()
    driven.open_lane(2)
    assert seen(driven, sent) == (Stage.ADMITTED, None)


def test_the_results_of_a_running_step_are_not_visible() -> None:
    driven = joined()
    driven.open()
    driven.open_lane(2)
    (order, *lent), called = execute(position=0)
    hear(driven, order)
    driven.hold = Run
    hear(driven, *lent)
    (step,) = driven.held
    result = step.job(STOPPED)
    assert status(driven, called) is None
    driven.give(JobDone(step.job_id, result))
    assert seen(driven, called) == (Stage.EXECUTED, (1, 2, 1))


# --- several shards


def test_of_several_shards_answers_the_furthest_status_counts() -> None:
    waiting = FoundStatus(0, Stage.ADMITTED, Epoch(4))
    executed = FoundStatus(1, Stage.EXECUTED, Epoch(4), Fingerprint(Epoch(4), 2, 9))
    assert furthest([waiting, None, executed]) == executed
    assert furthest([executed, waiting]) == executed
    assert furthest([None, None]) is None


# --- acknowledgements


def test_an_acknowledgement_has_the_next_epoch_and_its_start() -> None:
    driven = joined()
    hashes = tuple(take(driven, payment(ALICE), payment(CAROL)))
    ack = acknowledge(driven.machine, hashes, 1_000_000)
    assert ack == TransactionAck(hashes, Epoch(1), 1_000, 0, Stage.ADMITTED)
    driven.now_ms = 7_900
    commit(driven, 1)
    (later,) = take(driven, payment(ALICE, nonce=1))
    ack = acknowledge(driven.machine, (later,), 1_000_000)
    assert ack == TransactionAck((later,), Epoch(2), 1_007, 0, Stage.ADMITTED)
    found = status(driven, later)
    assert found is not None
    assert found.epoch == ack.epoch
