"""The options of debug_trace*: which tracer, and what it shows.

Unknown members are ignored, and so are `reexec` and `debug`, which mean nothing here. A short `timeout` is respected,
but not one that is longer than the node allows.
"""

from __future__ import annotations

import re
from typing import Any, Final, NamedTuple

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.members import optional
from quarkparsec.jsonrpc.arguments.overrides import parse_block_overrides, parse_state_overrides
from quarkparsec.jsonrpc.arguments.scalars import parse_bool
from quarkparsec.jsonrpc.rpc_error import SERVER_ERROR, RpcError
from quarkparsec.limits import TRACE_TIME_MS_MAX
from quarkparsec.wire.overrides import AccountOverride, BlockOverrides
from quarkparsec.wire.traces import REPLAY_PARTS, TraceOptions

TRACERS: Final = (
    "callTracer",
    "prestateTracer",
    "flatCallTracer",
    "4byteTracer",
    "noopTracer",
)

_STEP_SWITCHES: Final = {
    "disableStack": "disable_stack",
    "disableStorage": "disable_storage",
    "enableMemory": "enable_memory",
    "enableReturnData": "enable_return_data",
}
"""The options of the struct logger, and their names here."""

_TRACER_SWITCHES: Final = {
    "onlyTopCall": "only_top_call",
    "withLog": "with_log",
    "diffMode": "diff_mode",
    "disableCode": "disable_code",
    "disableStorage": "disable_storage",
    "includeEmpty": "include_empty",
    "includePrecompiles": "include_precompiles",
    "convertParityErrors": "convert_errors",
}
"""The members of `tracerConfig`."""

_UNITS_MS: Final = {
    "ns": 1e-6,
    "us": 1e-3,
    "µs": 1e-3,
    "ms": 1,
    "s": 1_000,
    "m": 60_000,
    "h": 3_600_000,
}
_DURATION: Final = re.compile(r"(?:\d+(?:\.\d+)?(?:ns|us|µs|ms|s|m|h))+", re.ASCII)
_PART: Final = re.compile(r"([\d.]+)(\D+)", re.ASCII)
_DURATION_SIZE_MAX: Final = 32
_NAME_SHOWN_MAX: Final = 80


def parse_trace_options(value: object) -> TraceOptions:
    """Read the options. Raises InvalidInput, and RpcError for an unknown tracer."""
    members = _object(value)
    limit = members.get("limit") or 0
    if type(limit) is not int or limit < 0:
        raise InvalidInput("limit: expected a number")
    tracer = _tracer(members.get("tracer"))
    switches = _switches(members, _STEP_SWITCHES)
    if tracer:
        config = members.get("tracerConfig")
        switches = {} if config is None else _switches(_object(config), _TRACER_SWITCHES)
    time_ms = _time_ms(members.get("timeout"))
    return TraceOptions(tracer=tracer, limit=limit, time_ms=time_ms, **switches)


class CallTraceOptions(NamedTuple):
    """The options of debug_traceCall, which has the overrides among them."""

    trace: TraceOptions = TraceOptions()
    accounts: tuple[AccountOverride, ...] = ()
    block: BlockOverrides = BlockOverrides()


def parse_call_trace_options(value: object) -> CallTraceOptions:
    """Read the options for a call. Raises the same errors."""
    members = _object(value)
    return CallTraceOptions(
        parse_trace_options(value),
        optional(members, "stateOverrides", parse_state_overrides) or (),
        optional(members, "blockOverrides", parse_block_overrides) or BlockOverrides(),
    )


TRACE_OPTIONS: Final = Argument("options", parse_trace_options, TraceOptions())
CALL_TRACE_OPTIONS: Final = Argument("options", parse_call_trace_options, CallTraceOptions())


def _object(value: object) -> dict[str, Any]:
    if type(value) is not dict:
        raise InvalidInput("expected an object")
    return value


def _switches(members: dict[str, Any], names: dict[str, str]) -> dict[str, Any]:
    given = {ours: members.get(theirs) for theirs, ours in names.items()}
    return {name: parse_bool(value) for name, value in given.items() if value is not None}


def _tracer(name: object) -> str:
    if name in (None, "", *TRACERS):
        return str(name or "")
    if type(name) is not str:
        raise InvalidInput("tracer: expected a name")
    raise RpcError(
        SERVER_ERROR,
        f"there is no tracer {name[:_NAME_SHOWN_MAX]!r}, and tracers in JavaScript aren't supported; "
        f"use {', '.join(TRACERS)}, or none for all steps",
    )


def _time_ms(duration: object) -> int:
    """Read a duration as Go writes it, such as 1m30s."""
    if duration is None:
        return TRACE_TIME_MS_MAX
    is_short = type(duration) is str and len(duration) <= _DURATION_SIZE_MAX
    if not is_short or not _DURATION.fullmatch(str(duration)):
        raise InvalidInput(f"time: invalid duration {str(duration)[:_DURATION_SIZE_MAX]!r}")
    parts = _PART.findall(str(duration))
    time_ms = sum(float(count) * _UNITS_MS[unit] for count, unit in parts)
    return int(min(time_ms, TRACE_TIME_MS_MAX))


def parse_replay_parts(value: object) -> TraceOptions:
    """Read the list of what a replay shows. Raises InvalidInput."""
    if type(value) is not list or not all(each in REPLAY_PARTS for each in value):
        raise InvalidInput(f"expected a list with some of {', '.join(REPLAY_PARTS)}")
    return TraceOptions(tracer="parityReplay", parts=frozenset(value))
