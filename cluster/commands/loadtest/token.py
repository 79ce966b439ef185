"""The ERC-20 of token.sol: its code and the calls that the load test makes.

token.json is token.sol as solc compiled it, so it needs no compiler.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from quarkparsec.codec.json_text import read_json
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import Recipient

_ARTIFACT: Final = read_json(Path(__file__).with_name("token.json").read_bytes())

CREATION_CODE: Final = bytes.fromhex(_ARTIFACT["bytecode"].removeprefix("0x"))
"""The data of the transaction that creates a token; its sender becomes the owner."""

DEPLOY_GAS: Final = 1_000_000
TRANSFER_GAS: Final = 60_000
"""The gas limit of a transfer. One to a new holder takes about 52,000."""

MINT_GAS_PER_HOLDER: Final = 30_000
MINT_GAS: Final = 80_000
"""The base gas of a mint, to which `MINT_GAS_PER_HOLDER` is added for each holder."""

_TRANSFER: Final = keccak(b"transfer(address,uint256)")[:4]
_MINT: Final = keccak(b"mint(address[],uint256)")[:4]
_BALANCE: Final = keccak(b"balanceOf(address)")[:4]


def transfer_call(to: Recipient, value: int) -> bytes:
    """Encode a call that transfers `value` units from the sender to `to`."""
    return _TRANSFER + _word(to) + value.to_bytes(32, "big")


def balance_call(holder: Recipient) -> bytes:
    """Encode a call of `balanceOf(holder)`."""
    return _BALANCE + _word(holder)


def mint_call(holders: Sequence[Recipient], value: int) -> bytes:
    """Encode the owner's call that mints `value` units for each of `holders`."""
    head = _MINT + (64).to_bytes(32, "big") + value.to_bytes(32, "big")
    return head + len(holders).to_bytes(32, "big") + b"".join(map(_word, holders))


def mint_gas(holders: int) -> int:
    """Return the gas limit for a mint to this number of `holders`."""
    return MINT_GAS + holders * MINT_GAS_PER_HOLDER


def _word(recipient: Recipient) -> bytes:
    return recipient.rjust(32, b"\0")
