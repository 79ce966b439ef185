"""Parity's vmTrace: the code of each call, and the effects of each instruction.

An instruction has its `cost`, and in `ex` the gas that is left (`used`), the words that it has pushed, and what it
has written to memory and storage. `ex` is null if it has failed. A call or a creation has the callee's trace in
`sub`. The gas for a call is part of its cost, but that of a creation isn't, as in `steps`.

Calls can be nested more deeply than a JSON encoder allows. So the text is written piece by piece, during the run.

Contracts in other languages have no instructions, so the calls that they make don't appear here.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

import orjson

from quarkparsec.codec.quantities import data
from quarkparsec.runners.evm.faults import Revert, VMError
from quarkparsec.runners.evm.forks import rules_in
from quarkparsec.runners.evm.frame import WORD_BYTES, Frame
from quarkparsec.runners.evm.rules import Instruction
from quarkparsec.runners.evm.watched import CALLS, CREATIONS, SELFDESTRUCT, CallBegun, CallEnded
from quarkparsec.runners.evm.world import World
from quarkparsec.shard.calls.tracers.opcode_names import NAMES
from quarkparsec.shard.calls.tracers.tracer import Traced, Tracer
from quarkparsec.wire.traces import TraceOptions

_ARGUMENTS_MAX: Final = 7
"""The most stack words that any instruction uses as arguments: those of CALL."""

_WORD_SIZES: Final = {"MLOAD": WORD_BYTES, "MSTORE": WORD_BYTES, "MSTORE8": 1}

_TARGETS: Final[Mapping[str, tuple[int, int]]] = {
    **dict.fromkeys(("CALLDATACOPY", "CODECOPY", "RETURNDATACOPY", "MCOPY"), (0, 2)),
    "EXTCODECOPY": (1, 3),
    **dict.fromkeys(("CALL", "CALLCODE"), (5, 6)),
    **dict.fromkeys(("DELEGATECALL", "STATICCALL"), (4, 5)),
}
"""By opcode, the indexes of the arguments that give the start and the size of the memory that it writes."""

_NO_CODE: Final = b'{"code":"0x","ops":['


@dataclass(slots=True)
class _Running:
    """An instruction that is being executed."""

    frame: Frame
    gas: int
    height: int
    """The height of the stack before the instruction."""
    arguments: list[int]
    """The topmost words of the stack before the instruction, top first."""
    cost: int | None = None
    """Set when the instruction's call starts; None if it makes no call."""


@dataclass(slots=True)
class _Call:
    """A call frame that hasn't ended yet."""

    is_shown: bool
    has_steps: bool = False
    step: _Running | None = None


class VmTrace(Tracer):
    """Writes the JSON text of each instruction as it runs."""

    sees_steps = True

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(options)
        self._text: Final = bytearray()
        self._open: Final[list[_Call]] = []
        self._instructions: tuple[Instruction, ...] = ()

    def begin(self, call: CallBegun, world: World) -> None:
        if not self._open:
            self._instructions = rules_in(world.block).instructions
            self._open.append(_Call(is_shown=True))
            return
        step = None if call.kind == SELFDESTRUCT else self._open[-1].step
        if step is not None:
            creation_gas = call.gas if call.kind in CREATIONS.values() else 0
            step.cost = step.gas - step.frame.gas - creation_gas
        self._open.append(_Call(is_shown=step is not None))

    def end(self, result: CallEnded, world: World) -> None:
        call = self._open.pop()
        if call.is_shown:
            self._write(b"]}" if call.has_steps else _NO_CODE + b"]}")

    def before(self, frame: Frame, opcode: int, gas: int) -> None:
        call = self._open[-1]
        # `pc` is already past the instruction, so it is 0 only in a contract in another language.
        if not (frame.pc and call.is_shown):
            return
        self._write(
            b"," if call.has_steps else b'{"code":"0x%b","ops":[' % frame.code.hex().encode()
        )
        self._write(b'{"pc":%d,"op":"%b","sub":' % (frame.pc - 1, NAMES[opcode].encode()))
        call.has_steps = True
        call.step = _Running(
            frame, frame.gas, len(frame.stack), frame.stack[: -_ARGUMENTS_MAX - 1 : -1]
        )

    def after(self, frame: Frame, opcode: int, fault: VMError | None) -> None:
        call = self._open[-1]
        step, call.step = call.step, None
        if step is None:
            return
        if step.cost is None:
            self._write(b"null")
            step.cost = max(step.gas - frame.gas, self._instructions[opcode][1])
        has_run = fault is None or isinstance(fault, Revert)
        effects = orjson.dumps(self._effects(step, opcode) if has_run else None)
        self._write(b',"cost":%d,"ex":%b}' % (step.cost, effects))

    def result(self, traced: Traced) -> Any:
        return orjson.Fragment(bytes(self._text) or _NO_CODE + b"]}")

    def _effects(self, step: _Running, opcode: int) -> dict[str, Any]:
        """Return the `ex` field of `step`.

        DUP and SWAP count as popping and pushing all words down to their operand.
        """
        frame, arguments = step.frame, step.arguments
        _, _, pops, _ = self._instructions[opcode]
        start, size = _written_range(opcode, step)
        is_store = NAMES[opcode] == "SSTORE"
        return {
            "used": frame.gas,
            "push": list(map(hex, frame.stack[step.height - pops :])),
            "mem": {"off": start, "data": data(frame.memory_read_bytes(start, size))}
            if size
            else None,
            "store": {"key": hex(arguments[0]), "val": hex(arguments[1])} if is_store else None,
        }

    def _write(self, text: bytes) -> None:
        self.budget.take(len(text))
        self._text.extend(text)


def _written_range(opcode: int, step: _Running) -> tuple[int, int]:
    """Return the start and the size of the memory that `step` wrote. As in Parity, MLOAD counts, too."""
    name = NAMES[opcode]
    if name in _WORD_SIZES:
        return step.arguments[0], _WORD_SIZES[name]
    if name not in _TARGETS:
        return 0, 0
    start, size = (step.arguments[index] for index in _TARGETS[name])
    return start, min(size, len(step.frame.return_data)) if opcode in CALLS else size
