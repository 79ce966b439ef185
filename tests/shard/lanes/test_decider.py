"""The last participant decides: it executes the transaction, then commits it at once or rolls it back."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec import structs

from quarkparsec.chain.creation import create_address
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.effects import Stopwatch
from quarkparsec.errors import Corrupt
from quarkparsec.limits import BLOCK_TIME_MS
from quarkparsec.runners.evm.call_data import CallData
from quarkparsec.runners.evm.precompiles.table import PRAGUE
from quarkparsec.runners.evm.rules import Precompile
from quarkparsec.runners.outcome import Outcome
from quarkparsec.runners.trial import ABANDONED_RUNS_MAX
from quarkparsec.shard.lanes import decider as deciders
from quarkparsec.shard.lanes.block_time import BlockTime
from quarkparsec.shard.lanes.decider import Decider
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.hints import Hints
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.legs import run_call
from quarkparsec.shard.lanes.participant import Participant
from quarkparsec.state.account import Account
from quarkparsec.types import Demand, Nonce, Recipient, ShardId, ShardKey, Wei, home_key
from quarkparsec.wire import lanes
from quarkparsec.wire.borrowing import EntryCopy, Need, code_key_of
from quarkparsec.wire.lanes import Outgoing
from tests.broker.lock_keys import read, write
from tests.runners.assembler import assemble
from tests.runners.scene import Scene, recipient
from tests.shard.neighbours import (
    ETHER,
    PEOPLE,
    PRICE,
    SHARD_COUNT,
    contract_at,
    home_of,
    sign,
)
from tests.shard.programs import COUNTER, creating, paying, storing, watching

GUEST = PEOPLE[1][0]
"""Its home is shard 1."""
FROM, OTHER_SHARD = ShardId(1), ShardId(2)
HERE = ShardId(0)
COUNTING, PAYING, WATCHING, CREATING = (contract_at(0, number) for number in range(1, 5))
LOCAL = recipient(7)
"""An account with its home here. PAYING pays it, and WATCHING reads its balance."""
AWAY = recipient(8, home=3)
GENEROUS = contract_at(0, 5)
POISONOUS = contract_at(0, 6)
IDENTITY = Recipient((4).to_bytes(20, "big"))
ALL_SHARDS = frozenset(map(ShardId, range(SHARD_COUNT)))
TICKET = 10


def user(who: Recipient, balance: int) -> EntryCopy:
    """A copy of a user's account."""
    account = Account(Nonce(0), Wei(balance), EMPTY_TRIE_ROOT, EMPTY_HASH, home_key(who))
    return EntryCopy(who, account.encode())


def without_gas(said: lanes.LaneItem) -> lanes.LaneItem:
    """An answer without the gas of abandoned runs."""
    if isinstance(said, lanes.MissingKeys | lanes.Retry | lanes.TicketRefused):
        return structs.replace(said, abandoned_gas=0)
    return said


class Shard:
    """Shard 0 of 4 in lane 2, with a decider and a participant that share its locks."""

    def __init__(self, present: frozenset[ShardId] = ALL_SHARDS) -> None:
        self.scene = Scene(shard_count=SHARD_COUNT)
        self.scene.state.put(LOCAL, 100)
        for at, code in {
            COUNTING: COUNTER,
            PAYING: paying(LOCAL, 5),
            WATCHING: watching(LOCAL),
            CREATING: creating(storing(1), times=2),
            GENEROUS: paying(AWAY, 5),
        }.items():
            self.scene.contract(at, code, balance=1_000)
        self.draft = BlockDraft(self.scene.journal, self.scene.block)
        self.participant = Participant(self.draft)
        lane_router = LaneRouter(HERE, SHARD_COUNT, present)
        self.time = BlockTime()
        self.hints = Hints()
        self.decider = Decider(self.draft, self.participant, lane_router, self.time, self.hints)

    def execute(
        self, to: Recipient, ticket: int = TICKET, attempt: int = 1, **fields: Any
    ) -> list[Outgoing]:
        """An order from the guest's agent in shard 1."""
        position = fields.pop("position", 0)
        needs = write(GUEST.recipient) + fields.pop("needs", ())
        borrowed = (user(GUEST.recipient, ETHER), *fields.pop("borrowed", ()))
        abandoned_gas = fields.pop("abandoned_gas", 0)
        transaction: Transaction = sign(GUEST, 0, to, **fields)
        sender, key = transaction.sender, home_key(to)
        item = lanes.Execute(
            ticket,
            attempt,
            position,
            transaction.raw,
            sender,
            key,
            needs,
            borrowed,
            abandoned_gas,
        )
        said = self.decider.hear(FROM, item)
        self.abandoned_gas = max(
            (getattr(each, "abandoned_gas", 0) for _, each in said), default=0
        )
        return [(shard, without_gas(each)) for shard, each in said]

    def hold(self, ticket: int, key: Recipient, *, prepared: bool) -> None:
        """Another shard's ticket holds a key here."""
        self.participant.hear(OTHER_SHARD, lanes.TryLock(ticket, 1, write(key)))
        if prepared:
            self.participant.hear(OTHER_SHARD, lanes.Prepare(ticket, 1))

    def commit(self, ticket: int, position: int = 3) -> list[Outgoing]:
        item = lanes.CommitTicket(ticket, 1, position, ())
        return self.participant.hear(OTHER_SHARD, item) + self.decider.look_again()

    def rollback(self, ticket: int) -> list[Outgoing]:
        item = lanes.Rollback(ticket, 1)
        return self.participant.hear(OTHER_SHARD, item) + self.decider.look_again()

    def is_untouched(self) -> bool:
        return self.draft.entries == [] and self.scene.journal.changes() == {}


def position_of(said: list[Outgoing]) -> int:
    ((_, executed),) = said
    assert isinstance(executed, lanes.TicketExecuted)
    return executed.position


def balance_back(said: lanes.LaneItem, who: Recipient = GUEST.recipient) -> int:
    """The balance of an account of another shard after the transaction."""
    assert isinstance(said, lanes.TicketExecuted)
    (copy,) = [copy for copy in said.returned if copy.recipient == who]
    return Account.decode(copy.account).balance


def test_a_transaction_without_a_conflict_is_committed_at_once() -> None:
    shard = Shard()
    ((to, executed),) = shard.execute(COUNTING)
    assert isinstance(executed, lanes.TicketExecuted)
    assert (to, executed.position) == (FROM, 1)
    gas_used = shard.draft.receipts[0].gas_used
    assert balance_back(executed) == ETHER - gas_used * PRICE
    assert shard.scene.slot(COUNTING, 0) == 1
    assert [leg.ticket for leg in shard.draft.ticket_legs] == [TICKET]


def test_its_position_is_after_all_commits_of_its_participants() -> None:
    shard = Shard()
    assert position_of(shard.execute(COUNTING, position=7)) == 8
    assert position_of(shard.execute(COUNTING, 11, position=2)) == 9
    shard.hold(12, LOCAL, prepared=True)
    shard.commit(12, position=20)
    assert position_of(shard.execute(COUNTING, 13)) == 21


def test_a_repeated_order_is_executed_once_and_answered_again() -> None:
    shard = Shard()
    assert shard.execute(COUNTING) == shard.execute(COUNTING)
    assert shard.scene.slot(COUNTING, 0) == 1
    assert len(shard.draft.entries) == 1


@pytest.mark.parametrize("to", [PAYING, WATCHING], ids=["written", "read"])
def test_younger_holders_of_accessed_keys_are_wounded(to: Recipient) -> None:
    shard = Shard()
    shard.hold(TICKET + 1, LOCAL, prepared=False)
    executed, wounded = shard.execute(to)
    assert isinstance(executed[1], lanes.TicketExecuted)
    assert wounded == (OTHER_SHARD, lanes.Wounded(TICKET + 1, 1, TICKET, LOCAL))


@pytest.mark.parametrize("prepared", [True, False])
@pytest.mark.parametrize("to", [PAYING, WATCHING], ids=["written", "read"])
def test_an_older_holder_makes_it_retry_whether_prepared_or_not(
    to: Recipient, prepared: bool
) -> None:
    shard = Shard()
    shard.hold(TICKET - 1, LOCAL, prepared=prepared)
    assert shard.execute(to) == [(FROM, lanes.Retry(TICKET, 1))]
    assert shard.is_untouched()
    shard.rollback(TICKET - 1)
    assert shard.execute(to) == [(FROM, lanes.Retry(TICKET, 1))]
    (executed,) = shard.execute(to, attempt=2)
    assert isinstance(executed[1], lanes.TicketExecuted)


@pytest.mark.parametrize("ending", ["commit", "rollback"])
def test_it_waits_for_a_younger_prepared_holder_and_then_runs_again(
    ending: str,
) -> None:
    shard = Shard()
    shard.hold(TICKET + 1, LOCAL, prepared=True)
    assert shard.execute(PAYING) == []
    assert shard.execute(PAYING) == []
    assert shard.is_untouched()
    _, (to, executed) = getattr(shard, ending)(TICKET + 1)
    assert to == FROM
    assert isinstance(executed, lanes.TicketExecuted)
    assert executed.position == (4 if ending == "commit" else 1)
    assert shard.scene.entry(LOCAL).balance == 105
    assert shard.decider.look_again() == []


def test_a_waiting_transaction_is_judged_again_when_the_holder_changes() -> None:
    shard = Shard()
    shard.hold(TICKET + 1, LOCAL, prepared=True)
    shard.execute(PAYING)
    shard.participant.hear(OTHER_SHARD, lanes.TryLock(TICKET - 1, 1, write(LOCAL)))
    to, said = shard.rollback(TICKET + 1)[-1]
    assert (to, without_gas(said)) == (FROM, lanes.Retry(TICKET, 1))
    assert shard.is_untouched()


def test_a_transaction_does_not_run_again_before_the_conflict_is_over(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    shard, runs = Shard(), list[Transaction]()

    def counted(*arguments: Any) -> Outcome:
        runs.append(arguments[2])
        return run_call(*arguments)

    monkeypatch.setattr(deciders, "run_call", counted)
    shard.hold(TICKET - 1, LOCAL, prepared=True)
    for attempt in range(1, 10):
        assert shard.execute(PAYING, attempt=attempt) == [(FROM, lanes.Retry(TICKET, attempt))]
    assert len(runs) == 1
    shard.rollback(TICKET - 1)
    assert position_of(shard.execute(PAYING, attempt=10)) == 1


def test_nothing_runs_after_the_block_time_is_used_up() -> None:
    shard, now_ms = Shard(), [0.0]
    with shard.time.job(Stopwatch(lambda: now_ms[0], lambda: 0.0)):
        assert not shard.time.is_up_for(sign(GUEST, 0, COUNTING, gas_limit=100_000))
        now_ms[0] += BLOCK_TIME_MS
        said = shard.execute(COUNTING, gas_limit=100_000)
        assert said == [(FROM, lanes.TicketRefused(TICKET, 1, ""))]
    assert shard.is_untouched()
    assert shard.time.demand is Demand.UNMET


def test_a_transaction_that_needs_new_keys_in_every_run_fails_and_pays() -> None:
    shard, spent = Shard(), 0
    for attempt in range(1, 100):
        ((_, said),) = shard.execute(CREATING, attempt=attempt, abandoned_gas=spent)
        if not isinstance(said, lanes.MissingKeys):
            break
        assert shard.abandoned_gas > spent
        spent = shard.abandoned_gas
    assert isinstance(said, lanes.TicketExecuted)
    assert attempt > ABANDONED_RUNS_MAX
    (receipt,), (entry,) = shard.draft.receipts, shard.draft.entries
    assert (receipt.status, receipt.gas_used) == (0, 1_000_000)
    assert entry.abandoned_gas == spent
    assert balance_back(said) == ETHER - 1_000_000 * PRICE


def test_locks_on_keys_that_it_does_not_access_are_ignored() -> None:
    shard = Shard()
    shard.hold(TICKET - 1, LOCAL, prepared=True)
    ((_, executed),) = shard.execute(COUNTING)
    assert isinstance(executed, lanes.TicketExecuted)


def test_missing_keys_are_named_and_the_run_is_rolled_back() -> None:
    shard = Shard()
    contracts = [create_address(CREATING, nonce) for nonce in (1, 2)]
    needs = write(*sorted(each for each in contracts if home_of(each) != HERE))
    ((_, missing),) = shard.execute(CREATING)
    assert isinstance(missing, lanes.MissingKeys)
    assert missing.needs == needs, "all at once"
    assert shard.is_untouched()
    borrowed = tuple([user(each.recipient, 3) for each in needs])
    ((_, executed),) = shard.execute(CREATING, attempt=9, needs=needs, borrowed=borrowed)
    assert isinstance(executed, lanes.TicketExecuted)
    assert {copy.recipient for copy in executed.returned} == {
        GUEST.recipient,
        *(need.recipient for need in needs),
    }


def test_what_is_written_elsewhere_must_be_locked_for_writing() -> None:
    shard, there = Shard(), (user(AWAY, 3),)
    said = shard.execute(GENEROUS, needs=read(AWAY), borrowed=there)
    assert said == [(FROM, lanes.MissingKeys(TICKET, 1, write(AWAY)))]
    assert shard.is_untouched()
    ((_, executed),) = shard.execute(GENEROUS, attempt=2, needs=write(AWAY), borrowed=there)
    assert balance_back(executed, AWAY) == 8


def test_a_transaction_that_does_not_fit_is_invalid_or_postponed() -> None:
    shard = Shard()
    ((_, invalid),) = shard.execute(COUNTING, gas_limit=20_000)
    assert invalid == lanes.TicketRefused(
        TICKET, 1, "intrinsic gas too low: have 20000, want 21000"
    )
    ((_, later),) = shard.execute(COUNTING, 11, gas_limit=30_000_001)
    assert later == lanes.TicketRefused(11, 1, "")
    assert shard.is_untouched()


def test_a_transaction_that_needs_an_absent_shard_is_postponed() -> None:
    shard = Shard(ALL_SHARDS - {ShardId(3)})
    assert shard.execute(GENEROUS) == [(FROM, lanes.TicketRefused(TICKET, 1, "", is_stuck=True))]
    assert shard.is_untouched()
    ((_, missing),) = Shard().execute(GENEROUS)
    assert isinstance(missing, lanes.MissingKeys)
    assert [need.key for need in missing.needs] == [AWAY, code_key_of(AWAY)]


def test_a_wrong_prediction_does_not_make_a_transaction_wait_for_an_absent_shard() -> None:
    shard = Shard(present=ALL_SHARDS - {home_of(AWAY)})
    shard.hints.learn(sign(GUEST, 0, COUNTING), read(AWAY), {})
    ((_, answer),) = shard.execute(COUNTING)
    assert isinstance(answer, lanes.TicketExecuted)


def test_a_prediction_does_not_send_a_ticket_back_to_the_home_of_a_contract_that_it_has_found() -> (
    None
):
    shard, key, slot = Shard(), ShardKey(2), AWAY + bytes(32)
    shard.hints.learn(sign(GUEST, 0, COUNTING), (Need(slot, home_key(AWAY)),), {})
    said = shard.execute(COUNTING, needs=(Need(AWAY, key),))
    assert said == [(FROM, lanes.MissingKeys(TICKET, 1, (Need(slot, key),)))]


def test_a_call_of_a_contract_that_lives_elsewhere_is_rerouted() -> None:
    shard = Shard()
    key = ShardKey(0x32)
    shard.scene.contract(LOCAL, COUNTER, shard_key=key)
    assert shard.execute(LOCAL) == [(FROM, lanes.Reroute(TICKET, 1, key))]
    assert shard.is_untouched()


def test_an_order_of_an_older_attempt_is_ignored() -> None:
    shard = Shard()
    shard.hold(TICKET - 1, LOCAL, prepared=False)
    shard.execute(PAYING, attempt=2)
    shard.rollback(TICKET - 1)
    assert shard.execute(PAYING, attempt=1) == []
    assert shard.is_untouched()


def test_an_internal_error_costs_all_gas_and_does_not_delay_others(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def breaks(_: CallData) -> bytes:
        raise ZeroDivisionError("in a precompiled contract")

    monkeypatch.setitem(PRAGUE, IDENTITY, Precompile(lambda _: 15, breaks))
    shard = Shard()
    shard.scene.contract(POISONOUS, assemble("7 0 SSTORE 0 0 0 0 0 4 GAS CALL STOP"))
    assert position_of(shard.execute(POISONOUS)) == 1
    (receipt,) = shard.draft.receipts
    assert (receipt.status, receipt.gas_used) == (0, shard.draft.gas_used)
    assert shard.scene.slot(POISONOUS, 0) == 0
    assert position_of(shard.execute(COUNTING, TICKET + 1)) == 2


def test_a_fault_of_the_replica_does_not_fail_the_transaction(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def breaks(_: CallData) -> bytes:
        raise Corrupt("the disk lies")

    monkeypatch.setitem(PRAGUE, IDENTITY, Precompile(lambda _: 15, breaks))
    shard = Shard()
    shard.scene.contract(POISONOUS, assemble("0 0 0 0 0 4 GAS CALL STOP"))
    with pytest.raises(Corrupt):
        shard.execute(POISONOUS)


def test_the_balance_of_a_precompiled_contract_is_read_under_the_locks() -> None:
    """It is warm from the start, so reading it makes nothing warm."""
    shard, watcher = Shard(), contract_at(0, 9)
    shard.scene.contract(watcher, watching(IDENTITY))
    shard.hold(TICKET - 1, IDENTITY, prepared=True)
    assert shard.execute(watcher) == [(FROM, lanes.Retry(TICKET, 1))]
