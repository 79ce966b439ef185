"""callTracer: the calls of a transaction, nested, as geth shows them.

They may be nested more deeply than orjson can write, so each is encoded by itself.
"""

from __future__ import annotations

from typing import Any

import orjson

from quarkparsec.codec.json_text import to_json
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.codec.revert_reason import reason_of
from quarkparsec.shard.calls.tracers.call_tree import REVERTED, CallNode, CallTree, PlacedLog
from quarkparsec.shard.calls.tracers.tracer import Traced


class CallTracer(CallTree):
    """Shows the tree of calls."""

    def result(self, traced: Traced) -> Any:
        parts: list[bytes] = []
        self._write(self.root(traced), traced, parts)
        return orjson.Fragment(b"".join(parts))

    def _write(self, call: CallNode, traced: Traced, parts: list[bytes]) -> None:
        view = to_json(self._view(call, traced))
        if not call.calls:
            parts.append(view)
            return
        parts.append(view[:-1] + b',"calls":')
        for number, each in enumerate(call.calls):
            parts.append(b"," if number else b"[")
            self._write(each, traced, parts)
        parts.append(b"]}")

    def _view(self, call: CallNode, traced: Traced) -> dict[str, Any]:
        """A call without those that it has made."""
        view: dict[str, Any] = {
            "from": data(call.sender),
            "gas": quantity(call.gas),
            "gasUsed": quantity(call.gas_used),
        }
        if not (call.is_creation and call.error):
            view["to"] = data(call.to)
        view["input"] = data(call.data)
        view |= outcome_view(call)
        if self.options.with_log and call.logs:
            view["logs"] = [_log_view(each, traced.first_log_index) for each in call.logs]
        if call.kind != "STATICCALL":
            view["value"] = quantity(call.value)
        view["type"] = call.kind
        return view | call.details


def outcome_view(call: CallNode) -> dict[str, str]:
    """What a call returned, or why it failed."""
    view = {}
    if call.output and call.error in (None, REVERTED):
        view["output"] = data(call.output)
    if call.error is not None:
        view["error"] = call.error
        reason = reason_of(call.output) if call.error == REVERTED else None
        if reason is not None:
            view["revertReason"] = reason
    return view


def _log_view(placed: PlacedLog, first_index: int) -> dict[str, Any]:
    log, position, logs_before = placed
    return {
        "address": data(log.recipient),
        "topics": [data(topic) for topic in log.topics],
        "data": data(log.data),
        "index": quantity(first_index + logs_before),
        "position": quantity(position),
    }
