"""The registry of tracers by name."""

from collections.abc import Mapping
from typing import Final

from quarkparsec.errors import InvalidInput
from quarkparsec.shard.calls.tracers.call_tracer import CallTracer
from quarkparsec.shard.calls.tracers.erc7562 import Erc7562
from quarkparsec.shard.calls.tracers.flat_calls import FlatCalls, ParityCalls
from quarkparsec.shard.calls.tracers.otterscan import (
    Callees,
    CallList,
    HasCall,
    Operations,
    RevertData,
)
from quarkparsec.shard.calls.tracers.prestate import Prestate
from quarkparsec.shard.calls.tracers.replay import Replay
from quarkparsec.shard.calls.tracers.selectors import Selectors
from quarkparsec.shard.calls.tracers.steps import Steps
from quarkparsec.shard.calls.tracers.tracer import Tracer
from quarkparsec.wire.traces import TraceOptions

TRACERS: Final[Mapping[str, type[Tracer]]] = {
    "": Steps,
    "callTracer": CallTracer,
    "flatCallTracer": FlatCalls,
    "prestateTracer": Prestate,
    "erc7562Tracer": Erc7562,
    "4byteTracer": Selectors,
    "noopTracer": Tracer,
    "parityCalls": ParityCalls,
    "parityReplay": Replay,
    "otsCalls": CallList,
    "otsHasCall": HasCall,
    "otsCallees": Callees,
    "otsOperations": Operations,
    "otsRevertData": RevertData,
}


def tracer_for(options: TraceOptions) -> Tracer:
    """Create the tracer that `options` name, for one transaction. Raises InvalidInput if there is none."""
    kind = TRACERS.get(options.tracer)
    if kind is None:
        raise InvalidInput(f"there is no tracer {options.tracer}")
    return kind(options)
