"""4byteTracer: counts calls by their function selector and the size of their arguments."""

from collections import Counter
from typing import Any, Final

from quarkparsec.codec.quantities import data
from quarkparsec.runners.evm.watched import CALLS, CallBegun
from quarkparsec.runners.evm.world import World
from quarkparsec.shard.calls.tracers.tracer import Traced, Tracer
from quarkparsec.types import SELECTOR_BYTES
from quarkparsec.wire.traces import TraceOptions

_CALLS: Final = frozenset(CALLS.values())


class Selectors(Tracer):
    """Counts the calls under the key "selector-size". Calls of precompiles are omitted."""

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(options)
        self._counts: Final = Counter[str]()

    def begin(self, call: CallBegun, world: World) -> None:
        size = len(call.data) - SELECTOR_BYTES
        if size >= 0 and call.kind in _CALLS and call.to not in world.rules.precompiles:
            self._counts[f"{data(call.data[:SELECTOR_BYTES])}-{size}"] += 1

    def result(self, traced: Traced) -> Any:
        return dict(self._counts)
