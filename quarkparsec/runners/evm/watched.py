"""Tracing hooks: a *watcher* is notified as each call begins and ends, and optionally of each instruction.

A watched execution has rules of its own. They report what happens, and let the fork's rules do it. So an execution
without a watcher has nothing to check and nothing to pay. A watcher of instructions needs the plain
interpreter. For any other, the code between two calls runs in machine code, so that a block which only computes can
be traced in time.

The watcher learns what geth tells its tracers (core/tracing): a call that can't begin, for lack of funds or because
it is nested too deeply, is reported as one that failed. A contract that destroys itself counts as a call.
"""

from collections.abc import Callable
from typing import Final, NamedTuple, Protocol

from quarkparsec.limits import CALL_DEPTH_MAX, STACK_WORDS_MAX
from quarkparsec.runners.evm import interpreter
from quarkparsec.runners.evm.call_data import CallData, call_data
from quarkparsec.runners.evm.faults import Halt, VMError, reason_for
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.instructions.calls import CALL_STIPEND_GAS, recipient_of
from quarkparsec.runners.evm.interpreter import check_stack
from quarkparsec.runners.evm.rules import Instruction, Precompile, Rules
from quarkparsec.runners.evm.world import World
from quarkparsec.types import RECIPIENT_BYTES, Recipient

SELFDESTRUCT: Final = "SELFDESTRUCT"
CREATIONS: Final = {0xF0: "CREATE", 0xF5: "CREATE2"}
CALLS: Final = {0xF1: "CALL", 0xF2: "CALLCODE", 0xF4: "DELEGATECALL", 0xFA: "STATICCALL"}

_SELFDESTRUCT: Final = 0xFF
_WITH_VALUE: Final = (0xF1, 0xF2)

_NOBODY: Final = Recipient(bytes(RECIPIENT_BYTES))
_TOO_DEEP: Final = VMError("max call depth exceeded")
_INSUFFICIENT_BALANCE: Final = VMError("insufficient balance for transfer")


class CallBegun(NamedTuple):
    """A call that begins."""

    kind: str
    """The name of its instruction. A transaction is a CALL or a CREATE."""
    sender: Recipient
    to: Recipient
    """The account whose code runs, or the new contract."""
    value: int
    data: CallData
    """The input, or the init code. It may be large, and can only be read now."""
    gas: int


class CallEnded(NamedTuple):
    """How a call has ended."""

    gas_used: int
    output: bytes
    """What it returned or reverted with. For a creation, the new code."""
    error: str | None
    """Why it failed, as geth words it, or None."""


class Watcher(Protocol):
    """Sees an execution. It must not change anything, but may raise an error, which ends the execution."""

    sees_steps: bool
    """Whether `before` and `after` are called for each instruction."""

    def begin(self, call: CallBegun, world: World) -> None:
        """Handle the start of `call`, which is nested in the innermost running call."""

    def end(self, result: CallEnded, world: World) -> None:
        """Handle the end of the innermost running call. If it failed, its effects are already undone."""

    def before(self, frame: Frame, opcode: int, gas: int) -> None:
        """Handle an instruction that is about to run. `gas` is its constant price, which hasn't been paid yet."""

    def after(self, frame: Frame, opcode: int, fault: VMError | None) -> None:
        """Handle an instruction that has run, or failed with `fault`. The calls that it made have ended."""


def watched(rules: Rules, watcher: Watcher) -> Rules:
    """Return `rules` with hooks that report one execution to `watcher`."""
    reports = _Reporter(rules, watcher)
    instructions = list(rules.instructions)
    for opcode in (*CALLS, *CREATIONS):
        instructions[opcode] = _replaced(instructions[opcode], reports.caller(opcode))
    instructions[_SELFDESTRUCT] = _replaced(
        instructions[_SELFDESTRUCT], reports.selfdestruct(instructions[_SELFDESTRUCT][0])
    )
    if watcher.sees_steps:
        instructions = [_step(watcher, *numbered) for numbered in enumerate(instructions)]
    return rules._replace(
        instructions=tuple(instructions),
        run=interpreter.run if watcher.sees_steps else rules.run,
        run_call=reports.run_call,
        run_creation=reports.run_creation,
        run_watched_call=reports.run_native_call,
    )


def _replaced(instruction: Instruction, execute: Callable[[Frame], None]) -> Instruction:
    return execute, *instruction[1:]


def _step(watcher: Watcher, opcode: int, instruction: Instruction) -> Instruction:
    """Wrap `instruction` so that `watcher` sees it even if it fails for lack of gas or stack. So the wrapper makes
    those checks itself.
    """
    execute, gas, stack_min, stack_max = instruction

    def step(frame: Frame) -> None:
        watcher.before(frame, opcode, gas)
        try:
            check_stack(len(frame.stack), stack_min, stack_max)
            frame.consume_gas(gas)
            execute(frame)
        except Halt:
            watcher.after(frame, opcode, None)
            raise
        except VMError as fault:
            watcher.after(frame, opcode, fault)
            raise
        watcher.after(frame, opcode, None)

    return step, 0, 0, STACK_WORDS_MAX


class _CallRequest(NamedTuple):
    """The stack operands of an instruction that calls or creates a contract."""

    to: Recipient | None
    value: int
    gas: int
    """How much the call may use."""
    start: int
    """Where its input is in the memory."""
    size: int

    @classmethod
    def by(cls, opcode: int, frame: Frame) -> _CallRequest:
        words = frame.stack[:-8:-1]
        if opcode in CREATIONS:
            value, start, size, *_ = words
            return cls(None, value, frame.gas, start, size)
        gas, to, *rest = words
        value = rest.pop(0) if opcode in _WITH_VALUE else 0
        return cls(recipient_of(to), value, gas, rest[0], rest[1])


class _Reporter:
    """Runs calls as the fork does, and reports them."""

    def __init__(self, rules: Rules, watcher: Watcher) -> None:
        self._rules: Final = rules
        self._watcher: Final = watcher
        self._next: tuple[str, Recipient | None] | None = None
        """The kind and the target of the call that an instruction is about to make."""

    def run_call(
        self, frame: Frame, precompile: Precompile | None, *, pays: bool
    ) -> VMError | None:
        """Run the frame of a call."""
        message = frame.msg
        kind, to = self._next or ("STATICCALL" if message.is_static else "CALL", None)
        sender = message.sender if pays else message.storage_address
        target = to or message.storage_address
        begun = CallBegun(kind, sender, target, message.value, message.data, frame.gas)
        return self._run(frame, begun, lambda: self._rules.run_call(frame, precompile, pays=pays))

    def run_native_call(
        self,
        opcode: int,
        own: Recipient,
        to: Recipient,
        callee: Frame,
        precompile: Precompile | None,
    ) -> VMError | None:
        """Run and report the call of `to` by `own`, for which the native interpreter has prepared the frame `callee`.
        Report it as failed, without running it, if it is too deep or lacks funds."""
        world, message, kind = callee.state, callee.msg, CALLS[opcode]
        spent = message.value if opcode in _WITH_VALUE else 0
        is_too_deep = message.depth > CALL_DEPTH_MAX
        if is_too_deep or (spent and world.journal.entry(own).balance < spent):
            fault = _TOO_DEEP if is_too_deep else _INSUFFICIENT_BALANCE
            self._report_refusal(
                CallBegun(kind, own, to, spent, message.data, callee.gas), fault, world
            )
            return fault
        self._next = kind, to
        return self.run_call(callee, precompile, pays=kind in ("CALL", "STATICCALL"))

    def run_creation(self, frame: Frame) -> VMError | None:
        """Run the frame of a creation."""
        message = frame.msg
        kind, _ = self._next or ("CREATE", None)
        contract, code = message.storage_address, frame.code
        begun = CallBegun(kind, message.sender, contract, message.value, code, frame.gas)
        return self._run(frame, begun, lambda: self._rules.run_creation(frame))

    def _run(
        self, frame: Frame, begun: CallBegun, run: Callable[[], VMError | None]
    ) -> VMError | None:
        self._next = None
        self._watcher.begin(begun, frame.state)
        fault = run()
        error = reason_for(fault) if fault else None
        self._watcher.end(CallEnded(begun.gas - frame.gas, frame.output, error), frame.state)
        return fault

    def caller(self, opcode: int) -> Callable[[Frame], None]:
        """Return the instruction `opcode`, which calls or creates a contract, wrapped so that the call is
        reported.
        """
        execute = self._rules.instructions[opcode][0]
        kind = CALLS.get(opcode) or CREATIONS[opcode]

        def run(frame: Frame) -> None:
            requested = _CallRequest.by(opcode, frame)
            self._next = kind, requested.to
            try:
                execute(frame)
                if self._next is not None:
                    self._refused(frame, kind, requested)
            finally:
                self._next = None

        return run

    def _refused(self, frame: Frame, kind: str, requested: _CallRequest) -> None:
        """Report a call or creation that couldn't start, for lack of funds or because it is too deep. Its gas is
        already back in `frame`, so the amount is reconstructed."""
        world, own = frame.state, frame.msg.storage_address
        stipend = CALL_STIPEND_GAS if requested.value and requested.to is not None else 0
        available = frame.gas - stipend
        gas = min(requested.gas, available - available // 64) + stipend
        data = call_data(frame.memory, requested.start, requested.size)
        fault = _TOO_DEEP if frame.msg.depth >= CALL_DEPTH_MAX else _INSUFFICIENT_BALANCE
        frame.gas -= gas
        to = requested.to or _NOBODY
        self._report_refusal(CallBegun(kind, own, to, requested.value, data, gas), fault, world)
        frame.gas += gas

    def _report_refusal(self, call: CallBegun, fault: VMError, world: World) -> None:
        self._watcher.begin(call, world)
        self._watcher.end(CallEnded(0, b"", reason_for(fault)), world)

    def selfdestruct(self, execute: Callable[[Frame], None]) -> Callable[[Frame], None]:
        """Wrap `execute`, the SELFDESTRUCT instruction, so that it is reported as a call."""

        def run(frame: Frame) -> None:
            world, own = frame.state, frame.msg.storage_address
            beneficiary = recipient_of(frame.stack[-1])
            balance = world.journal.entry(own).balance
            try:
                execute(frame)
            except Halt:
                begun = CallBegun(SELFDESTRUCT, own, beneficiary, balance, b"", 0)
                self._watcher.begin(begun, world)
                self._watcher.end(CallEnded(0, b"", None), world)
                raise

        return run
