"""eth_fillTransaction: completes a transaction for a wallet that signs it, in one request instead of four."""

from typing import Any, Final

from quarkparsec.chain.envelopes import without_signature
from quarkparsec.chain.signer import Unsigned
from quarkparsec.chain.transaction import ACCESS_LIST
from quarkparsec.codec.quantities import data
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import Tag, resolve_state
from quarkparsec.jsonrpc.arguments.call import Sending, parse_sending
from quarkparsec.jsonrpc.estimates import estimate_regardless_of_funds
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.eth.call import check_call
from quarkparsec.jsonrpc.methods.eth.fees import quoted_base_fee, quoted_tip
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.views.transaction import unsigned_view
from quarkparsec.types import WORD_MAX, Wei


async def fill_transaction(node: Node, client: Client, sending: Sending) -> dict[str, Any]:
    """Choose the nonce, the gas and the fees that a transaction lacks: its fields in `tx`, unsigned in `raw`."""
    nonce = sending.call.nonce
    if nonce is None:
        nonce = await node.pending_nonce(sending.call.request.sender)
    tip = await quoted_tip(node) if sending.tip is None else 0
    return await filled(node, client, sending, nonce, tip)


async def filled(
    node: Node, client: Client, sending: Sending, next_nonce: int, usual_tip: int
) -> dict[str, Any]:
    """Build the answer of eth_fillTransaction, with `next_nonce` and `usual_tip` as defaults. Raises the errors of
    eth_estimateGas.
    """
    request, gas_limit = check_call(node, client, sending.call), sending.call.gas_limit
    if request.to is None and request.authorizations:
        raise Rejected("EIP-7702 transaction cannot be used to create contract")
    if request.to is None and not request.data:  # most likely, `to` was forgotten
        raise Rejected("contract creation without any data provided")
    base_fee = await quoted_base_fee(node)
    tip, fee_cap = sending.fees(base_fee, usual_tip)
    if base_fee and not fee_cap:  # the estimate wouldn't notice, because a call may be free
        name = "gasPrice" if sending.type <= ACCESS_LIST else "maxFeePerGas"
        raise Rejected(f"{name} must be non-zero: the base fee is {base_fee}")
    if fee_cap > WORD_MAX:
        raise Rejected("max fee per gas higher than 2^256-1")
    tip = fee_cap if sending.type <= ACCESS_LIST else tip
    if gas_limit is None:
        priced = request._replace(max_fee_per_gas=Wei(fee_cap), max_priority_fee_per_gas=Wei(tip))
        epoch = await resolve_state(node, Tag.PENDING)
        if sending.fee_cap is None:
            gas_limit = await estimate_regardless_of_funds(node, priced, epoch)
        else:
            gas_limit = await node.estimate_gas(priced, epoch)
    nonce = next_nonce if sending.call.nonce is None else sending.call.nonce
    content = request.to, request.value, request.data, request.access_list
    unsigned = Unsigned(node.chain_id, nonce, tip, fee_cap, gas_limit, *content)
    view = unsigned_view(sending.type, unsigned, request.authorizations)
    return {
        "raw": data(without_signature(sending.type, unsigned, request.authorizations)),
        "tx": view | {"from": data(request.sender)} if sending.has_sender else view,
    }


METHODS: Final = (
    Method(
        "eth_fillTransaction",
        fill_transaction,
        (Argument("transaction", parse_sending),),
        Cost.EXECUTION,
        sees_client=True,
    ),
)
