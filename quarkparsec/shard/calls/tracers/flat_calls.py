"""flatCallTracer and the results of trace_*: the calls of a transaction as a flat list, in Parity's format.

Each call has its path in the tree (`traceAddress`). Calls of precompiles are omitted, but trace_* include those that
transfer value.
"""

from collections.abc import Iterator
from typing import Any, Final

from msgspec.structs import replace

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.runners.evm.watched import SELFDESTRUCT
from quarkparsec.shard.calls.tracers.call_tree import REVERTED, CallNode, CallTree
from quarkparsec.shard.calls.tracers.tracer import Traced
from quarkparsec.wire.traces import TraceOptions

_PARITY_ERRORS: Final = {
    "contract creation code storage out of gas": "Out of gas",
    "out of gas": "Out of gas",
    "max code size exceeded": "Out of gas",
    "invalid jump destination": "Bad jump destination",
    REVERTED: "Reverted",
    "return data out of bounds": "Out of bounds",
    "invalid opcode": "Bad instruction",
    "stack underflow": "Stack underflow",
    "stack limit reached": "Out of stack",
    "write protection": "Mutable Call In Static Context",
}
"""Parity's error texts, by the prefix of geth's."""


class FlatCalls(CallTree):
    """flatCallTracer."""

    def result(self, traced: Traced) -> Any:
        place = {
            "blockHash": None if traced.block_hash is None else data(traced.block_hash),
            "blockNumber": traced.epoch,
            "transactionHash": data(traced.transaction.hash) if traced.transaction.hash else None,
            "transactionPosition": traced.position,
        }
        return [view | place for view in self._views(self.root(traced), [])]

    def _views(self, call: CallNode, address: list[int]) -> Iterator[dict[str, Any]]:
        """Yield the JSON of `call` and its subcalls that match the filter, depth first.

        `address` is the call's path.
        """
        calls = [subcall for subcall in call.calls if self._is_shown(subcall)]
        view = _view(call) | {"subtraces": len(calls), "traceAddress": address}
        if call.error is not None:
            view["error"] = self._error_text(call.error)
            if call.error != REVERTED:
                del view["result"]
        recipient = None if call.is_creation and call.error else call.to
        if self.options.calls.matches(call.sender, recipient):
            yield view
        for number, subcall in enumerate(calls):
            yield from self._views(subcall, [*address, number])

    def _is_shown(self, call: CallNode) -> bool:
        is_built_in = call.kind in ("CALL", "STATICCALL") and call.is_precompile
        return self.options.include_precompiles or not is_built_in

    def _error_text(self, error: str) -> str:
        """Return geth's `error`, translated to Parity's text if the options ask for that."""
        if not self.options.convert_errors:
            return error
        found = (words for geth, words in _PARITY_ERRORS.items() if error.startswith(geth))
        return next(found, error)


class ParityCalls(FlatCalls):
    """The tracer of trace_*. The gas of the top-level call excludes the intrinsic gas."""

    def __init__(self, options: TraceOptions) -> None:
        super().__init__(replace(options, convert_errors=True))

    def root(self, traced: Traced) -> CallNode:
        return self.first or super().root(traced)

    def _is_shown(self, call: CallNode) -> bool:
        return call.value > 0 or super()._is_shown(call)

    def _views(self, call: CallNode, address: list[int]) -> Iterator[dict[str, Any]]:
        for view in super()._views(call, address):
            if "error" in view:
                view.pop("result", None)  # clients take a result as a success
            yield view


class UnplacedCalls(ParityCalls):
    """Parity's calls without the fields of the block and the transaction, as in trace_replayTransaction."""

    def result(self, traced: Traced) -> Any:
        return list(self._views(self.root(traced), []))


def _view(call: CallNode) -> dict[str, Any]:
    """Return Parity's `action`, `result` and `type` for `call`."""
    if call.kind == SELFDESTRUCT:
        action = {
            "address": data(call.sender),
            "balance": quantity(call.value),
            "refundAddress": data(call.to),
        }
        return {"action": action, "result": None, "type": "suicide"}
    action = {
        "from": data(call.sender),
        "gas": quantity(call.gas),
        "value": quantity(call.value),
    }
    result = {"gasUsed": quantity(call.gas_used)}
    if call.is_creation:
        action |= {"init": data(call.data), "creationMethod": call.kind.lower()}
        if call.error is None:
            result |= {"address": data(call.to)}
        result |= {"code": data(call.output)}
        return {"action": action, "result": result, "type": "create"}
    action |= {"to": data(call.to), "callType": call.kind.lower(), "input": data(call.data)}
    return {"action": action, "result": result | {"output": data(call.output)}, "type": "call"}
