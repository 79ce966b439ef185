"""Estimates for requests that leave the price open. runners/evm/estimate.py has the rule."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

from msgspec.structs import replace

from quarkparsec.chain.fees import TRANSACTION_GAS
from quarkparsec.chain.rules import rules_in_force
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.call_errors import CallFailed, ExecutionReverted
from quarkparsec.jsonrpc.node import Node
from quarkparsec.runners.call_message import TOLERANCE, CallMessage
from quarkparsec.state.account import Account
from quarkparsec.types import WORD_MAX, Epoch, Gas, Wei
from quarkparsec.wire.amounts import to_amount
from quarkparsec.wire.overrides import NO_OVERRIDES, AccountOverride


def is_wallet(request: CallMessage, sender: Account | None) -> bool:
    """Return whether `sender` has or gets code that may spend its ether, so that buying spare gas could make a
    payment fail.
    """
    return bool(request.authorizations) or (sender is not None and sender.has_code)


async def estimate_without_price(
    node: Node, free: CallMessage, epoch: Epoch, quote_price: Callable[[], Awaitable[int]]
) -> Gas:
    """Estimate the gas of `free`, a call without a gas price. Raises Rejected.

    If the sender is a wallet with code, the estimate is lowered to leave it the ether for its payments once gas costs
    `quote_price()`.
    """
    gas = await node.estimate_gas(free, epoch)
    if gas == TRANSACTION_GAS or free.overrides != NO_OVERRIDES:
        return gas
    sender = await node.account(free.sender, epoch)
    if sender is None or not is_wallet(free, sender) or not (price := await quote_price()):
        return gas
    with suppress(Rejected):  # a price that the client hasn't named refuses nothing
        priced_gas = await node.estimate_gas(_at_price(free, price), epoch)
        affordable = Gas((sender.balance - free.value) // price)
        if gas <= affordable:
            return min(gas, priced_gas)
        # Only payments may lower the estimate. A wallet that merely lacks ether may be funded later.
        bounded_gas = await node.estimate_gas(free._replace(gas_limit=affordable), epoch)
        if _is_clearly_below(priced_gas, bounded_gas):
            return priced_gas
    return gas


async def estimate_regardless_of_funds(node: Node, priced: CallMessage, epoch: Epoch) -> Gas:
    """Estimate the gas of `priced`, whose price the node has chosen, even if its sender can't pay for the gas yet.
    Raises Rejected.
    """
    try:
        outcome: Gas | Rejected = await node.estimate_gas(priced, epoch)
    except Rejected as error:
        outcome = error.with_traceback(None)  # or it would form a cycle with this frame
    sender = await node.account(priced.sender, epoch)  # the estimate has fetched it
    balance = sender.balance if sender else 0
    most = rules_in_force(node.head().next_rules, node.first_rules).transaction_gas_limit
    plenty = min(most, priced.gas_limit)
    fee = plenty * priced.max_fee_per_gas
    is_short = priced.value <= balance < priced.value + fee
    if not isinstance(outcome, Rejected):
        if is_short and outcome != TRANSACTION_GAS and not is_wallet(priced, sender):
            with suppress(Rejected):
                funded_gas = await node.estimate_gas(_with_balance(priced, balance + fee), epoch)
                # No funding satisfies a contract that burns whatever it gets.
                if _is_clearly_below(funded_gas, plenty):
                    return max(outcome, funded_gas)
        return outcome
    free = _at_price(priced, 0)
    if is_short:
        if is_wallet(priced, sender):
            # This raises if the wallet's own ether can't cover its payments.
            await node.estimate_gas(free, epoch)
        try:
            return await node.estimate_gas(_with_balance(priced, balance + fee), epoch)
        except Rejected as error:
            outcome = error.with_traceback(None)
    if isinstance(outcome, CallFailed | ExecutionReverted):
        raise outcome
    # The fee cap may wait for the base fee to fall.
    return await node.estimate_gas(free, epoch)


def _is_clearly_below(gas: int, other_gas: int) -> bool:
    """Return whether `gas` is below `other_gas` by more than the estimate's tolerance and the 64ths that a few calls
    keep back.
    """
    return gas < other_gas * (1 - 4 * TOLERANCE)


def _at_price(request: CallMessage, price: int) -> CallMessage:
    return request._replace(max_fee_per_gas=Wei(price), max_priority_fee_per_gas=Wei(price))


def _with_balance(request: CallMessage, balance: int) -> CallMessage:
    sender = AccountOverride(request.sender, balance=to_amount(min(balance, WORD_MAX)))
    return request._replace(overrides=replace(request.overrides, accounts=(sender,)))
