"""Transactions that the node completes and signs, as hardhat's tools expect.

With automine, a transaction is in a block when the answer comes. If it has failed, eth_sendTransaction answers with
the reason, as hardhat's node does. One without a gas limit that would fail isn't mined, because its estimate fails.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, Final

from quarkparsec.chain.envelopes import Sign, seal
from quarkparsec.chain.impersonation import impersonated_in, stand_in_for
from quarkparsec.chain.rules import rules_in_force
from quarkparsec.chain.signer import Unsigned
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.signatures import sign
from quarkparsec.errors import NeedsMoreGas, Rejected, WouldFail
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import BLOCK, BlockReference, Tag, resolve_state
from quarkparsec.jsonrpc.arguments.call import Sending, parse_sending
from quarkparsec.jsonrpc.call_errors import CallFailed, ExecutionReverted
from quarkparsec.jsonrpc.estimates import estimate_regardless_of_funds, is_wallet
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.methods.development.next_block import usual_price, usual_tip
from quarkparsec.jsonrpc.methods.development.signing import keys
from quarkparsec.jsonrpc.methods.eth import call, fill, state, transactions
from quarkparsec.jsonrpc.node import DevApi
from quarkparsec.jsonrpc.views.transaction import pending_transaction_view
from quarkparsec.shard.queries.accounts import ReadAccount, ReadCode
from quarkparsec.state.account import Account, delegate_of
from quarkparsec.types import Epoch, Gas, Hash32, Recipient, Wei
from quarkparsec.wire.development import RequireSuccess


async def send_transaction(dev_api: DevApi, sending: Sending) -> str:
    """Sign a transaction of a development account, or send one for an impersonated account."""
    async with dev_api.signing_lock:
        try:
            raw = await _send(dev_api, sending, may_skip_estimate=True)
        except WouldFail:
            raw = await _send(dev_api, sending, may_skip_estimate=False)
    if (failure := await dev_api.failure(Hash32(keccak(raw)))) is not None:
        raise failure
    return data(keccak(raw))


async def sign_transaction(dev_api: DevApi, sending: Sending) -> dict[str, Any]:
    """Sign a transaction as eth_sendTransaction does, without sending it: `raw`, and its fields in `tx`."""
    raw, _ = await _complete(dev_api, sending, may_skip_estimate=False)
    transaction = decode_transaction(raw, impersonated_in(raw))
    return {"raw": data(raw), "tx": pending_transaction_view(transaction)}


async def estimate_gas(dev_api: DevApi, client: Client, *arguments: Any) -> str:
    """The lowest gas limit with which a transaction would do all its work in the next block."""
    with _out_of_gas_with_data():
        return await call.estimate_gas(
            dev_api, client, *arguments, quote_price=partial(usual_price, dev_api)
        )


async def fill_transaction(dev_api: DevApi, client: Client, sending: Sending) -> dict[str, Any]:
    """Choose the nonce, the gas and the fees that a transaction lacks, after the pending block."""
    request = sending.call.request._replace(sender=sender_of(sending))
    sending = sending._replace(call=sending.call._replace(request=request), has_sender=True)
    nonce = await get_transaction_count(dev_api, request.sender, Tag.PENDING)
    tip = await usual_tip(dev_api, (await dev_api.next_plan()).base_fee)
    with _out_of_gas_with_data():
        return await fill.filled(dev_api, client, sending, int(nonce, 16), tip)


async def get_transaction_count(
    dev_api: DevApi, recipient: Recipient, block: BlockReference
) -> str:
    """The nonce of an account; with "pending", after its waiting transactions and the pending block."""
    if block is not Tag.PENDING:
        return await state.get_transaction_count(dev_api, recipient, block)
    nonce = await dev_api.pending_nonce(recipient)
    if (
        pending := await dev_api.pending_block()
    ) is not None:  # creations and authorizations count, too
        account = await dev_api.request(ReadAccount(recipient, pending.number))
        nonce = max(nonce, account.nonce if account else 0)
    return quantity(nonce)


async def _send(dev_api: DevApi, sending: Sending, *, may_skip_estimate: bool) -> bytes:
    raw, has_skipped = await _complete(dev_api, sending, may_skip_estimate=may_skip_estimate)
    if has_skipped:
        await dev_api.order(RequireSuccess(keccak(raw)))
    await transactions.send_raw_transaction(dev_api, raw)
    return raw


async def _complete(
    dev_api: DevApi, sending: Sending, *, may_skip_estimate: bool
) -> tuple[bytes, bool]:
    """Fill in and sign `sending`. Return the raw transaction, and whether its gas estimate was skipped."""
    nonce, gas_limit, sender = sending.call.nonce, sending.call.gas_limit, sender_of(sending)
    account = await dev_api.request(ReadAccount(sender, dev_api.head().number))
    signer, plan = await signer_of(dev_api, sending, account), await dev_api.next_plan()
    tip, fee_cap = await fees_of(dev_api, sending, plan.base_fee)
    skips = False
    if gas_limit is None:
        # A block of its own has room for the most gas. That saves an estimate, which costs several runs.
        gas_limit = rules_in_force(plan.rules, dev_api.first_rules).transaction_gas_limit
        can_pay = can_afford(sending, account, gas_limit * fee_cap) and not is_wallet(
            sending.call.request, account
        )
        skips = may_skip_estimate and can_pay and (await dev_api.settings()).at_once
        if not skips:
            epoch = await resolve_state(dev_api, Tag.PENDING)
            gas_limit = await estimate_after(dev_api, sending, epoch, (tip, fee_cap))
    if nonce is None:
        nonce = await dev_api.pending_nonce(sender)
    return signer(nonce, tip, fee_cap, gas_limit), skips


def can_afford(sending: Sending, account: Account | None, fee: int) -> bool:
    """Return whether the sender's `account` can pay `fee` besides the value of `sending`."""
    return account is not None and fee + sending.call.request.value <= account.balance


def sender_of(sending: Sending) -> Recipient:
    """Return the sender of `sending`, by default the first development account."""
    return sending.call.request.sender if sending.has_sender else next(iter(keys()))


async def signer_of(
    dev_api: DevApi, sending: Sending, account: Account | None
) -> Callable[[int, int, int, int], bytes]:
    """Return a function that signs `sending`, given a nonce, a priority fee, a fee cap and a gas limit. Raises
    Rejected.
    """
    call.check_chain_id(dev_api, sending.call)
    request, signer = sending.call.request, await _signer(dev_api, sender_of(sending), account)

    def signed(nonce: int, tip: int, fee_cap: int, gas_limit: int) -> bytes:
        content = request.to, request.value, request.data, request.access_list
        unsigned = Unsigned(dev_api.chain_id, nonce, tip, fee_cap, gas_limit, *content)
        return seal(sending.type, unsigned, request.authorizations, signer)

    return signed


async def estimate_after(
    dev_api: DevApi, sending: Sending, epoch: Epoch, fees: tuple[int, int]
) -> Gas:
    """Estimate the gas of `sending` after `epoch`. `fees` are its priority fee and fee cap. Raises Rejected."""
    free = sending.call.request._replace(
        sender=sender_of(sending), max_fee_per_gas=Wei(0), max_priority_fee_per_gas=Wei(0)
    )
    tip, fee_cap = fees
    priced = free._replace(max_fee_per_gas=Wei(fee_cap), max_priority_fee_per_gas=Wei(tip))
    try:
        with _out_of_gas_with_data():
            return await estimate_regardless_of_funds(dev_api, priced, epoch)
    except CallFailed, ExecutionReverted:
        with suppress(Rejected):  # only a call prints what the contract tells console.log
            await dev_api.call(free, epoch, is_next=True)
        raise


@contextmanager
def _out_of_gas_with_data() -> Iterator[None]:
    """Give an out-of-gas error empty data. Hardhat's matchers need data in the error of every failed execution."""
    try:
        yield
    except NeedsMoreGas as refusal:
        raise CallFailed(str(refusal), has_data=True) from refusal


async def fees_of(dev_api: DevApi, sending: Sending, base_fee: Wei) -> tuple[int, int]:
    """Return the priority fee and the fee cap of `sending`, with defaults for a block with `base_fee`."""
    return sending.fees(base_fee, await usual_tip(dev_api, base_fee) if sending.tip is None else 0)


async def _signer(dev_api: DevApi, sender: Recipient, account: Account | None) -> Sign:
    """Return the signing function of `sender`: with its key, or a placeholder signature if it is impersonated. Raises
    Rejected.

    A development account that was given code is impersonated, because its signature doesn't count (EIP-3607).
    """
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
    placeholder = stand_in_for(await dev_api.address(sender))
    return lambda _: placeholder


_NONCE: Final = next(
    method for method in state.METHODS if method.run is state.get_transaction_count
)
_SENDING: Final = (Argument("transaction", parse_sending),)
_AT_PENDING: Final = tuple(
    [
        argument._replace(default=Tag.PENDING) if argument is BLOCK else argument
        for argument in call.ARGUMENTS
    ]
)

METHODS: Final = (
    Method("eth_sendTransaction", send_transaction, _SENDING, Cost.EXECUTION),
    Method("eth_signTransaction", sign_transaction, _SENDING, Cost.EXECUTION),
    Method("eth_estimateGas", estimate_gas, _AT_PENDING, Cost.EXECUTION, sees_client=True),
    Method("eth_fillTransaction", fill_transaction, _SENDING, Cost.EXECUTION, sees_client=True),
    _NONCE._replace(run=get_transaction_count),
)
