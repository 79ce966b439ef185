"""A watched execution has the same result, and its watcher learns about every call and every instruction."""

import pytest

from quarkparsec.errors import Rejected
from quarkparsec.runners.evm.faults import VMError
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.runner import run_with_watcher
from quarkparsec.runners.evm.watched import CallBegun, CallEnded
from quarkparsec.runners.evm.world import OutOfTime, World
from quarkparsec.runners.outcome import Done
from quarkparsec.runners.trial import FIRST_TRIAL, Trial
from quarkparsec.runners.validity import check
from quarkparsec.types import Gas, Recipient
from tests.conformance.random_programs import Generator
from tests.runners.assembler import assemble
from tests.runners.scene import KEY, Scene, done, recipient

ONE, TWO = recipient(1), recipient(2)
THERE = hex(int.from_bytes(TWO, "big"))


class Notes:
    """A watcher that writes everything down."""

    def __init__(self, *, sees_steps: bool = True) -> None:
        self.sees_steps = sees_steps
        self.begun: list[CallBegun] = []
        self.ended: list[CallEnded] = []
        self.open = self.deepest = 0
        self.steps: list[int] = []
        self.faults: list[VMError] = []

    def begin(self, call: CallBegun, world: World) -> None:
        self.begun.append(call)
        self.open += 1
        self.deepest = max(self.deepest, self.open)

    def end(self, result: CallEnded, world: World) -> None:
        self.ended.append(result)
        self.open -= 1

    def before(self, frame: Frame, opcode: int, gas: int) -> None:
        self.steps.append(opcode)

    def after(self, frame: Frame, opcode: int, fault: VMError | None) -> None:
        if fault is not None:
            self.faults.append(fault)


def watch(scene: Scene, notes: Notes, trial: Trial = FIRST_TRIAL, **fields: object) -> Done:
    """Run a transaction to ONE."""
    journal, transaction = scene.journal, scene.transaction(ONE, **fields)
    journal.begin_transaction(KEY)
    terms = check(scene.working, transaction, scene.block, scene.block.gas_limit)
    return done(run_with_watcher(journal, transaction, scene.block, terms, trial, notes))


def scene_with(code: str, other: str = "STOP", **fields: int) -> Scene:
    scene = Scene()
    scene.contract(ONE, assemble(code), **fields)
    scene.contract(TWO, assemble(other))
    return scene


@pytest.mark.parametrize("seed", range(40))
def test_a_watched_transaction_has_the_same_result(seed: int) -> None:
    generator = Generator(seed, [ONE, TWO])
    codes, data = [generator.program(), generator.program()], generator.data()

    def scene() -> Scene:
        stage = Scene()
        for at, code in zip((ONE, TWO), codes, strict=True):
            stage.contract(at, code, balance=5)
        return stage

    plain = scene().execute(ONE, data=data, gas_limit=200_000)
    both = Notes(sees_steps=False), Notes(sees_steps=True)
    for notes in both:
        assert watch(scene(), notes, data=data, gas_limit=200_000) == plain
        assert notes.open == 0
        assert len(notes.begun) == len(notes.ended)
    assert (both[0].begun, both[0].ended) == (both[1].begun, both[1].ended)


def test_calls_are_told_with_who_calls_whom() -> None:
    code = " ".join(f"0 0 0 0 {THERE} GAS {kind} POP" for kind in ("DELEGATECALL", "STATICCALL"))
    notes = Notes(sees_steps=False)
    watch(scene_with(code), notes)
    assert [(call.kind, call.sender, call.to) for call in notes.begun[1:]] == [
        ("DELEGATECALL", ONE, TWO),
        ("STATICCALL", ONE, TWO),
    ]
    assert not notes.steps


@pytest.mark.parametrize("sees_steps", [False, True])
def test_a_call_that_can_not_be_paid_is_told_as_a_failure(sees_steps) -> None:
    notes = Notes(sees_steps=sees_steps)
    watch(scene_with(f"0xAB 0 MSTORE 0 0 32 0 1000 {THERE} 500 CALL POP STOP"), notes)
    call = notes.begun[1]
    assert (call.value, call.gas, call.data[:]) == (1000, 500 + 2300, b"\xab".rjust(32, b"\x00"))
    assert notes.ended[0] == CallEnded(0, b"", "insufficient balance for transfer")


def test_a_creation_that_can_not_be_paid_is_told_as_a_failure() -> None:
    notes = Notes()
    watch(scene_with("0 0 9 CREATE POP STOP"), notes)
    assert (notes.begun[1].kind, notes.begun[1].to) == ("CREATE", Recipient(bytes(20)))
    assert notes.ended[0].error == "insufficient balance for transfer"


@pytest.mark.parametrize("sees_steps", [False, True])
def test_calls_may_be_nested_as_deeply_as_the_gas_allows(sees_steps) -> None:
    notes = Notes(sees_steps=sees_steps)
    result = watch(scene_with("0 0 0 0 0 ADDRESS GAS CALL STOP"), notes, gas_limit=20_000_000)
    assert result.status == 1
    assert notes.deepest > 300


def test_a_contract_that_destroys_itself_makes_a_call() -> None:
    notes = Notes()
    watch(scene_with(f"{THERE} SELFDESTRUCT", balance=9), notes)
    assert notes.begun[1] == CallBegun("SELFDESTRUCT", ONE, TWO, 9, b"", 0)


def test_an_instruction_that_can_not_be_paid_is_told() -> None:
    notes = Notes()
    watch(scene_with("1 1 ADD STOP"), notes, gas_limit=21_007)
    assert [hex(opcode) for opcode in notes.steps] == ["0x60", "0x60", "0x1"]
    assert len(notes.faults) == 1


def test_a_watcher_can_end_an_execution() -> None:
    class Bored(Notes):
        def before(self, frame: Frame, opcode: int, gas: int) -> None:
            raise Rejected("enough")

    with pytest.raises(Rejected, match="enough"):
        watch(scene_with("STOP"), Bored())


def test_a_watched_execution_ends_when_its_time_is_up() -> None:
    answers = iter([False] * 3)
    trial = Trial(Gas(0), lambda: next(answers, True))
    with pytest.raises(OutOfTime):
        watch(scene_with("JUMPDEST 0 JUMP"), Notes(), trial, gas_limit=10_000_000)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(40))
def test_a_run_knows_the_same_callees_as_a_watcher_sees(seed: int) -> None:
    contracts = [recipient(number) for number in range(1, 5)]
    generator, watched, plain = Generator(seed, contracts, "prague"), Scene(), Scene()
    for each in contracts:
        code = generator.program()
        for scene in (watched, plain):
            scene.contract(each, code, balance=40)
    for _ in range(3):  # later transactions find the codes in the machine's cache
        notes, data = Notes(sees_steps=False), generator.data()
        watch(watched, notes, data=data)
        seen = {call.to for call in notes.begun[1:]} - {bytes(20)}
        assert set(plain.execute(ONE, data=data).callees) - {bytes(20)} == seen


def test_an_account_whose_code_size_is_only_read_is_no_callee() -> None:
    scene = scene_with(f"0 0 0 0 0 {THERE} GAS CALL")
    looking = scene.contract(recipient(3), assemble(f"{THERE} EXTCODESIZE"))
    callees = [scene.execute(to).callees for to in (ONE, looking, ONE, ONE, looking)]
    assert callees == [(TWO,), (), (TWO,), (TWO,), ()]
