"""The host's table and its events change no result, over many transactions of one block."""

import random
from operator import methodcaller
from typing import NamedTuple

import pytest

from quarkparsec.kernels.running import new_instance
from quarkparsec.runners.dispatch import execute
from quarkparsec.runners.evm.native import events, host, table
from quarkparsec.runners.evm.native.flushing import Flusher
from quarkparsec.runners.evm.native.interpreter import HostRunner
from quarkparsec.state.journal import Journal
from tests.plants import expect
from tests.runners.assembler import assemble, deploying, returning
from tests.runners.evm.engines import DIFFERENT, in_a_plain_host, native, plain, require_agreement
from tests.runners.scene import COINBASE, KEY, OTHER_KEY, SENDER, Scene, recipient
from tests.settings import amount

CONTRACTS = [recipient(1), recipient(2), recipient(3), COINBASE]
DELEGATING, NOBODY = recipient(5), recipient(7)
TARGETS = [*CONTRACTS, *CONTRACTS, DELEGATING, NOBODY, SENDER, (4).to_bytes(20)]
BATCH = 100
"""Seeds of one test."""
BATCHES = max(1, amount("EVM_PROGRAMS", 20_000, quick=2_000) // 20 // BATCH)
SEARCHED = 10_000
"""Seeds, of which hundreds show each planted mistake. No lucky one is needed, and the first ends the search."""


def statement(dice):
    """An access to few slots and accounts, so that they meet again. Its result and the gas go into a hash."""
    slot, target = dice.randrange(3), f"0x{dice.choice(TARGETS).hex()}"
    word = dice.choice(("0", "1", "CALLDATASIZE", f"{dice.randrange(3)} SLOAD 1 XOR"))
    gas = dice.choice((99, 2_200, 5_000, 30_000, 80_000))
    results = [
        *[f"{slot} SLOAD", f"{word} {slot} SSTORE 0"] * 3,
        f"{word} 1 64 0 LOG2 0",
        f"{word} {slot} TSTORE {slot} TLOAD",
        f"{target} {dice.choice(('EXTCODESIZE', 'EXTCODESIZE', 'EXTCODEHASH', 'BALANCE'))}",
        *[f"32 32 {slot} 0 {dice.choice((0, 0, 0, 1))} {target} {gas} CALL"] * 3,
        f"32 32 {slot} 0 {target} {gas} {dice.choice(('DELEGATECALL', 'STATICCALL'))}",
    ]
    if dice.random() < 0.03:  # init code that calls a contract
        code = assemble(f"0 0 0 0 0 {target} GAS CALL").ljust(32, b"\0")
        results = [f"0x{code.hex()} 96 MSTORE 32 96 0 CREATE"]
    return f"{dice.choice(results)} GAS XOR 64 MSTORE 96 0 SHA3 0 MSTORE"


def program(dice):
    endings = [*["32 0 RETURN"] * 9, "32 0 REVERT", "32 0 REVERT", "POP"]
    ending = dice.choice([*endings, f"0x{dice.choice(TARGETS).hex()} SELFDESTRUCT"])
    return assemble(" ".join([*[statement(dice) for _ in range(dice.randint(1, 6))], ending]))


class Block(NamedTuple):
    """The first of CONTRACTS, and what happens to them."""

    contracts: list[dict]
    """Arguments of `Scene.contract`."""
    steps: list
    """A transaction's fields and `key`, or a function that changes the journal between two transactions."""
    delegate: bytes = NOBODY
    any_key: bool = True

    def results(self):
        scene = Scene(any_key=self.any_key)
        for contract, fields in zip(CONTRACTS, self.contracts, strict=False):
            scene.contract(contract, **fields)
        scene.contract(DELEGATING, b"\xef\x01\x00" + self.delegate)
        journal, context, found = scene.journal, scene.block, []
        for step in self.steps:
            if callable(step):
                step(journal)
                continue
            fields = dict(step)
            key = fields.pop("key", KEY)
            outcome = execute(scene.working, scene.transaction(**fields), key, context)
            found.append((outcome, set(journal.accessed), dict(journal.originals)))
        return found, scene.working.changes()


def random_steps(dice):
    """A transaction, and what else may happen to a journal before the next one."""
    listed = ((dice.choice(CONTRACTS), (bytes(32),)),) if dice.random() < 0.1 else ()
    to, key = dice.choice(CONTRACTS), dice.choice((KEY, OTHER_KEY))
    yield {"to": to, "key": key, "data": bytes(dice.randrange(3)), "access_list": listed}
    chance, contract = dice.random(), dice.choice(CONTRACTS)
    if chance < 0.1:
        yield methodcaller("rollback", 0)
    elif chance < 0.2:
        yield methodcaller("set_storage", contract, bytes(32), 9)
    elif chance < 0.25:
        yield methodcaller("set_code", contract, program(dice))


def compare(seed):
    dice = random.Random(seed)
    keys = dice.choices((KEY, KEY, OTHER_KEY), k=len(CONTRACTS))
    block = Block(
        [
            {"code": program(dice), "balance": dice.choice((0, 3)), "shard_key": key}
            for key in keys
        ],
        [step for _ in range(12) for step in random_steps(dice)],
        dice.choice(CONTRACTS),
        dice.random() < 0.9,
    )
    require_agreement(block.results, f"seed {seed}")


@pytest.mark.slow
@pytest.mark.parametrize("batch", range(BATCHES))
def test_random_blocks_have_the_same_results_in_both_interpreters(batch):
    for seed in range(batch * BATCH, (batch + 1) * BATCH):
        compare(seed)


@pytest.mark.slow
def test_the_host_gives_the_same_results_as_plain_python():
    with in_a_plain_host():
        for seed in range(20):
            compare(seed)


def keeps_rows_after_a_failed_frame(monkeypatch):
    def catch_up(self, world):
        self._host.forget(False)
        self.version = world.journal.version

    monkeypatch.setattr(Flusher, "catch_up", catch_up)


def ignores_the_version(monkeypatch):
    monkeypatch.setattr(
        Journal, "version", property(lambda it: it, lambda *_: None), raising=False
    )


def ignores_access_lists(monkeypatch):
    real = HostRunner.run_first

    def run_first(self, frame):
        frame.state.has_access_list = False
        real(self, frame)

    monkeypatch.setattr(HostRunner, "run_first", run_first)


def tells_the_journal_no_warmth(monkeypatch):
    monkeypatch.setattr(Journal, "make_all_warm", lambda *_: None)


CALL = {"to": CONTRACTS[0]}
FLUSH = "0 0 0 CREATE POP 0 SLOAD POP"
"""Makes the journal hear of a store, and the table learn the new word from there."""
READ = f"0 SLOAD {returning(1)}"
SHOWN_BY = {
    keeps_rows_after_a_failed_frame: (
        [
            f"0 0 0 0 0x{CONTRACTS[1].hex()} GAS DELEGATECALL {READ}",
            f"1 0 SSTORE {FLUSH} 0 0 REVERT",
        ],
        [CALL, CALL],
    ),
    ignores_the_version: (
        [READ],
        [CALL, methodcaller("set_storage", CONTRACTS[0], bytes(32), 9), CALL],
    ),
    ignores_access_lists: (
        [READ],
        [CALL, CALL | {"access_list": ((CONTRACTS[0], (bytes(32),)),)}],
    ),
    tells_the_journal_no_warmth: ([READ], [CALL, CALL]),
}
"""For each planted mistake, the programs and steps of a block."""


@pytest.mark.slow
@pytest.mark.parametrize("plant", SHOWN_BY)
def test_a_mistake_in_the_table_is_found_by_its_script_and_by_random_blocks(plant, monkeypatch):
    programs, steps = SHOWN_BY[plant]
    block = Block([{"code": assemble(each)} for each in programs], steps)
    require_agreement(block.results, programs)
    plant(monkeypatch)
    expect(DIFFERENT, lambda _: require_agreement(block.results, programs), [0])
    expect(DIFFERENT, compare, range(SEARCHED))


def twice(*programs, gas=10**7):
    """The outcomes of two calls of the first contract. The second finds its slots and callees in the table."""
    scene = Scene()
    for contract, each in zip(CONTRACTS, programs, strict=False):
        scene.contract(contract, assemble(each))
    block = scene.block._replace(gas_limit=max(gas, scene.block.gas_limit))
    outcomes = [
        execute(scene.working, scene.transaction(CONTRACTS[0], gas_limit=gas), KEY, block)
        for _ in range(2)
    ]
    return outcomes, scene.working.changes()


CALL_SECOND = f"0 0 0 0 0 0x{CONTRACTS[1].hex()} GAS CALL POP"
MANY = 2 * events.EVENTS_MAX + 1


@pytest.mark.parametrize("ending", ["STOP", "0 0 REVERT"])
@pytest.mark.parametrize(
    "work",
    [
        " ".join(f"{n} 0 SSTORE" for n in range(MANY)),
        " ".join(f"{n} 0 MSTORE {n} 32 0 LOG1" for n in range(MANY)),
        " ".join(f"{n} 39000 MSTORE 40000 0 LOG0" for n in range(4)),
    ],
    ids=["stores", "logs", "data of logs"],
)
def test_more_than_the_events_hold_is_kept_or_undone_with_its_frame(work, ending):
    programs = f"1 0 SSTORE 1 0 LOG0 {CALL_SECOND} 0 SLOAD 0 0 LOG1", f"{work} {ending}"
    with plain():
        expected = twice(*programs)
    with native():
        assert twice(*programs) == expected
    assert [each.status for each in expected[0]] == [1, 1]


@pytest.mark.slow
def test_more_slots_than_the_table_has_rows_keep_their_words_and_their_warmth():
    count = table.ROWS_MAX + 1_000
    add = "0 SLOAD 1 ADD 0 SSTORE"
    read_all_twice = (
        f"0 JUMPDEST DUP1 {count} SWAP1 MOD SLOAD POP 1 ADD "
        f"DUP1 {2 * count} GT {len(assemble(add + ' 0'))} JUMPI"
    )
    code = f"{add} {read_all_twice} {add}"
    with plain():
        expected = twice(code, gas=45 * 10**6)
    with native():
        assert twice(code, gas=45 * 10**6) == expected
    assert [each.gas_used > 2_200 * count for each in expected[0] if each.status] == [True] * 2


@pytest.mark.parametrize("free_rows", [0, 1, 2])
def test_a_nearly_full_table_has_rows_for_a_callee_and_its_delegate(free_rows):
    """Transient slots fill it, because they make no events, whose flush would empty it."""
    count = table.ROWS_MAX - free_rows
    read_all = f"0 JUMPDEST DUP1 TLOAD POP 1 ADD DUP1 {count} GT {len(assemble('0'))} JUMPI"
    scene = Scene()
    scene.contract(
        CONTRACTS[0], assemble(f"{read_all} 32 0 0 0 0 0x{DELEGATING.hex()} GAS CALL 32 0 RETURN")
    )
    scene.contract(DELEGATING, b"\xef\x01\x00" + CONTRACTS[1])
    scene.contract(CONTRACTS[1], assemble(f"7 {returning(1)}"))
    block = scene.block._replace(gas_limit=10**8)
    with native():
        call = scene.transaction(CONTRACTS[0], gas_limit=10**8)
        done = execute(scene.working, call, KEY, block)
    assert (done.output, scene.journal.faults) == ((7).to_bytes(32), [])


@pytest.mark.parametrize(("gas", "status"), [(2_300, 0), (2_301, 1)])
def test_a_store_needs_more_than_the_stipend(gas, status):
    """The slot is warm, and keeps its word. Two pushes cost 4 gas."""
    call = f"0 0 0 0 0x{CONTRACTS[1].hex()} {gas + 4} DELEGATECALL"
    with native():
        outcomes, _ = twice(f"0 SLOAD POP {call} {returning(1)}", "CALLVALUE CALLVALUE SSTORE")
    assert [done.output for done in outcomes] == [status.to_bytes(32)] * 2


def test_the_events_are_full_at_their_limits():
    log = new_instance(events.Events)
    log.count, log.logs.size = events.EVENTS_MAX - 1, events.LOG_BYTES_MAX - 1
    assert not log.is_full()
    log.count += 1
    assert log.is_full()
    log.count, log.logs.size = 0, events.LOG_BYTES_MAX
    assert log.is_full()


def requests_of(monkeypatch, *programs):
    """The outcomes of `twice`, and for each of the two calls what the host has asked of Python."""
    asked, serve = [], HostRunner._serve

    def noting(request, answer):
        return lambda world: (asked[-1].append(request), answer(world))

    def counting(self, *arguments):
        asked.append([])
        answers = self._requests.answers
        with monkeypatch.context() as patch:
            for request, answer in answers.items():
                patch.setitem(answers, request, noting(request, answer))
            serve(self, *arguments)

    with native():
        monkeypatch.setattr(HostRunner, "_serve", counting)
        return twice(*programs)[0], asked


def test_a_repeated_call_returns_to_python_only_at_its_end(monkeypatch):
    callee = "0 SLOAD 1 ADD 0 SSTORE 1 0 TSTORE 0 TLOAD 0 0 LOG1"
    caller = f"0x{CONTRACTS[1].hex()} EXTCODESIZE {CALL_SECOND}"
    outcomes, asked = requests_of(monkeypatch, caller, callee)
    assert asked == [[host.READ_CODE, host.READ_WORD], []]
    assert [len(done.logs) for done in outcomes] == [1, 1]


@pytest.mark.parametrize("ending", ["0 0 REVERT", "POP POP", "JUMP"])
def test_the_host_undoes_a_callee_by_itself_and_keeps_its_table(ending, monkeypatch):
    caller = f"0 0 0 0 0x{CONTRACTS[1].hex()} 30000 DELEGATECALL {READ}"
    outcomes, asked = requests_of(monkeypatch, caller, f"7 0 SSTORE 0 0 LOG0 1 {ending}")
    assert asked == [[host.READ_CODE, host.READ_WORD], []]
    assert [(done.output, done.logs) for done in outcomes] == [(bytes(32), ())] * 2


@pytest.mark.parametrize(("count", "frees"), [(table.ROWS_MAX - 1, 0), (table.ROWS_MAX, 1)])
def test_the_table_is_kept_while_it_has_two_free_rows(count, frees, monkeypatch):
    read_all = f"0 JUMPDEST DUP1 TLOAD POP 1 ADD DUP1 {count} GT {len(assemble('0'))} JUMPI"
    _, (first, _) = requests_of(monkeypatch, read_all)
    assert first.count(host.FREE_CAPACITY) == frees


def test_the_table_outlasts_payments_and_precompiled_contracts(monkeypatch):
    pay = f"0 0 0 0 1 0x{NOBODY.hex()} GAS CALL POP"
    _, (_, again) = requests_of(monkeypatch, f"0 0 32 0 2 GAS STATICCALL {pay} {READ}")
    assert again == [host.COMPUTE, host.READ_CODE, host.CHECK_IF_DEAD, host.CHECK_FUNDS]


def test_a_contract_that_has_destroyed_itself_is_not_called_from_the_table():
    doomed = deploying(assemble("CALLER SELFDESTRUCT")).ljust(32, b"\0")
    create = f"0x{doomed.hex()} 0 MSTORE 32 0 0 CREATE"
    code = f"0 SLOAD EXTCODESIZE 0 0 LOG1 {create} DUP1 0 SSTORE 0 0 0 0 0 DUP6 GAS CALL"
    with native():
        outcomes, _ = twice(code)
    assert [each.logs[0].topics for each in outcomes] == [(bytes(32),)] * 2
