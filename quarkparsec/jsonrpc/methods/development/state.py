"""Changes of accounts, wherever they live. They make no block (`development.amendments`)."""

from typing import Any, Final

from quarkparsec.codec.rlp import scalar_bytes
from quarkparsec.errors import Rejected
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.scalars import parse_bytes, parse_slot
from quarkparsec.jsonrpc.method import Cost, Method
from quarkparsec.jsonrpc.methods.development.arguments import ADDRESS, parse_nonce, parse_wei
from quarkparsec.jsonrpc.node import DevApi
from quarkparsec.types import Recipient, Slot
from quarkparsec.wire.development import AccountChange, ChangeAccount


async def set_balance(dev_api: DevApi, recipient: Recipient, balance: int) -> bool:
    """Set the balance of an account. The supply changes with it."""
    return await _change(dev_api, recipient, balance=scalar_bytes(balance))


async def set_nonce(dev_api: DevApi, recipient: Recipient, nonce: int) -> bool:
    """Set the nonce of an account. It can't go down, as in hardhat's node."""
    present = await dev_api.pending_nonce(recipient)
    if nonce < present:
        raise Rejected(
            f"New nonce ({nonce}) must not be smaller than the existing nonce ({present})"
        )
    return await _change(dev_api, recipient, nonce=nonce)


async def set_code(dev_api: DevApi, recipient: Recipient, code: bytes) -> bool:
    """Set the code of an account, which keeps its storage."""
    return await _change(dev_api, recipient, code=code)


async def set_storage_at(dev_api: DevApi, recipient: Recipient, slot: Slot, word: Slot) -> bool:
    """Set a word in the storage of an account."""
    words = ((slot, scalar_bytes(int.from_bytes(word, "big"))),)
    return await _change(dev_api, recipient, words=words)


async def _change(dev_api: DevApi, recipient: Recipient, **values: Any) -> bool:
    _, shard_key = await dev_api.address(recipient)
    await dev_api.order(ChangeAccount(AccountChange(recipient, shard_key, **values)))
    return True


_BALANCE: Final = Argument("balance", parse_wei)
_NONCE: Final = Argument("nonce", parse_nonce)
_CODE: Final = Argument("code", parse_bytes)
_WORD: Final = Argument("slot", parse_slot), Argument("word", parse_slot)

METHODS: Final = (
    Method("hardhat_setBalance", set_balance, (ADDRESS, _BALANCE), Cost.BLOCK),
    Method("anvil_setBalance", set_balance, (ADDRESS, _BALANCE), Cost.BLOCK),
    Method("hardhat_setNonce", set_nonce, (ADDRESS, _NONCE), Cost.BLOCK),
    Method("anvil_setNonce", set_nonce, (ADDRESS, _NONCE), Cost.BLOCK),
    Method("hardhat_setCode", set_code, (ADDRESS, _CODE), Cost.BLOCK),
    Method("anvil_setCode", set_code, (ADDRESS, _CODE), Cost.BLOCK),
    Method("hardhat_setStorageAt", set_storage_at, (ADDRESS, *_WORD), Cost.BLOCK),
    Method("anvil_setStorageAt", set_storage_at, (ADDRESS, *_WORD), Cost.BLOCK),
)
