"""The filter object of trace_filter: a range of blocks, and the accounts that call or are called."""

from __future__ import annotations

from typing import Final, NamedTuple

from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.arguments.block import Height, Tag, parse_height, resolve_epoch
from quarkparsec.jsonrpc.arguments.fields import optional
from quarkparsec.jsonrpc.arguments.scalars import parse_count, parse_recipient
from quarkparsec.jsonrpc.limits import LOG_FILTER_ITEMS_MAX
from quarkparsec.jsonrpc.node import Node
from quarkparsec.types import Epoch
from quarkparsec.wire.traces import CallFilter

_UNION: Final = "union"
_MODES: Final = (None, "intersection", _UNION)


class TraceFilter(NamedTuple):
    """A search for calls."""

    first: Height
    last: Height
    calls: CallFilter
    after: int
    """How many matching calls are left out."""
    count_max: int | None
    """How many are wanted."""

    async def range(self, node: Node) -> tuple[Epoch, Epoch]:
        """The first and the last block."""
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
