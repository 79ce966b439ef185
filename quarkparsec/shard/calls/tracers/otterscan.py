"""Tracers for the ots_* methods of the explorer Otterscan."""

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
    """Lists all calls, each with its depth."""

    def result(self, traced: Traced) -> Any:
        return list(_calls(self.root(traced), 0))


class HasCall(CallTree):
    """Reports whether any call matches the filter of a search."""

    def result(self, traced: Traced) -> Any:
        return self._has_match(self.root(traced))

    def _has_match(self, call: CallNode) -> bool:
        is_wanted = self.options.calls.matches(call.sender, call.to)
        return is_wanted or any(map(self._has_match, call.calls))


class Callees(Tracer):
    """Lists the targets of the internal calls, as the history index stores them."""

    def result(self, traced: Traced) -> Any:
        return list(map(data, traced.done.callees))


class Operations(CallTree):
    """Lists the transfers, creations and self-destructions that contracts made."""

    def result(self, traced: Traced) -> Any:
        root = self.root(traced)
        calls = () if root.error else _successful_subcalls(root)
        # DELEGATECALL and CALLCODE have a value, too, but pay nobody.
        return [
            _operation(call)
            for call in calls
            if call.kind in _OPERATIONS or (call.kind == "CALL" and call.value)
        ]


class RevertData(Tracer):
    """Returns the transaction's revert data; empty if it didn't revert."""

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
    for subcall in call.calls:
        yield from _calls(subcall, depth + 1)


def _successful_subcalls(call: CallNode) -> Iterator[CallNode]:
    """Yield all direct and indirect subcalls of `call` that took effect, depth first."""
    for subcall in call.calls:
        if subcall.error is None:
            yield subcall
            yield from _successful_subcalls(subcall)


def _operation(call: CallNode) -> dict[str, Any]:
    return {
        "type": _OPERATIONS.get(call.kind, _TRANSFER),
        "from": data(call.sender),
        "to": data(call.to),
        "value": quantity(call.value),
    }
