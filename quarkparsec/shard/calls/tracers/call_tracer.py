"""callTracer: the nested calls of a transaction, in geth's format.

Calls can be nested more deeply than orjson can encode, so each call is encoded separately.
"""

from typing import Any

import orjson

from quarkparsec.codec.json_text import to_json
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.codec.revert_reason import reason_of
from quarkparsec.shard.calls.tracers.call_tree import REVERTED, CallNode, CallTree, PlacedLog
from quarkparsec.shard.calls.tracers.tracer import Traced


class CallTracer(CallTree):
    """Renders the tree of calls as nested JSON objects."""

    def result(self, traced: Traced) -> Any:
        parts: list[bytes] = []
        self._write(self.root(traced), traced, parts)
        return orjson.Fragment(b"".join(parts))

    def _write(self, call: CallNode, traced: Traced, parts: list[bytes]) -> None:
        """Append the JSON text of `call` and all its subcalls to `parts`."""
        view = to_json(self._view(call, traced))
        if not call.calls:
            parts.append(view)
            return
        parts.append(view[:-1] + b',"calls":')
        for number, subcall in enumerate(call.calls):
            parts.append(b"," if number else b"[")
            self._write(subcall, traced, parts)
        parts.append(b"]}")

    def _view(self, call: CallNode, traced: Traced) -> dict[str, Any]:
        """Return the JSON fields of `call`, without its subcalls."""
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
            view["logs"] = [_log_view(log, traced.first_log_index) for log in call.logs]
        if call.kind != "STATICCALL":
            view["value"] = quantity(call.value)
        view["type"] = call.kind
        return view | call.details


def outcome_view(call: CallNode) -> dict[str, str]:
    """Return the JSON fields for the output, the error and the revert reason of `call`, where it has them."""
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
