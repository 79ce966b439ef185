"""The payload of eth_simulateV1: blocks with overrides and calls. The limits and their errors are geth's."""

from typing import Any, Final, NamedTuple

from quarkparsec.jsonrpc.arguments.argument import FieldNames, as_list, optional
from quarkparsec.jsonrpc.arguments.call import CallObject, parse_call
from quarkparsec.jsonrpc.arguments.overrides import parse_block_overrides, parse_state_overrides
from quarkparsec.jsonrpc.arguments.scalars import parse_bool
from quarkparsec.jsonrpc.limits import SIMULATED_CALLS_MAX
from quarkparsec.jsonrpc.rpc_error import CLIENT_LIMIT_EXCEEDED, RpcError, invalid_params
from quarkparsec.limits import SIMULATED_BLOCKS_MAX
from quarkparsec.wire.overrides import BlockOverrides, Overrides


class BlockObject(NamedTuple):
    """One block of a simulation, as a client writes it."""

    overrides: Overrides
    calls: tuple[CallObject, ...]


class SimulationObject(NamedTuple):
    """Blocks of calls, and how to run and show them."""

    blocks: tuple[BlockObject, ...]
    traces_transfers: bool
    validates: bool
    is_full: bool
    """Whether the answer has whole transactions, and not only their hashes."""


_NO_BLOCK: Final = BlockOverrides()

_FIELDS: Final = FieldNames("blockStateCalls traceTransfers validation returnFullTransactions")
_BLOCK_FIELDS: Final = FieldNames("stateOverrides blockOverrides calls")


def parse_simulation(value: object) -> SimulationObject:
    """Read the payload. Raises InvalidInput and RpcError."""
    fields = _FIELDS.of(value)
    blocks = optional(fields, "blockStateCalls", as_list, [])
    if not blocks:
        raise invalid_params("empty input")
    if len(blocks) > SIMULATED_BLOCKS_MAX:
        raise RpcError(CLIENT_LIMIT_EXCEEDED, "too many blocks")
    objects = [_BLOCK_FIELDS.of(block) for block in blocks]
    count = sum(len(optional(block, "calls", as_list, [])) for block in objects)
    if count > SIMULATED_CALLS_MAX:
        raise RpcError(CLIENT_LIMIT_EXCEEDED, f"too many calls: {count} > {SIMULATED_CALLS_MAX}")
    return SimulationObject(
        tuple(map(_parse_block, objects)),
        optional(fields, "traceTransfers", parse_bool, default=False),
        optional(fields, "validation", parse_bool, default=False),
        optional(fields, "returnFullTransactions", parse_bool, default=False),
    )


def _parse_block(block: dict[str, Any]) -> BlockObject:
    overrides = Overrides(
        optional(block, "stateOverrides", parse_state_overrides, ()),
        optional(block, "blockOverrides", parse_block_overrides, _NO_BLOCK),
    )
    return BlockObject(overrides, tuple(map(parse_call, block.get("calls") or ())))
