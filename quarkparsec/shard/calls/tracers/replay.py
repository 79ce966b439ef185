"""trace_replayTransaction: a composite of up to three tracers, which observe the same run."""

from collections.abc import Mapping
from typing import Any, Final

from quarkparsec.codec.quantities import data
from quarkparsec.runners.evm.faults import VMError
from quarkparsec.runners.evm.frame import Frame
from quarkparsec.runners.evm.watched import CallBegun, CallEnded
from quarkparsec.runners.evm.world import World
from quarkparsec.shard.calls.tracers.flat_calls import UnplacedCalls
from quarkparsec.shard.calls.tracers.prestate import StateDiff
from quarkparsec.shard.calls.tracers.tracer import Traced, TracedState, Tracer
from quarkparsec.shard.calls.tracers.vm_trace import VmTrace
from quarkparsec.wire.traces import TraceOptions

_PARTS: Final[Mapping[str, type[Tracer]]] = {
    "trace": UnplacedCalls,
    "stateDiff": StateDiff,
    "vmTrace": VmTrace,
}


class Replay(Tracer):
    """Reports the output, and those of `trace`, `stateDiff` and `vmTrace` that the client requested."""

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(options)
        self._parts: Final = {
            name: kind(options) for name, kind in _PARTS.items() if name in options.parts
        }
        self._stepping: Final = [part for part in self._parts.values() if part.sees_steps]
        self.sees_steps = bool(self._stepping)
        self.shows_accounts = any(part.shows_accounts for part in self._parts.values())

    def see_before(self, state: TracedState) -> None:
        for part in self._parts.values():
            part.see_before(state)

    def begin(self, call: CallBegun, world: World) -> None:
        for part in self._parts.values():
            part.begin(call, world)

    def end(self, result: CallEnded, world: World) -> None:
        for part in self._parts.values():
            part.end(result, world)

    def before(self, frame: Frame, opcode: int, gas: int) -> None:
        for part in self._stepping:
            part.before(frame, opcode, gas)

    def after(self, frame: Frame, opcode: int, fault: VMError | None) -> None:
        for part in self._stepping:
            part.after(frame, opcode, fault)

    def see_after(self) -> None:
        for part in self._parts.values():
            part.see_after()

    def result(self, traced: Traced) -> Any:
        unasked: dict[str, Any] = {"trace": [], "stateDiff": None, "vmTrace": None}
        shown = {name: part.result(traced) for name, part in self._parts.items()}
        return {"output": data(traced.done.output), **unasked, **shown}
