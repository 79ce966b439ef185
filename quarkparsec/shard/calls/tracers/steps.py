"""The struct logger: every instruction with gas, stack, memory and storage, as geth shows them by default.

Most of a step is known before it runs. Only its price is known later: when it has run, or when the call begins that
it makes. The gas for that call is part of the price, but that of a creation isn't.

Contracts in other languages have no steps, although they let some instructions run (`evm.frame_host`).

A step says why it failed if that was because of the gas or the stack. geth finds that out before the step runs. Other
reasons are in the result of the call.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Any, Final, NamedTuple

import orjson

from quarkparsec.codec.json_text import to_json
from quarkparsec.codec.quantities import data
from quarkparsec.runners.evm.faults import (
    FullStack,
    InsufficientStack,
    OutOfGas,
    VMError,
    reason_for,
)
from quarkparsec.runners.evm.frame import WORD_BYTES, Frame
from quarkparsec.runners.evm.watched import CREATIONS, SELFDESTRUCT, CallBegun, CallEnded
from quarkparsec.runners.evm.world import World
from quarkparsec.shard.calls.tracers.call_tree import REVERTED
from quarkparsec.shard.calls.tracers.opcode_names import NAMES
from quarkparsec.shard.calls.tracers.tracer import Traced, Tracer
from quarkparsec.types import Recipient
from quarkparsec.wire.traces import TraceOptions

_STOP: Final = 0x00
_HALTS: Final = (_STOP, 0xF3, 0xFF)
_SLOAD: Final = 0x54
_SSTORE: Final = 0x55
_SHOWN_FAULTS: Final = (OutOfGas, InsufficientStack, FullStack)


class Steps(Tracer):
    """Writes down each step."""

    sees_steps = True

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(options)
        self._steps: Final[list[orjson.Fragment]] = []
        self._running: _Step | None = None
        """The step that runs, until its price is known."""
        self._storage: Final[dict[Recipient, dict[str, str]]] = defaultdict(dict)
        """The words that each contract has used until now."""
        self._last: tuple[Frame, int] | None = None
        """The last instruction, if its call hasn't ended yet."""

    def before(self, frame: Frame, opcode: int, gas: int) -> None:
        options = self.options
        if not frame.pc or (options.limit and len(self._steps) >= options.limit):
            return
        view: dict[str, Any] = {
            "pc": frame.pc - 1,
            "op": NAMES[opcode],
            "gas": frame.gas,
            "gasCost": gas,
            "depth": frame.msg.depth + 1,
            "refund": frame.state.refund,
        }
        if not options.disable_stack:
            view["stack"] = list(map(hex, frame.stack))
        if options.enable_memory:
            view["memory"] = _words(frame.memory)
        if options.enable_return_data:
            view["returnData"] = data(frame.return_data)
        self._running = _Step(frame, opcode, view, frame.stack[-2:])

    def begin(self, call: CallBegun, world: World) -> None:
        if self._running is not None and call.kind != SELFDESTRUCT:
            self._write(self._running, call.gas if call.kind in CREATIONS.values() else 0)
        self._last = None

    def end(self, result: CallEnded, world: World) -> None:
        """The end of the code counts as STOP."""
        if self._last is not None and result.error is None:
            frame, opcode = self._last
            if opcode not in _HALTS:
                frame.pc += 1
                self.before(frame, _STOP, 0)
                self.after(frame, _STOP, None)
        self._last = None

    def after(self, frame: Frame, opcode: int, fault: VMError | None) -> None:
        step = self._running
        self._last = (frame, opcode) if frame.pc else None
        if step is None:
            return
        if isinstance(fault, _SHOWN_FAULTS):
            step.view["error"] = reason_for(fault)
            self._keep(step)
            return
        if step.opcode in (_SLOAD, _SSTORE) and fault is None:
            self._use_storage(step)
        self._write(step)

    def result(self, traced: Traced) -> Any:
        done = traced.done
        has_output = done.error in (None, REVERTED)
        return {
            "gas": done.gas_used,
            "failed": done.error is not None,
            "returnValue": data(done.output if has_output else b""),
            "structLogs": self._steps,
        }

    def _use_storage(self, step: _Step) -> None:
        """Show all words that the contract has used, with the one that it has just read or written."""
        frame, opcode, view, words = step
        view["refund"] = frame.state.refund
        if not self.options.disable_storage:
            word = frame.stack[-1] if opcode == _SLOAD else words[-2]
            used = self._storage[frame.msg.storage_address]
            used[_word(words[-1])] = _word(word)
            view["storage"] = used

    def _write(self, step: _Step, gas_aside: int = 0) -> None:
        """Keep a step with its price. `gas_aside` is missing in the frame, but wasn't part of that."""
        step.view["gasCost"] = step.view["gas"] - step.frame.gas - gas_aside
        self._keep(step)

    def _keep(self, step: _Step) -> None:
        encoded = to_json(step.view)
        self.room.take(len(encoded))
        self._steps.append(orjson.Fragment(encoded))
        self._running = None


class _Step(NamedTuple):
    """A step that runs."""

    frame: Frame
    opcode: int
    view: dict[str, Any]
    words: list[int]
    """The two topmost words of the stack before it."""


def _words(memory: bytearray) -> list[str]:
    starts = range(0, len(memory), WORD_BYTES)
    return [data(bytes(memory[start : start + WORD_BYTES])) for start in starts]


def _word(word: int) -> str:
    return data(word.to_bytes(WORD_BYTES, "big"))
