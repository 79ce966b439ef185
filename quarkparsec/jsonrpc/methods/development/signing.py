"""The development accounts, whose keys are public: the node signs messages with them, and impersonates others."""

from collections.abc import Mapping
from functools import cache
from typing import Any, Final

from quarkparsec.codec.quantities import data
from quarkparsec.crypto.mnemonic import TEST_ACCOUNTS, TEST_MNEMONIC, derive_keys, recipient_of
from quarkparsec.crypto.signatures import hash_message, sign_hash
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.scalars import parse_bool, parse_bytes
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.methods.development.arguments import (
    ADDRESS,
    parse_typed_data,
)
from quarkparsec.jsonrpc.node import DevApi
from quarkparsec.types import Hash32, Recipient
from quarkparsec.wire.development import Impersonate


@cache
def keys() -> Mapping[Recipient, bytes]:
    """Return the private keys of the development accounts, by address."""
    return {recipient_of(key): key for key in derive_keys(TEST_MNEMONIC, TEST_ACCOUNTS)}


async def accounts(_owner: DevApi) -> list[str]:
    """The development accounts."""
    return [data(recipient) for recipient in keys()]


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


async def stop_if_impersonating(dev_api: DevApi, recipient: Recipient) -> bool:
    """End the impersonation of an account. False if there was none."""
    is_impersonated = recipient in (await dev_api.settings()).impersonated
    return is_impersonated and await stop_impersonating(dev_api, recipient)


async def impersonate_all(dev_api: DevApi, is_allowed: bool) -> bool:
    """Choose whether all accounts are impersonated."""
    await dev_api.order(Impersonate(None, is_allowed))
    return True


_MESSAGE: Final = Argument("message", parse_bytes)
_ON: Final = Argument("on", parse_bool)
_TYPED: Final = Argument("typed data", parse_typed_data)

METHODS: Final = (
    Method("eth_accounts", accounts, (), Cost.MEMORY),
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
    Method("hardhat_stopImpersonatingAccount", stop_if_impersonating, (ADDRESS,), Cost.LOOKUP),
    Method("anvil_stopImpersonatingAccount", stop_impersonating, (ADDRESS,), Cost.LOOKUP),
    Method("anvil_autoImpersonateAccount", impersonate_all, (_ON,), Cost.LOOKUP),
)
