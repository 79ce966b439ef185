"""Batches give what the plain interpreter gives one transaction at a time: in lane 1, and on a table of words."""

import bdb
import random
from collections import Counter

import pytest

from quarkparsec.chain.permissions import USUAL_PERMISSIONS
from quarkparsec.runners import batch
from quarkparsec.runners.batch import Batches
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.evm.native.events import Events
from quarkparsec.runners.evm.native.interpreter import HostRunner
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.patterns.word_runner import WordRunner
from quarkparsec.state.account import Spread
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.word_table import WordTable
from tests.plants import Symptom, expect
from tests.runners.assembler import assemble
from tests.runners.evm.engines import in_a_plain_host, native, plain
from tests.runners.scene import COINBASE, ETHER, KEY, Scene, recipient
from tests.serializability.violation import blame

DIFFERENT = Symptom("a batch differs")
CONTRACTS = [recipient(number) for number in range(1, 5)]
DELEGATING, EMPTY, NOBODY, FAR = recipient(5), recipient(6), recipient(7), recipient(8, home=1)
USERS = [recipient(number) for number in range(10, 15)]
PRECOMPILE = (4).to_bytes(20)
ODD_TARGETS = [DELEGATING, EMPTY, NOBODY, FAR, COINBASE, PRECOMPILE, USERS[0]]


def statement(dice):
    slot, gas = dice.choice(("0", "1", "CALLER")), dice.choice((99, 2_200, 9_000, 40_000))
    word = dice.choice(("0", "1", "CALLDATASIZE", f"{dice.randrange(2)} SLOAD 1 XOR"))
    target = f"0x{dice.choice(ODD_TARGETS if dice.random() < 0.2 else CONTRACTS).hex()}"
    usual = [
        *[f"{slot} SLOAD", f"{word} {slot} SSTORE 0"] * 3,
        f"{word} GASPRICE 64 0 LOG2 ORIGIN",
        f"{slot} TLOAD {word} {slot} TSTORE",
        dice.choice(
            (f"{target} EXTCODESIZE", "SELFBALANCE", f"0x{dice.choice(CONTRACTS).hex()} BALANCE")
        ),
        f"32 32 2 0 0 {target} {gas} CALL",
        f"32 32 1 0 {target} {gas} {dice.choice(('DELEGATECALL', 'STATICCALL'))}",
    ]
    rare = [
        "ORIGIN BALANCE",
        f"0 0 0 0 1 {target} 0 CALL",
        f"{target} {dice.choice(('EXTCODEHASH', 'BALANCE'))}",
        "0 0 0 CREATE",
    ]
    chosen = dice.choice(rare if dice.random() < 0.03 else usual)
    return f"{chosen} GAS XOR 64 MSTORE 96 0 SHA3 0 MSTORE"


def program(dice):
    ending = dice.choice([*["32 0 RETURN"] * 9, "32 0 REVERT", "POP"])
    return assemble(" ".join([*[statement(dice) for _ in range(dice.randint(1, 5))], ending]))


def random_scene(dice):
    denied = USUAL_PERMISSIONS._replace(denied_senders=frozenset(USERS[-1:]))
    scene = Scene(
        shard_count=dice.choice((1, 2)),
        base_fee=dice.choice((0, 7)),
        permissions=dice.choice((USUAL_PERMISSIONS, denied)),
    )
    for contract in CONTRACTS:
        scene.contract(contract, program(dice), balance=3)
    if dice.random() < 0.2:
        spread = scene.state.accounts[CONTRACTS[-1]]._replace(spread=Spread.STORAGE)
        scene.state.accounts[CONTRACTS[-1]] = spread
    scene.contract(DELEGATING, b"\xef\x01\x00" + CONTRACTS[1])
    scene.state.put(EMPTY, 0)
    for user in USERS:
        scene.state.put(user, dice.choice((ETHER, ETHER, 30_000_000)))
    if dice.random() < 0.3:
        scene.journal.allow_caching_spread_slots()
    scene.collect_base_fee = dice.random() < 0.5
    return scene


def random_transactions(dice, scene):
    nonces = Counter()
    for _ in range(40):
        sender, is_odd = dice.choice(USERS), dice.random() < 0.15
        fields = {
            "to": dice.choice(CONTRACTS),
            "data": bytes(dice.randrange(3)),
            "gas_limit": 120_000,
        }
        if dice.random() < 0.3:
            payee, value = dice.choice([*USERS, EMPTY, NOBODY]), dice.choice((0, 5, 10**7))
            fields = {"to": payee, "value": value, "gas_limit": 21_000}
        odd = [
            *[{"to": dice.choice(ODD_TARGETS)}, {"value": 1}, {"data": b"\1" * 900}] * 2,
            *[{"gas_limit": 23_000}, {"gas_limit": 30_000}, {"max_fee_per_gas": 7}],
            *[
                {"access_list": ((CONTRACTS[0], (bytes(32),)),)},
                {"max_fee_per_gas": 6},
                {"nonce": 99},
            ],
        ]
        fields = {"nonce": nonces[sender]} | fields | (dice.choice(odd) if is_odd else {})
        transaction = scene.transaction(sender=sender, **fields)
        nonces[sender] += isinstance((yield transaction), Done)


def block_of(seed):
    """A seed's scene and transactions, and what the plain interpreter makes of them."""
    scene, transactions, outcomes = random_scene(random.Random(seed)), [], []
    source, block = random_transactions(random.Random(~seed), scene), scene.block
    with plain():
        for _ in range(40):
            transactions.append(source.send(outcomes[-1] if outcomes else None))
            outcomes.append(execute(scene.working, transactions[-1], KEY, block))
    return random_scene(random.Random(seed)), transactions, (outcomes, scene.working.changes())


def compare_in_lane_1(seed):
    """Returns how many calls have run in batches."""
    scene, transactions, expected = block_of(seed)
    block, outcomes, batched = scene.block, [], 0
    batches = Batches(scene.working, block)
    while rest := transactions[len(outcomes) :]:
        batches.begin(block.gas_limit)
        all(batches.add(transaction, KEY, is_call=None) for transaction in rest)
        executed = [done for done, _ in batches.run()]
        batched += sum(call.to in CONTRACTS for call in rest[: len(executed)])
        outcomes += executed or [execute(scene.working, rest[0], KEY, block)]
    if (outcomes, scene.working.changes()) != expected:
        blame(f"a batch differs for seed {seed}")
    return batched


def runs_on_words(seed):
    scene, transactions, _ = block_of(seed)
    table = WordTable(scene.working.shard, StaleCopies(), {})
    runner = WordRunner(table, scene.block)
    for contract in CONTRACTS:
        table.look_up(contract)
    return [runner.run(call) for call in transactions], table.words, table.guessed


def compare_on_words(seed):
    found = runs_on_words(seed)
    with plain():
        expected = runs_on_words(seed)
    if found != expected:
        blame(f"a batch differs on words for seed {seed}")


def compare_runs_ahead(seed):
    """Each run ahead must be the plain interpreter's, if it has seen the same words. Returns how many were."""
    scene, transactions, _ = block_of(seed)
    runner = WordRunner(table := WordTable(scene.working.shard, StaleCopies(), {}), scene.block)
    for account in CONTRACTS + USERS:
        table.look_up(account), table.word(account)
    ahead, count = {}, 0
    for index, call in enumerate(transactions):
        if index not in ahead:
            before = table.words.copy()
            ahead = dict(enumerate(runner.run_ahead(transactions[index:]), index))
            assert before.items() <= table.words.items()
        is_current = index in ahead and ahead[index].seen.items() <= table.words.items()
        with plain():
            run = runner.run(call)
        if is_current and run.done:
            early, count = ahead[index], count + 1
            unseen = run.seen.keys() - early.seen.keys() - {call.to}
            if (early.done, early.added, early.is_barred) != (
                run.done,
                run.added,
                run.is_barred,
            ) or unseen:
                blame(f"a batch differs ahead for seed {seed}")
    return count


@pytest.mark.slow
def test_random_calls_that_run_ahead_have_the_results_of_the_plain_interpreter():
    with native():
        assert sum(map(compare_runs_ahead, range(200))) > 1_000


@pytest.mark.parametrize(
    ("code", "count"),
    [
        ("SELFBALANCE", 2),
        ("ADDRESS EXTCODEHASH", 2),
        ("0 BLOCKHASH", 2),
        ("CALLER BALANCE", 0),
        ("9 BALANCE", 0),
    ],
)
def test_a_batch_reads_the_balances_of_contracts_and_of_nobody_else(code, count):
    _, batches, calls = scene_of_calls(code, 2)
    batches.begin(10**6)
    assert all(batches.add(call, KEY, is_call=True) for call in calls)
    with native():
        assert len(batches.run()) == count


@pytest.mark.slow
@pytest.mark.parametrize("first", range(0, 600, 150))
def test_random_blocks_have_the_same_results_in_batches(first):
    with native():
        assert sum(map(compare_in_lane_1, range(first, first + 150))) > 1_000


@pytest.mark.slow
@pytest.mark.parametrize("first", range(0, 400, 100))
def test_random_calls_see_and_add_the_same_words_in_batches(first):
    with native():
        for seed in range(first, first + 100):
            compare_on_words(seed)


def test_without_the_native_interpreter_only_payments_run_in_batches():
    with plain():
        assert sum(map(compare_in_lane_1, range(5))) == 0


@pytest.mark.parametrize(
    ("gas_left", "data", "least", "most"),
    [
        (100_000, b"", 21_000, 100_000),
        (10**8, b"", 21_000, batch.BATCH_GAS_MAX),
        (100_000, b"\1" * 100, 25_000, 100_000),
    ],
    ids=["the block's gas", "the batch's gas", "the floor for data"],
)
def test_a_batch_takes_gas_limits_from_the_intrinsic_gas_to_what_is_left(
    gas_left, data, least, most
):
    scene = Scene()
    batches = Batches(scene.working, scene.block)

    def is_taken(limit):
        batches.begin(gas_left)
        payment = scene.transaction(USERS[0], gas_limit=limit, data=data, value=1)
        return batches.add(payment, KEY, is_call=None)

    assert [*map(is_taken, (least - 1, least, most, most + 1))] == [False, True, True, False]


@pytest.mark.parametrize(("lacking", "is_taken"), [(0, True), (1, False)])
@pytest.mark.parametrize("what", ["money", "fee"])
def test_a_batch_takes_a_payment_with_just_enough_money_and_fee(what, lacking, is_taken):
    scene = Scene()
    batches = Batches(scene.working, scene.block)
    batches.begin(10**6)
    fields = {"value": ETHER - 21_000 * 100 + lacking}
    if what == "fee":
        fields = {"value": 1, "max_fee_per_gas": scene.base_fee - lacking}
    payment = scene.transaction(USERS[0], gas_limit=21_000, **fields)
    assert batches.add(payment, KEY, is_call=None) == is_taken


@pytest.mark.parametrize(("further_gas", "is_batched"), [(0, True), (1, False)])
def test_a_call_on_words_is_a_batch_up_to_the_gas_of_one(further_gas, is_batched, monkeypatch):
    scene, noted = Scene(), []
    monkeypatch.setattr(batch.BatchAborts, "note", lambda _, count, __: noted.append(count))
    scene.contract(CONTRACTS[0], assemble("1 0 SSTORE"))
    table = WordTable(scene.working.shard, StaleCopies(), {})
    table.look_up(CONTRACTS[0])
    call = scene.transaction(CONTRACTS[0], gas_limit=batch.BATCH_GAS_MAX + further_gas)
    with native():
        assert WordRunner(table, scene.block).run(call).done.status
    assert noted == [1] * is_batched


@pytest.mark.parametrize(("executed", "allowed"), [(15, 1), (16, 2)])
def test_a_function_may_abort_one_batch_and_one_more_for_every_sixteen_calls(executed, allowed):
    aborts, call, found = batch.BatchAborts(), Scene().transaction(CONTRACTS[0]), []
    aborts.note(executed, None)
    for _ in range(allowed + 1):
        aborts.note(0, call)
        found.append(aborts.excludes(call))
    assert found == [False] * allowed + [True]


def takes_any_word(self, recipient, slot):
    return self._state.shard.word(self._state.shard.row(recipient), slot)


PLANTS = {
    "a refund is lost": (
        compare_in_lane_1,
        batch,
        "gas_after_refund",
        lambda gas, _, floor: max(gas, floor),
    ),
    "a spread contract has its own words": (compare_in_lane_1, Batches, "_word", takes_any_word),
    "an empty account is paid unseen": (
        compare_in_lane_1,
        Events,
        "can_summarize",
        lambda *_: True,
    ),
    "a zero is written unseen": (compare_on_words, Events, "can_summarize", lambda *_: True),
}


@pytest.mark.slow
@pytest.mark.parametrize("mistake", PLANTS)
def test_random_blocks_find_a_mistake_in_batches(mistake, monkeypatch):
    compare, *plant = PLANTS[mistake]
    monkeypatch.setattr(*plant)
    with in_a_plain_host() if plant[0] is Events else native():
        expect(DIFFERENT, compare, range(1_000))


def scene_of_calls(program, count):
    scene = Scene()
    scene.contract(CONTRACTS[0], assemble(program))
    calls = [scene.transaction(CONTRACTS[0], nonce=n, gas_limit=50_000) for n in range(count)]
    return scene, Batches(scene.working, scene.block), calls


def test_a_function_that_batches_give_up_is_soon_left_out_of_them():
    _, batches, (call,) = scene_of_calls("ORIGIN BALANCE", 1)
    added = []
    for _ in range(4):
        batches.begin(10**6)
        added.append(batches.add(call, KEY, is_call=True))
        assert batches.run() == []
    assert added == [True, True, False, False]


def test_after_a_fault_of_this_node_a_batch_has_changed_nothing(monkeypatch):
    def fail(*_):
        raise MemoryError

    scene, batches, calls = scene_of_calls("1 0 SSTORE", 5)
    monkeypatch.setattr(HostRunner, "run_batch", fail)
    batches.begin(10**6)
    assert all(batches.add(call, KEY, is_call=True) for call in calls)
    with native():
        assert (batches.run(), scene.working.changes()) == ([], {})
    assert [type(fault.error) for fault in scene.journal.faults] == [MemoryError]


def test_quitting_a_debugger_in_a_kernel_is_no_fault_to_get_by_without(monkeypatch):
    class Quitting(bdb.Bdb):
        def user_line(self, _):
            self.set_quit()

    def stop_at_a_breakpoint(*_):
        Quitting().set_trace()
        return [], None

    _, batches, (call,) = scene_of_calls("1 0 SSTORE", 1)
    monkeypatch.setattr(HostRunner, "run_batch", stop_at_a_breakpoint)
    batches.begin(10**6)
    assert batches.add(call, KEY, is_call=True)
    with native(), pytest.raises(bdb.BdbQuit):
        batches.run()
