"""Transactions that the node completes and signs, as hardhat's tools expect.

With automine, a transaction is in a block when the answer comes. If it has failed, eth_sendTransaction answers with
the reason, as hardhat's node does.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from quarkparsec.chain.impersonation import impersonated_in, stand_in_for
from quarkparsec.chain.signer import Unsigned
from quarkparsec.chain.transaction import ACCESS_LIST, decode_transaction
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.signatures import sign
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import BLOCK, Tag, resolve_state
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.methods.development.arguments import Sending, parse_sending
from quarkparsec.jsonrpc.methods.development.envelopes import Sign, seal
from quarkparsec.jsonrpc.methods.development.next_block import usual_tip
from quarkparsec.jsonrpc.methods.development.signing import keys
from quarkparsec.jsonrpc.methods.eth import call, transactions
from quarkparsec.jsonrpc.node import DevApi
from quarkparsec.jsonrpc.views.transaction import pending_transaction_view
from quarkparsec.queries.accounts import ReadAccount, ReadCode, ReadPendingNonce
from quarkparsec.state.account import Account, delegate_of
from quarkparsec.types import Hash32, Recipient, Wei


async def send_transaction(dev_api: DevApi, sending: Sending) -> str:
    """Sign a transaction of a development account, or send one for an impersonated account."""
    async with dev_api.turn_to_sign:
        raw = await _complete(dev_api, sending, is_sent=True)
        sent = await transactions.send_raw_transaction(dev_api, raw)
    if (failure := await dev_api.failure(Hash32(keccak(raw)))) is not None:
        raise failure
    return sent


async def sign_transaction(dev_api: DevApi, sending: Sending) -> dict[str, Any]:
    """Sign a transaction as eth_sendTransaction does, without sending it: `raw`, and its members in `tx`."""
    raw = await _complete(dev_api, sending, is_sent=False)
    transaction = decode_transaction(raw, impersonated_in(raw))
    return {"raw": data(raw), "tx": pending_transaction_view(transaction)}


async def _complete(dev_api: DevApi, sending: Sending, *, is_sent: bool) -> bytes:
    """The transaction with what its sender has left out, signed."""
    call.check_chain_id(dev_api, sending.call)
    request, nonce, gas_limit = sending.call.request, sending.call.nonce, sending.call.gas_limit
    sender = request.sender if sending.has_sender else next(iter(keys()))
    account = await dev_api.request(ReadAccount(sender, dev_api.head().number))
    signer, plan = await _signer(dev_api, sender, account), await dev_api.next_plan()
    tip, fee_cap = await _fees(dev_api, sending, plan.base_fee)
    if gas_limit is None:
        # A block of its own has room for the most gas. That saves an estimate, which costs several runs.
        gas_limit = (plan.rules or dev_api.first_rules).transaction_gas_limit
        can_pay = account is not None and gas_limit * fee_cap + request.value <= account.balance
        if not (is_sent and can_pay and (await dev_api.settings()).at_once):
            epoch = await resolve_state(dev_api, Tag.PENDING)
            free = request._replace(
                sender=sender, max_fee_per_gas=Wei(0), max_priority_fee_per_gas=Wei(0)
            )
            gas_limit = await dev_api.estimate_gas(free, epoch)
    if nonce is None:
        nonce = await dev_api.request(ReadPendingNonce(sender))
    unsigned = Unsigned(
        dev_api.chain_id,
        nonce,
        tip,
        fee_cap,
        gas_limit,
        request.to,
        request.value,
        request.data,
        request.access_list,
    )
    return seal(sending.type, unsigned, request.authorizations, signer)


async def _fees(dev_api: DevApi, sending: Sending, base_fee: Wei) -> tuple[int, int]:
    """The priority fee and the fee cap."""
    tip, fee_cap = sending.tip, sending.fee_cap
    if tip is None:
        usual = await usual_tip(dev_api, base_fee)
        tip = usual if fee_cap is None else min(usual, fee_cap)
    if fee_cap is None:
        fee_cap = tip + (base_fee if sending.type <= ACCESS_LIST else 2 * base_fee)
    return tip, fee_cap


async def _signer(dev_api: DevApi, sender: Recipient, account: Account | None) -> Sign:
    """A development account that was given code is impersonated, because its signature doesn't count (EIP-3607)."""
    if (key := keys().get(sender)) is None:
        settings = await dev_api.settings()
        if not (settings.impersonates_all or sender in settings.impersonated):
            raise Rejected(
                f"unknown account {data(sender)}: the node has no key of it, and it isn't impersonated"
            )
    elif (
        account is None
        or not account.has_code
        or delegate_of(await dev_api.request(ReadCode(sender, dev_api.head().number)))
    ):
        return partial(sign, private_key=key)
    stand_in = stand_in_for(await dev_api.address(sender))
    return lambda _: stand_in


_SENDING: Final = (Argument("transaction", parse_sending),)
_AT_PENDING: Final = tuple(
    [each._replace(default=Tag.PENDING) if each is BLOCK else each for each in call.ARGUMENTS]
)

METHODS: Final = (
    Method("eth_sendTransaction", send_transaction, _SENDING, Cost.EXECUTION),
    Method("eth_signTransaction", sign_transaction, _SENDING, Cost.EXECUTION),
    Method("eth_estimateGas", call.estimate_gas, _AT_PENDING, Cost.EXECUTION, sees_client=True),
)
