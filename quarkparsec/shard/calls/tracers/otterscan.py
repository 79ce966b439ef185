"""What the explorer Otterscan shows of a transaction, for the answers of ots_*."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.runners.evm.watched import SELFDESTRUCT
from quarkparsec.shard.calls.tracers.call_tree import REVERTED, CallNode, CallTree
from quarkparsec.shard.calls.tracers.tracer import Traced, Tracer

_TRANSFER: Final = 0
_OPERATIONS: Final = {SELFDESTRUCT: 1, "CREATE": 2, "CREATE2": 3}
_WITHOUT_VALUE: Final = ("DELEGATECALL", "STATICCALL")


class CallList(CallTree):
    """All calls, each with its depth."""

    def result(self, traced: Traced) -> Any:
        return list(_calls(self.root(traced), 0))


class HasCall(CallTree):
    """Whether any call is one of those that a search looks for."""

    def result(self, traced: Traced) -> Any:
        return self._is_within(self.root(traced))

    def _is_within(self, call: CallNode) -> bool:
        is_wanted = self.options.calls.matches(call.sender, call.to)
        return is_wanted or any(map(self._is_within, call.calls))


class Callees(Tracer):
    """The targets of the internal calls, as the history index keeps them."""

    def result(self, traced: Traced) -> Any:
        return list(map(data, traced.done.callees))


class Operations(CallTree):
    """The payments, creations and deletions that contracts have made."""

    def result(self, traced: Traced) -> Any:
        root = self.root(traced)
        calls = () if root.error else _inner(root)
        return [_operation(call) for call in calls if call.value or call.kind in _OPERATIONS]


class RevertData(Tracer):
    """What the transaction has reverted with."""

    def result(self, traced: Traced) -> Any:
        done = traced.done
        return data(done.output if done.error == REVERTED else b"")


def _calls(call: CallNode, depth: int) -> Iterator[dict[str, Any]]:
    yield {
        "type": call.kind,
        "depth": depth,
        "from": data(call.sender),
        "to": data(call.to),
        "value": None if call.kind in _WITHOUT_VALUE else quantity(call.value),
        "input": data(call.data),
        "output": data(call.output),
    }
    for each in call.calls:
        yield from _calls(each, depth + 1)


def _inner(call: CallNode) -> Iterator[CallNode]:
    """The calls within a call, as far as they took effect."""
    for each in call.calls:
        if each.error is None:
            yield each
            yield from _inner(each)


def _operation(call: CallNode) -> dict[str, Any]:
    return {
        "type": _OPERATIONS.get(call.kind, _TRANSFER),
        "from": data(call.sender),
        "to": data(call.to),
        "value": quantity(call.value),
    }
