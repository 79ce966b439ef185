"""A simulated block in JSON: a block, and the results of its calls (EthSimulateBlockResultSingleSuccess)."""

from typing import Any, Final

from quarkparsec.chain.header import Header
from quarkparsec.chain.log import Log
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.rpc_error import REVERTED, revert_message
from quarkparsec.jsonrpc.views.block import header_view, raw_block
from quarkparsec.jsonrpc.views.marks import mark_of
from quarkparsec.jsonrpc.views.transaction import transaction_view
from quarkparsec.shard.queries.receipt_json import BlockMark, log_view
from quarkparsec.wire.simulation import SimulatedBlock, SimulatedCall

EXECUTION_REVERTED: Final = "execution reverted"
CALL_FAILED: Final = -32015


def simulated_block_view(block: SimulatedBlock, *, is_full: bool) -> dict[str, Any]:
    """Render a simulated `block`, with whole transactions if `is_full`, and otherwise with their hashes."""
    header = Header.decode(block.header)
    mark = mark_of(header)
    hashes = [data(keccak(call.raw)) for call in block.calls]
    view = header_view(header)
    view["size"] = quantity(len(raw_block(header, [call.raw for call in block.calls])))
    view["uncles"] = []
    view["withdrawals"] = []
    view["transactions"] = hashes
    if is_full:
        view["transactions"] = [
            transaction_view(
                decode_transaction(call.raw, call.sender, is_signed=False), mark, index
            )
            for index, call in enumerate(block.calls)
        ]
    view["calls"] = []
    log_count = 0
    for index, (call, transaction_hash) in enumerate(zip(block.calls, hashes, strict=True)):
        view["calls"].append(_call_view(call, mark, transaction_hash, index, log_count))
        log_count += len(call.logs)
    return view


def _call_view(
    call: SimulatedCall, block: BlockMark, transaction_hash: str, index: int, log_count: int
) -> dict[str, Any]:
    view: dict[str, Any] = {
        "returnData": data(call.output),
        "logs": [
            log_view(Log(*log), block, transaction_hash, quantity(index), log_index)
            for log_index, log in enumerate(call.logs, log_count)
        ],
        "gasUsed": quantity(call.gas_used),
        "maxUsedGas": quantity(call.gas_before_refund),
        "status": "0x0" if call.error else "0x1",
    }
    if call.error == EXECUTION_REVERTED:
        words, output = revert_message(call.output), data(call.output)
        view["returnData"] = "0x"
        view["error"] = {"code": REVERTED, "message": words, "data": output}
    elif call.error:
        view["error"] = {"code": CALL_FAILED, "message": f"vm execution error: {call.error}"}
    return view
