"""The options of debug_trace*: which tracer, and what it shows.

Unknown fields are ignored, and so are `reexec` and `debug`, which mean nothing here. A short `timeout` is respected,
but not one that is longer than the node allows. `txIndex` is refused: shards can show each other their states after a
block, but not within one.
"""

from typing import Any, Final, NamedTuple

from quarkparsec.codec.durations import parse_duration_ms
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.argument import Argument, FieldNames, as_list, optional
from quarkparsec.jsonrpc.arguments.block import Height, Tag, parse_height, resolve_epoch
from quarkparsec.jsonrpc.arguments.overrides import parse_block_overrides, parse_state_overrides
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_bool,
    parse_count,
    parse_recipient,
    parse_uint64,
)
from quarkparsec.jsonrpc.limits import LOG_FILTER_ITEMS_MAX
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.rpc_error import SERVER_ERROR, RpcError
from quarkparsec.operator_limits import TIME_UNLIMITED_MS
from quarkparsec.types import Epoch
from quarkparsec.wire.overrides import AccountOverride, BlockOverrides
from quarkparsec.wire.traces import REPLAY_PARTS, CallFilter, TraceOptions

TRACERS: Final = (
    "callTracer",
    "prestateTracer",
    "flatCallTracer",
    "erc7562Tracer",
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

_OPPOSITES: Final = {"disableMemory": "enable_memory", "disableReturnData": "enable_return_data"}
"""anvil's negated options. geth's options override them."""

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
"""The fields of `tracerConfig`."""

_FIELDS: Final = FieldNames(
    "tracer tracerConfig timeout limit " + " ".join(_STEP_SWITCHES | _OPPOSITES)
)
_CONFIG_FIELDS: Final = FieldNames("ignoredOpcodes " + " ".join(_TRACER_SWITCHES))
_CALL_FIELDS: Final = FieldNames("stateOverrides blockOverrides txIndex")

_NAME_SHOWN_MAX: Final = 80
_OPCODE_MAX: Final = 0xFF

_UNION: Final = "union"
_MODES: Final = (None, "intersection", _UNION)


def parse_trace_options(value: object) -> TraceOptions:
    """Read the options. Raises InvalidInput, and RpcError for an unknown tracer."""
    fields = _FIELDS.of(value)
    limit = fields.get("limit") or 0
    if type(limit) is not int or limit < 0:
        raise InvalidInput("limit: expected a number")
    tracer = _tracer(fields.get("tracer"))
    opposites = _switches(fields, _OPPOSITES)
    switches: dict[str, Any] = {name: not is_off for name, is_off in opposites.items()}
    switches |= _switches(fields, _STEP_SWITCHES)
    if tracer:
        config = optional(fields, "tracerConfig", _CONFIG_FIELDS.of, {})
        switches = _switches(config, _TRACER_SWITCHES)
        if tracer == "erc7562Tracer":
            switches["ignored_opcodes"] = optional(config, "ignoredOpcodes", _opcodes)
    time_ms = _time_ms(fields.get("timeout"))
    options = TraceOptions(tracer=tracer, limit=limit, time_ms=time_ms, **switches)
    if tracer == "prestateTracer" and options.diff_mode and options.include_empty:
        raise InvalidInput("cannot use diffMode with includeEmpty")
    return options


class CallTraceOptions(NamedTuple):
    """The options of debug_traceCall, which has the overrides among them."""

    trace: TraceOptions = TraceOptions()
    accounts: tuple[AccountOverride, ...] = ()
    block: BlockOverrides = BlockOverrides()


def parse_call_trace_options(value: object) -> CallTraceOptions:
    """Read the options of debug_traceCall. Raises InvalidInput, and RpcError for an unknown tracer."""
    fields = _CALL_FIELDS.of(value)
    if fields.get("txIndex") is not None:
        raise InvalidInput("txIndex is not supported: a call runs after a block, not within it")
    return CallTraceOptions(
        parse_trace_options(value),
        optional(fields, "stateOverrides", parse_state_overrides) or (),
        optional(fields, "blockOverrides", parse_block_overrides) or BlockOverrides(),
    )


TRACE_OPTIONS: Final = Argument("options", parse_trace_options, TraceOptions())
CALL_TRACE_OPTIONS: Final = Argument("options", parse_call_trace_options, CallTraceOptions())


def _switches(fields: dict[str, Any], names: dict[str, str]) -> dict[str, Any]:
    given = {ours: fields.get(theirs) for theirs, ours in names.items()}
    return {name: parse_bool(value) for name, value in given.items() if value is not None}


def _opcodes(value: object) -> frozenset[int]:
    opcodes = frozenset(map(parse_uint64, as_list(value)))
    if max(opcodes, default=0) > _OPCODE_MAX:
        raise InvalidInput(f"{max(opcodes):#x} is not an opcode")
    return opcodes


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
    if duration is None:
        return TIME_UNLIMITED_MS
    return int(min(parse_duration_ms(duration), TIME_UNLIMITED_MS))


def parse_replay_parts(value: object) -> TraceOptions:
    """Read the list of what a replay shows. Raises InvalidInput."""
    if type(value) is not list or not all(part in REPLAY_PARTS for part in value):
        raise InvalidInput(f"expected a list with some of {', '.join(REPLAY_PARTS)}")
    return TraceOptions(tracer="parityReplay", parts=frozenset(value))


class TraceFilter(NamedTuple):
    """The filter object of trace_filter: a range of blocks, and the accounts that call or are called."""

    first: Height
    last: Height
    calls: CallFilter
    after: int
    """How many matching calls are left out."""
    count_max: int | None
    """The most calls to return; None for all."""

    async def range(self, node: Node) -> tuple[Epoch, Epoch]:
        """Resolve the numbers of the first and the last block."""
        return await resolve_epoch(node, self.first), await resolve_epoch(node, self.last)


def parse_trace_filter(value: object) -> TraceFilter:
    """Read a filter object. Raises InvalidInput."""
    if type(value) is not dict:
        raise InvalidInput("expected an object")
    mode, count = value.get("mode"), value.get("count")
    if mode not in _MODES:
        raise InvalidInput("mode: expected union or intersection")
    return TraceFilter(
        parse_height(value.get("fromBlock") or "earliest"),
        optional(value, "toBlock", parse_height, Tag.LATEST),
        CallFilter(
            _parse_accounts(value.get("fromAddress")),
            _parse_accounts(value.get("toAddress")),
            mode == _UNION,
        ),
        parse_count(value.get("after") or 0),
        None if count is None else parse_count(count),
    )


def _parse_accounts(value: object) -> frozenset[bytes]:
    items = value if type(value) is list else [] if value is None else [value]
    if len(items) > LOG_FILTER_ITEMS_MAX:
        raise InvalidInput("exceed max addresses")
    return frozenset([parse_recipient(item) for item in items])
