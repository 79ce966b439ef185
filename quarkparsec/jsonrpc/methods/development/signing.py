"""The development accounts, whose keys are public: the node signs with them, and sends what somebody else would sign.

Hardhat's tools leave the signing to the node. They expect that a transaction is in a block when the answer comes, and
often read its effects at once. So these methods wait for the block, unless blocks are only made on demand. If the
transaction has failed, eth_sendTransaction answers with the reason, as hardhat's node does.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any, Final

from quarkparsec.chain.fees import base_fee_after
from quarkparsec.chain.impersonation import impersonated_in, stand_in_for
from quarkparsec.chain.signer import Unsigned, wrap_dynamic_fee
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.crypto.mnemonic import TEST_ACCOUNTS, TEST_MNEMONIC, derive_keys, recipient_of
from quarkparsec.crypto.signatures import hash_message, sign_hash
from quarkparsec.errors import QuarkparsecError, Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.scalars import parse_bool, parse_bytes
from quarkparsec.jsonrpc.fees import TIP_MIN
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.methods.development.arguments import (
    ADDRESS,
    Sending,
    parse_sending,
    parse_typed_data,
)
from quarkparsec.jsonrpc.methods.development.envelopes import sign_as_asked
from quarkparsec.jsonrpc.methods.eth import transactions
from quarkparsec.jsonrpc.node import CallFailed, DevApi
from quarkparsec.jsonrpc.views.transaction import pending_transaction_view
from quarkparsec.queries.accounts import ReadCode, ReadPendingNonce
from quarkparsec.queries.blocks import MinedTransaction
from quarkparsec.state.account import delegate_of
from quarkparsec.types import Hash32, Recipient, Wei
from quarkparsec.wire.development import Impersonate


@cache
def keys() -> Mapping[Recipient, bytes]:
    """The private keys of the development accounts."""
    return {recipient_of(key): key for key in derive_keys(TEST_MNEMONIC, TEST_ACCOUNTS)}


async def accounts(_owner: DevApi) -> list[str]:
    """The development accounts."""
    return [data(recipient) for recipient in keys()]


# --- transactions


async def send_transaction(dev_api: DevApi, sending: Sending) -> str:
    """Sign a transaction of a development account, or send one for an impersonated account. Waits for its block."""
    async with dev_api.turn_to_sign:
        raw = await _complete(dev_api, sending)
        sent = await transactions.send_raw_transaction(dev_api, raw)
    await dev_api.until_mined(Hash32(keccak(raw)))
    found = await dev_api.find_transaction(Hash32(keccak(raw)))
    if isinstance(found, MinedTransaction) and not found.receipt.status:
        # Hardhat's tools don't estimate the gas first, and expect the reason here.
        request = sending.call.request._replace(sender=found.entry.sender)
        await dev_api.call(request, found.block.epoch)
        raise CallFailed(f"transaction {sent} failed")
    return sent


async def sign_transaction(dev_api: DevApi, sending: Sending) -> dict[str, Any]:
    """Sign a transaction as eth_sendTransaction does, without sending it: `raw`, and its members in `tx`."""
    raw = await _complete(dev_api, sending)
    transaction = decode_transaction(raw, impersonated_in(raw))
    return {"raw": data(raw), "tx": pending_transaction_view(transaction)}


async def send_raw_transaction(dev_api: DevApi, raw: bytes) -> str:
    """Send a signed transaction, and wait for its block."""
    (outcome,) = await send_raw_transactions(dev_api, [[raw]])
    if isinstance(outcome, QuarkparsecError):
        raise outcome
    return outcome


async def send_raw_transactions(
    dev_api: DevApi, arguments: Sequence[Sequence[bytes]]
) -> Sequence[str | QuarkparsecError]:
    """Send consecutive transactions of a batch."""
    outcomes = await transactions.send_raw_transactions(dev_api, arguments)
    for outcome in outcomes:
        if isinstance(outcome, str):
            await dev_api.until_mined(Hash32(bytes.fromhex(outcome[2:])))
    return outcomes


async def _complete(dev_api: DevApi, sending: Sending) -> bytes:
    """The transaction with what its sender has left out, signed."""
    request = sending.call.request
    sender = request.sender if sending.has_sender else next(iter(keys()))
    request = request._replace(sender=sender)
    head = dev_api.head()
    nonce, gas_limit = sending.nonce, sending.gas_limit
    if gas_limit is None:
        gas_limit = await dev_api.estimate_gas(request, head.number)
    if nonce is None:
        nonce = await dev_api.request(ReadPendingNonce(sender))
    tip, fee_cap = request.max_priority_fee_per_gas, request.max_fee_per_gas
    if not sending.has_fees:
        base_fee = base_fee_after(head)
        usual_tip = TIP_MIN if base_fee else 0
        tip = Wei(usual_tip if sending.tip is None else sending.tip)
        fee_cap = Wei(2 * base_fee + tip)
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
    return await _signed(dev_api, sending, unsigned, sender)


async def _signed(
    dev_api: DevApi, sending: Sending, unsigned: Unsigned, sender: Recipient
) -> bytes:
    """A development account that was given code is impersonated, because its signature doesn't count (EIP-3607)."""
    authorizations = sending.call.request.authorizations
    if sender in keys():
        code = await dev_api.request(ReadCode(sender, dev_api.head().number))
        if not code or delegate_of(code) is not None:
            return sign_as_asked(
                unsigned, authorizations, keys()[sender], has_gas_price=sending.has_gas_price
            )
    settings = await dev_api.settings()
    if not (sender in keys() or settings.impersonates_all or sender in settings.impersonated):
        raise Rejected(
            f"unknown account {data(sender)}: the node has no key of it, and it isn't impersonated"
        )
    if authorizations:
        raise Rejected("an impersonated account can't send an authorizationList")
    return wrap_dynamic_fee(unsigned, stand_in_for(await dev_api.address(sender)))


# --- messages


async def eth_sign(_owner: DevApi, recipient: Recipient, message: bytes) -> str:
    """Sign a message with the key of a development account (EIP-191)."""
    return _sign(recipient, hash_message(message))


async def personal_sign(
    dev_api: DevApi, message: bytes, recipient: Recipient, _password: Any
) -> str:
    """Sign a message with the key of a development account (EIP-191)."""
    return await eth_sign(dev_api, recipient, message)


async def sign_typed_data(_owner: DevApi, recipient: Recipient, message_hash: Hash32) -> str:
    """Sign structured data with the key of a development account (EIP-712)."""
    return _sign(recipient, message_hash)


def _sign(recipient: Recipient, message_hash: Hash32) -> str:
    key = keys().get(recipient)
    if key is None:
        raise Rejected(f"unknown account {data(recipient)}: the node has no key of it")
    return data(sign_hash(message_hash, key))


# --- impersonation


async def begin_to_impersonate(dev_api: DevApi, recipient: Recipient) -> bool:
    """Send transactions of an account without its key."""
    await dev_api.order(Impersonate(recipient, True))
    return True


async def stop_impersonating(dev_api: DevApi, recipient: Recipient) -> bool:
    """End the impersonation of an account."""
    await dev_api.order(Impersonate(recipient, False))
    return True


async def impersonate_all(dev_api: DevApi, is_allowed: bool) -> bool:
    """Choose whether all accounts are impersonated."""
    await dev_api.order(Impersonate(None, is_allowed))
    return True


_MESSAGE: Final = Argument("message", parse_bytes)
_ON: Final = Argument("on", parse_bool)
_TYPED: Final = Argument("typed data", parse_typed_data)

METHODS: Final = (
    Method("eth_accounts", accounts, (), Cost.MEMORY),
    Method(
        "eth_sendTransaction",
        send_transaction,
        (Argument("transaction", parse_sending),),
        Cost.EXECUTION,
    ),
    Method(
        "eth_sendRawTransaction",
        send_raw_transaction,
        (Argument("signed transaction", parse_bytes),),
        Cost.SUBMIT,
        run_many=send_raw_transactions,
    ),
    Method(
        "eth_signTransaction",
        sign_transaction,
        (Argument("transaction", parse_sending),),
        Cost.EXECUTION,
    ),
    Method("eth_sign", eth_sign, (ADDRESS, _MESSAGE), Cost.SUBMIT),
    Method(
        "personal_sign",
        personal_sign,
        (_MESSAGE, ADDRESS, Argument("password", str, None)),
        Cost.SUBMIT,
    ),
    Method("eth_signTypedData", sign_typed_data, (ADDRESS, _TYPED), Cost.SUBMIT),
    Method("eth_signTypedData_v4", sign_typed_data, (ADDRESS, _TYPED), Cost.SUBMIT),
    Method("hardhat_impersonateAccount", begin_to_impersonate, (ADDRESS,), Cost.LOOKUP),
    Method("anvil_impersonateAccount", begin_to_impersonate, (ADDRESS,), Cost.LOOKUP),
    Method("hardhat_stopImpersonatingAccount", stop_impersonating, (ADDRESS,), Cost.LOOKUP),
    Method("anvil_stopImpersonatingAccount", stop_impersonating, (ADDRESS,), Cost.LOOKUP),
    Method("anvil_autoImpersonateAccount", impersonate_all, (_ON,), Cost.LOOKUP),
)
