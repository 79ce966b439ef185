"""Lane 1: which transactions run on this shard's own state, which are left to later lanes, and which wait."""

from typing import Any

import pytest

from quarkparsec.chain.creation import create2_address, create_address
from quarkparsec.chain.transaction import Transaction
from quarkparsec.crypto.keccak import keccak
from quarkparsec.primitives.effects import Stopwatch
from quarkparsec.runners.evm import forks
from quarkparsec.runners.evm.call_data import CallData
from quarkparsec.runners.evm.rules import Precompile
from quarkparsec.shard.candidate import HEAVY_GAS_MIN, Candidate
from quarkparsec.shard.lanes import in_shard
from quarkparsec.shard.lanes.block_time import UNPAID_TIME_MS, BlockTime
from quarkparsec.shard.lanes.caches import LaneCaches
from quarkparsec.shard.lanes.draft import BlockDraft
from quarkparsec.shard.lanes.in_shard import run_in_shard
from quarkparsec.shard.lanes.lane_router import LaneRouter
from quarkparsec.shard.lanes.worklist import Worklist
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.shard.txpool.rules import AdmissionRules
from quarkparsec.types import (
    Epoch,
    Gas,
    Hash32,
    LockType,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    home_key,
    shard_of,
)
from quarkparsec.wire.borrowing import Need
from tests.runners.assembler import assemble, push
from tests.runners.scene import CHAIN_ID, COINBASE, ETHER, SENDER, Scene, recipient
from tests.shard.lanes.given_patterns import predict
from tests.shard.programs import COUNTER, CREATE2_DEPLOYER, paying, storing

SHARD_COUNT = 4
EVERYBODY = frozenset(map(ShardId, range(SHARD_COUNT)))
HERE = ShardId(0)
OTHER_SENDER = recipient(0x51)
CONTRACT = recipient(0xC0)
DEPLOYER = recipient(0x4E)
RULES = AdmissionRules(CHAIN_ID, "prague", Gas(30_000_000), Gas(30_000_000), COINBASE)


class Lane:
    """A shard with two rich senders."""

    def __init__(self, *absent: int, gas_limit: int = 30_000_000, any_key: bool = True) -> None:
        self.scene = Scene(shard_count=SHARD_COUNT, any_key=any_key)
        self.scene.state.put(OTHER_SENDER, ETHER)
        self.scene.contract(CONTRACT, COUNTER, balance=1_000)
        self.scene.contract(DEPLOYER, CREATE2_DEPLOYER)
        context = self.scene.block._replace(gas_limit=Gas(gas_limit))
        self.draft = BlockDraft(self.scene.working, context)
        self.work = Worklist(self.draft)
        present = EVERYBODY - set(map(ShardId, absent))
        self.lane_router = LaneRouter(HERE, SHARD_COUNT, present, context.asks_homes)
        self.caches = LaneCaches()

    def transaction(self, nonce: int, to: Recipient | None, **fields: Any) -> Transaction:
        """Transactions are told apart by their raw bytes."""
        name = repr((nonce, to, fields)).encode()
        return self.scene.transaction(to, **({"nonce": nonce, "raw": name, "hash": name} | fields))

    def candidate(self, nonce: int, to: Recipient | None, **fields: Any) -> Candidate:
        key = fields.pop("key", home_key(to) if to is not None else 0)
        runs_code = fields.pop("runs_code", to in (CONTRACT, DEPLOYER))
        return Candidate(self.transaction(nonce, to, **fields), ShardKey(key), runs_code)

    def run(self, *candidates: Candidate, time: int = 10**9, seed: Hash32 | None = None) -> None:
        left, block_time = iter(range(time)), BlockTime()
        watch = Stopwatch(lambda: 0.0 if next(left, None) is not None else 1e9, lambda: 0.0)
        requests = [Pooled.of(each, RULES, 0, 0, Epoch(1)) for each in candidates]
        with block_time.job(watch):
            run_in_shard(self.work, requests, self.lane_router, block_time, self.caches, seed)

    def included(self) -> list[bytes]:
        return [entry.raw for entry in self.draft.entries]

    def waits(self, *candidates: Candidate) -> bool:
        """Whether all of them are still waiting."""
        touched = self.included() + [each.transaction_hash for each in self.work.invalid]
        deferred = [each for row in self.work.deferred.values() for each in row]
        return not any(each.transaction.raw in touched or each in deferred for each in candidates)


def test_transactions_run_in_order_and_the_receipts_add_up() -> None:
    lane = Lane()
    first, second = lane.candidate(0, CONTRACT), lane.candidate(1, recipient(9), value=3)
    lane.run(first, second)
    assert lane.included() == [first.transaction.raw, second.transaction.raw]
    assert lane.draft.receipts[1].gas_used == 21_000
    assert lane.draft.receipts[1].cumulative_gas_used == lane.draft.gas_used
    assert lane.draft.tips == lane.draft.gas_used
    assert lane.scene.slot(CONTRACT, 0) == 1


@pytest.mark.parametrize("has_sent", [False, True])
def test_a_payment_under_a_key_needs_the_home_only_of_a_payee_that_has_never_sent(
    has_sent,
) -> None:
    lane, payee = Lane(3), recipient(9, home=3)
    lane.scene.state.put(payee, 1, nonce=int(has_sent), shard_key=4)
    payment = lane.candidate(0, payee, value=3, key=4, from_key=0, to_key=4, gas_limit=21_000)
    lane.run(payment)
    assert bool(lane.included()) == has_sent
    assert lane.waits(payment) != has_sent


def test_a_transaction_that_does_not_fit_is_skipped_with_its_successors() -> None:
    lane = Lane(gas_limit=100_000)
    large = lane.candidate(0, CONTRACT, gas_limit=100_001)
    after = lane.candidate(1, CONTRACT, gas_limit=50_000)
    other = lane.candidate(0, CONTRACT, gas_limit=50_000, sender=OTHER_SENDER)
    lane.run(large, after, other)
    assert lane.included() == [other.transaction.raw]
    assert lane.waits(large, after)


def test_an_invalid_transaction_is_reported_and_its_successors_wait() -> None:
    lane = Lane()
    poor, after = lane.candidate(0, recipient(9), value=ETHER), lane.candidate(1, CONTRACT)
    lane.run(poor, after)
    (invalid,) = lane.work.invalid
    assert invalid.transaction_hash == poor.transaction.hash
    assert invalid.reason.startswith("insufficient funds")
    assert lane.waits(after)


def test_the_lane_ends_when_time_is_up() -> None:
    lane = Lane()
    first, second = lane.candidate(0, CONTRACT), lane.candidate(1, CONTRACT)
    lane.run(first, second, time=1)
    assert lane.included() == [first.transaction.raw]


@pytest.mark.parametrize("fields", [{"value": 5}, {"runs_code": True}, {"data": b"\1"}], ids=str)
def test_a_transaction_for_another_shard_is_deferred_with_its_successors(
    fields: dict[str, Any],
) -> None:
    lane = Lane()
    away = lane.candidate(0, recipient(9, home=2), **fields)
    after = lane.candidate(1, CONTRACT)
    other = lane.candidate(0, CONTRACT, sender=OTHER_SENDER)
    lane.run(away, other, after)
    assert lane.included() == [other.transaction.raw]
    assert lane.work.deferred == {SENDER: [away, after]}


def test_a_creation_with_its_home_elsewhere_is_deferred() -> None:
    lane = Lane()
    contract = create_address(SENDER, 0)
    assert shard_of(home_key(contract), SHARD_COUNT) != HERE
    create = lane.candidate(0, None, data=storing(1))
    lane.run(create)
    assert lane.work.deferred == {SENDER: [create]}
    assert [need.key for need in lane.lane_router.needs_of(create)] == [contract]


def deploying(lane: Lane, home: int, initcode: bytes = storing(1)) -> tuple[Candidate, Recipient]:
    """A call of the deployer, and the contract that it creates. The contract's home is shard `home`."""
    salt = 0
    while shard_of(home_key(create2_address(DEPLOYER, salt, initcode)), SHARD_COUNT) != home:
        salt += 1
    deploy = lane.candidate(0, DEPLOYER, data=salt.to_bytes(32, "big") + initcode)
    return deploy, create2_address(DEPLOYER, salt, initcode)


def test_a_transaction_that_turns_out_to_need_another_shard_is_rolled_back_and_deferred() -> None:
    lane = Lane()
    deploy, contract = deploying(lane, home=2)
    lane.run(deploy, lane.candidate(1, CONTRACT))
    deferred, after = lane.work.deferred[SENDER]
    assert (deferred.transaction, deferred.needs) == (
        deploy.transaction,
        (Need(contract, home_key(contract), LockType.WRITE),),
    )
    assert deferred.misses == 1
    assert lane.work.learned == {deploy.transaction.hash: deferred}
    assert after.transaction.nonce == 1
    assert lane.scene.working.changes() == {}
    assert lane.included() == []


@pytest.mark.parametrize(
    ("undone_gas", "run_ms", "next_gas", "is_deferred"),
    [
        (HEAVY_GAS_MIN, UNPAID_TIME_MS, HEAVY_GAS_MIN, True),
        (HEAVY_GAS_MIN, UNPAID_TIME_MS - 1, HEAVY_GAS_MIN, False),
        (HEAVY_GAS_MIN, UNPAID_TIME_MS, HEAVY_GAS_MIN - 1, False),
        (HEAVY_GAS_MIN - 1, UNPAID_TIME_MS, HEAVY_GAS_MIN, False),
    ],
)
def test_once_undone_heavy_runs_have_had_their_share_heavy_calls_are_left_to_lane_2(
    undone_gas: int, run_ms: int, next_gas: int, is_deferred: bool, monkeypatch
) -> None:
    lane, time, runs, execute = Lane(), BlockTime(), [], in_shard.execute
    monkeypatch.setattr(in_shard, "execute", lambda *given: runs.append(1) or execute(*given))
    lane.scene.contract(generous := recipient(0xC1), paying(recipient(9, home=2), 5), balance=9)
    undone = lane.candidate(0, generous, gas_limit=undone_gas, runs_code=True)
    local = lane.candidate(0, CONTRACT, gas_limit=next_gas, sender=OTHER_SENDER)
    offered = [Pooled.of(each, RULES, 0, 0, Epoch(1)) for each in (undone, local)]
    with time.job(Stopwatch(lambda: run_ms * len(runs), lambda: 0.0)):
        run_in_shard(lane.work, offered, lane.lane_router, time, lane.caches)
    assert (OTHER_SENDER in lane.work.deferred, len(runs)) == (is_deferred, 2 - is_deferred)
    time.renew()
    assert time.has_unpaid_time


def test_a_creation_at_home_happens_at_once() -> None:
    lane = Lane()
    deploy, contract = deploying(lane, home=0)
    lane.run(deploy)
    assert lane.included() == [deploy.transaction.raw]
    assert lane.scene.slot(contract, 0) == 1


def test_a_transaction_that_needs_an_absent_shard_waits_with_its_successors() -> None:
    lane = Lane(2)
    away = lane.candidate(0, recipient(9, home=2), value=5)
    after = lane.candidate(1, CONTRACT)
    lane.run(away, after)
    assert lane.waits(away, after)
    assert lane.included() == []


def test_a_transaction_that_turns_out_to_need_an_absent_shard_waits() -> None:
    lane = Lane(2)
    deploy, _ = deploying(lane, home=2)
    after = lane.candidate(1, CONTRACT)
    lane.run(deploy, after)
    assert lane.waits(deploy, after)
    assert lane.scene.working.changes() == {}


def test_a_wrong_prediction_does_not_make_a_transaction_wait_for_an_absent_shard() -> None:
    lane = Lane(3)
    call, away = lane.candidate(0, CONTRACT), recipient(9, home=3)
    predict(lane, call.transaction, (Need(away, home_key(away)),))
    lane.run(call)
    assert lane.included() == [call.transaction.raw]


def test_deferring_a_senders_transactions_stops_at_one_for_an_absent_shard() -> None:
    lane = Lane(2)
    away = lane.candidate(0, recipient(9, home=1), value=5)
    absent = lane.candidate(1, recipient(9, home=2), value=5)
    after = lane.candidate(2, CONTRACT)
    lane.run(away, absent, after)
    assert lane.work.deferred == {SENDER: [away]}
    assert lane.waits(absent, after)


def test_a_payment_to_a_user_of_another_shard_is_deferred_or_waits() -> None:
    away = recipient(9, home=1)
    for absent, is_deferred in (((), True), ((1,), False)):
        lane = Lane(*absent)
        lane.scene.contract(CONTRACT, paying(away, 7), balance=1_000)
        pay, after = lane.candidate(0, CONTRACT), lane.candidate(1, recipient(9))
        other = lane.candidate(0, recipient(9), value=1, sender=OTHER_SENDER)
        lane.run(pay, after, other)
        assert (SENDER in lane.work.deferred) == is_deferred
        assert lane.waits(pay, after) != is_deferred
        assert (pay.transaction.hash in lane.work.stuck) != is_deferred
        assert lane.included() == [other.transaction.raw]
        assert lane.scene.entry(CONTRACT).balance == 1_000
        assert lane.scene.entry(SENDER).nonce == 0


def test_a_call_gets_the_key_of_its_contract() -> None:
    lane = Lane()
    moved = Recipient(b"\xdd" * 16 + ShardKey(2).to_bytes(4, "big"))
    lane.scene.contract(moved, COUNTER, shard_key=ShardKey(SHARD_COUNT))
    call = lane.candidate(0, moved, key=0)
    lane.run(call)
    assert [entry.frame_key for entry in lane.draft.entries] == [SHARD_COUNT]
    assert lane.scene.slot(moved, 0) == 1
    assert [each.frame_key for each in lane.work.learned.values()] == [SHARD_COUNT]


def test_a_call_that_meets_a_reference_is_deferred_to_the_contracts_shard() -> None:
    lane = Lane()
    gone = recipient(0xD0)
    lane.scene.contract(gone, COUNTER, shard_key=ShardKey(2))
    call = lane.candidate(0, gone)
    lane.run(call)
    there = Candidate(call.transaction, ShardKey(2), runs_code=True)
    assert lane.work.deferred == {SENDER: [there]}
    assert lane.work.learned == {call.transaction.hash: there}


def test_under_the_contract_rule_a_call_with_an_explicit_key_keeps_it_and_reverts() -> None:
    lane = Lane(any_key=False)
    gone = recipient(0xD0)
    lane.scene.contract(gone, COUNTER, shard_key=ShardKey(2))
    call = lane.candidate(0, gone, key=0, to_key=ShardKey(0))
    lane.run(call)
    assert [receipt.status for receipt in lane.draft.receipts] == [0]
    assert lane.work.learned == {}


# --- labels

COUNTING = assemble("0 SLOAD SLOAD 1 ADD 0 SLOAD SSTORE STOP")
MOVING = assemble("JUMPDEST 0 CALLDATALOAD 0 SSTORE STOP")
POINTING_CODE = assemble(f"CALLDATASIZE {len(COUNTING) + 4} JUMPI") + COUNTING + MOVING
"""Without data, it counts in the slot whose number is in slot 0. With data, it writes the data to slot 0."""

RETURNS_COUNTER = push(int.from_bytes(COUNTER, "big")) + assemble(
    f"0 MSTORE {len(COUNTER)} {32 - len(COUNTER)} RETURN"
)


def slot(number: int) -> Slot:
    return Slot(number.to_bytes(32, "big"))


def listed(lane: Lane, nonce: int, *slots: int, **fields: Any) -> Candidate:
    """A call of CONTRACT with an access list of these slots."""
    access_list = ((CONTRACT, tuple(map(slot, slots))),)
    return lane.candidate(nonce, CONTRACT, access_list=access_list, runs_code=True, **fields)


def test_calls_within_their_access_lists_run_once() -> None:
    lane = Lane()
    calls = [listed(lane, nonce, 0) for nonce in range(3)]
    lane.run(*calls)
    assert lane.included() == [call.transaction.raw for call in calls]
    assert lane.scene.slot(CONTRACT, 0) == 3


def test_r16_a_call_outside_its_access_list_runs_again_after_the_others() -> None:
    lane = Lane()
    misses, after = listed(lane, 0), lane.candidate(1, recipient(9), value=1)
    other = lane.candidate(0, recipient(9), value=2, sender=OTHER_SENDER)
    lane.run(misses, after, other)
    assert lane.included() == [each.transaction.raw for each in (other, misses, after)]
    assert lane.scene.slot(CONTRACT, 0) == 1
    assert [receipt.status for receipt in lane.draft.receipts] == [1, 1, 1]


def test_r16_an_earlier_transaction_can_change_which_slots_a_call_needs() -> None:
    lane = Lane()
    lane.scene.contract(CONTRACT, POINTING_CODE)
    moves = lane.candidate(0, CONTRACT, data=slot(5), sender=OTHER_SENDER, runs_code=True)
    counts = listed(lane, 0, 0)  # slot 0 contains 0 when the list is made
    lane.run(moves, counts)
    assert lane.included() == [moves.transaction.raw, counts.transaction.raw]
    assert lane.scene.slot(CONTRACT, 0) == 5
    assert lane.scene.slot(CONTRACT, 5) == 1


def test_r16_a_transaction_that_misses_twice_gets_the_whole_shard() -> None:
    lane = Lane()
    lane.scene.contract(CONTRACT, POINTING_CODE)
    counts = listed(lane, 0, 0)
    moves = [
        lane.candidate(nonce, CONTRACT, data=slot(5 + nonce), sender=OTHER_SENDER, runs_code=True)
        for nonce in range(3)
    ]
    lane.run(moves[0], counts, *moves[1:])
    assert len(lane.included()) == 4
    assert lane.included()[-1] == counts.transaction.raw
    assert lane.scene.slot(CONTRACT, 7) == 1


def test_a_transfer_to_a_contract_that_was_just_created_runs_its_code() -> None:
    lane = Lane()
    deploy, contract = deploying(lane, home=0, initcode=RETURNS_COUNTER)
    pays = lane.candidate(0, contract, value=5, sender=OTHER_SENDER)
    lane.run(deploy, pays)
    assert lane.included() == [deploy.transaction.raw, pays.transaction.raw]
    assert lane.scene.slot(contract, 0) == 1
    assert lane.scene.entry(contract).balance == 5


def test_a_transfer_that_turns_out_to_be_a_call_runs_again_after_the_others() -> None:
    lane = Lane()
    unknown = lane.candidate(0, CONTRACT, value=5, runs_code=False)
    other = lane.candidate(0, recipient(9), value=2, sender=OTHER_SENDER)
    lane.run(unknown, other)
    assert lane.included() == [other.transaction.raw, unknown.transaction.raw]
    assert lane.scene.slot(CONTRACT, 0) == 1


# --- programs that fail


def test_an_endless_loop_runs_out_of_gas_and_the_others_still_run() -> None:
    lane = Lane()
    lane.scene.contract(CONTRACT, assemble("JUMPDEST 0 JUMP"))
    endless = lane.candidate(0, CONTRACT, runs_code=True)
    other = lane.candidate(0, recipient(9), value=2, sender=OTHER_SENDER)
    lane.run(endless, other)
    assert [receipt.status for receipt in lane.draft.receipts] == [0, 1]
    assert lane.included() == [endless.transaction.raw, other.transaction.raw]


def test_an_internal_error_leaves_the_transaction_out_and_does_not_delay_others(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def breaks(_: CallData) -> bytes:
        raise ZeroDivisionError("in a precompiled contract")

    identity = Recipient((4).to_bytes(20, "big"))
    monkeypatch.setitem(
        forks.RULES["prague"].precompiles, identity, Precompile(lambda _: 15, breaks)
    )
    lane = Lane()
    write_then_call = "7 0 SSTORE 0 0 0 0 5 4 GAS CALL STOP"
    lane.scene.contract(CONTRACT, assemble(write_then_call), balance=100)
    poison, after = lane.candidate(0, CONTRACT, runs_code=True), lane.candidate(1, recipient(9))
    other = lane.candidate(0, recipient(9), value=2, sender=OTHER_SENDER)
    lane.run(poison, after, other)
    assert lane.included() == [other.transaction.raw]
    assert lane.work.newest(poison).needs_turn
    assert lane.scene.slot(CONTRACT, 0) == 0
    assert (lane.scene.entry(SENDER).nonce, lane.scene.entry(SENDER).balance) == (0, ETHER)


@pytest.mark.parametrize(
    "error", [MemoryError(), OSError(12, "no addresses left for an arena")], ids=repr
)
def test_after_a_fault_of_the_interpreter_the_plain_one_gives_the_result(
    monkeypatch, error
) -> None:
    rules = forks.RULES["prague"]

    def fails_in_the_end(frame) -> None:
        rules.run(frame)
        raise error

    usual, faulty = Lane(), Lane()
    usual.run(usual.candidate(0, CONTRACT))
    monkeypatch.setitem(forks.RULES, "prague", rules._replace(run=fails_in_the_end))
    faulty.run(call := faulty.candidate(0, CONTRACT))
    assert faulty.draft.receipts == usual.draft.receipts != []
    assert faulty.scene.working.changes() == usual.scene.working.changes()
    assert faulty.scene.journal.faults == [(call.transaction.hash, error)]


# --- order


def test_a_seed_shuffles_senders_but_keeps_their_nonces_in_order() -> None:
    orders = set()
    for number in range(8):
        lane = Lane()
        mine = [lane.candidate(nonce, recipient(9), value=1) for nonce in range(3)]
        theirs = [
            lane.candidate(nonce, recipient(9), value=2, sender=OTHER_SENDER) for nonce in range(3)
        ]
        lane.run(*mine, *theirs, seed=keccak(bytes([number])))
        included = lane.included()
        for row in (mine, theirs):
            places = [included.index(each.transaction.raw) for each in row]
            assert places == sorted(places)
        orders.add(tuple(included))
    assert len(orders) > 1
