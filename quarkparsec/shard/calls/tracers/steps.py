"""The struct logger, geth's default tracer: every instruction with its gas, stack, memory and storage.

Most fields of a step are known before it runs. Its cost is known only after it has run, or when the call that it
makes starts. The gas forwarded to a call is part of the cost, but that of a creation isn't.

Contracts in other languages have no steps, although they run some instructions (`evm.frame_host`).

A step has an `error` only if it failed for lack of gas or because of the stack, which geth detects before the step
runs. Other errors appear in the result of the call.
"""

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
    """Records each executed instruction."""

    sees_steps = True

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(options)
        self._steps: Final[list[orjson.Fragment]] = []
        self._running: _Step | None = None
        """The current step, until its cost is known."""
        self._storage: Final[dict[Recipient, dict[str, str]]] = defaultdict(dict)
        """By contract, the storage words that it has read or written so far."""
        self._last: tuple[Frame, int] | None = None
        """The frame and the opcode of the last instruction, if its call hasn't ended yet."""

    def before(self, frame: Frame, opcode: int, gas: int) -> None:
        options = self.options
        # `pc` is already past the instruction, so it is 0 only in a contract in another language.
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
            self._append_with_cost(
                self._running, call.gas if call.kind in CREATIONS.values() else 0
            )
        self._last = None

    def end(self, result: CallEnded, world: World) -> None:
        """Record an implicit STOP if the call ran off the end of its code."""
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
            self._append(step)
            return
        if step.opcode in (_SLOAD, _SSTORE) and fault is None:
            self._record_storage(step)
        self._append_with_cost(step)

    def result(self, traced: Traced) -> Any:
        done = traced.done
        has_output = done.error in (None, REVERTED)
        return {
            "gas": done.gas_used,
            "failed": done.error is not None,
            "returnValue": data(done.output if has_output else b""),
            "structLogs": self._steps,
        }

    def _record_storage(self, step: _Step) -> None:
        """Add the word that `step` has read or written to its contract's storage, and attach that to the step."""
        frame, opcode, view, words = step
        view["refund"] = frame.state.refund
        if not self.options.disable_storage:
            word = frame.stack[-1] if opcode == _SLOAD else words[-2]
            used = self._storage[frame.msg.storage_address]
            used[_word(words[-1])] = _word(word)
            view["storage"] = used

    def _append_with_cost(self, step: _Step, creation_gas: int = 0) -> None:
        """Compute the cost of `step`, and append it. `creation_gas` has left the frame, but isn't part of the
        cost."""
        step.view["gasCost"] = step.view["gas"] - step.frame.gas - creation_gas
        self._append(step)

    def _append(self, step: _Step) -> None:
        """Encode `step` and add it to the trace. Raises Rejected if the trace becomes too large."""
        encoded = to_json(step.view)
        self.budget.take(len(encoded))
        self._steps.append(orjson.Fragment(encoded))
        self._running = None


class _Step(NamedTuple):
    """A step that has started, and hasn't been added to the trace yet."""

    frame: Frame
    opcode: int
    view: dict[str, Any]
    words: list[int]
    """The two topmost words of the stack before the step."""


def _words(memory: bytearray) -> list[str]:
    starts = range(0, len(memory), WORD_BYTES)
    return [data(bytes(memory[start : start + WORD_BYTES])) for start in starts]


def _word(word: int) -> str:
    return data(word.to_bytes(WORD_BYTES, "big"))
