"""The users and the tiny contracts of these tests, and how a user signs."""

from typing import Any

import rlp
from eth_account import Account as Wallet

from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import Recipient, ShardKey
from tests.jsonrpc.headers import GWEI, SHARD_COUNT
from tests.runners.assembler import assemble

CHAIN_ID = 20803
KEY = ShardKey(0x0A0B0C0D)
"""A key of shard 1 that is nobody's home."""

ALICE = Wallet.from_key(keccak(b"alice"))
"""Begins with one ether."""
BOB = Recipient(b"\xb0" * 20)
"""Begins with nothing, in shard 0."""
CAROL = Wallet.from_key(keccak(b"carol"))
"""Has one ether and nonce 3 under KEY."""

TOKENS = [Recipient(b"\x70" * 19 + bytes([0x70 + shard_id])) for shard_id in range(SHARD_COUNT)]
"""One in each shard. Each logs a transfer to Bob for every word of its input, and returns its slot 2, which is 7."""
TOKEN = TOKENS[0]
PLACED = Recipient(b"\x40" * 20)
"""Another such token, with 1 wei, under KEY."""
RELAY = Recipient(b"\x33" * 20)
"""Calls TOKEN with its own input, from shard 3."""
REFUSER = Recipient(b"\x22" * 20)
"""Reverts with its input, in shard 2."""
CREATED = Recipient(keccak(rlp.encode([bytes.fromhex(ALICE.address[2:]), 1]))[12:])
"""The address of a contract that Alice creates with nonce 1."""

TRANSFER = keccak(b"Transfer(address,address,uint256)")
TOKEN_CODE = assemble(
    "0 JUMPDEST DUP1 CALLDATASIZE GT 20 JUMPI 2 SLOAD 0 MSTORE 32 0 RETURN "
    f"JUMPDEST DUP1 CALLDATALOAD 0 MSTORE 0x{BOB.hex()} 0 0x{TRANSFER.hex()} 32 0 LOG3 32 ADD 2 JUMP"
)
RELAY_CODE = assemble(
    f"CALLDATASIZE 0 0 CALLDATACOPY 0 0 CALLDATASIZE 0 0 0x{TOKEN.hex()} GAS CALL"
)
REFUSER_CODE = assemble("CALLDATASIZE 0 0 CALLDATACOPY CALLDATASIZE 0 REVERT")

READ_GAS = 21_000 + 2_100 + 43
"""The gas of a call to a token without input: the transaction, a cold slot, and 13 cheap instructions."""


def text(raw: bytes) -> str:
    return "0x" + raw.hex()


def hash_of(raw: bytes) -> str:
    return text(keccak(raw))


def words(*numbers: int) -> bytes:
    return b"".join(number.to_bytes(32, "big") for number in numbers)


def reason(message: str) -> bytes:
    """What Solidity's `revert(message)` reverts with."""
    return bytes.fromhex("08c379a0") + words(32, len(message)) + message.encode().ljust(32, b"\0")


def computing(program: str) -> dict[str, str]:
    """A call that returns the word that `program` leaves on the stack."""
    return {"data": text(assemble(f"{program} 0 MSTORE 32 0 RETURN"))}


def sign(sender: Any = ALICE, **fields: Any) -> bytes:
    """A transaction; of type 2, with 1 wei for Bob, unless `fields` say otherwise. None leaves a field out."""
    transaction: dict[str, Any] = {"chainId": CHAIN_ID, "to": BOB, "gas": 21_000, "nonce": 0}
    transaction |= {"value": 1, "maxFeePerGas": 10 * GWEI, "maxPriorityFeePerGas": 2 * GWEI}
    if "gasPrice" in fields:
        del transaction["maxFeePerGas"], transaction["maxPriorityFeePerGas"]
    transaction |= fields
    optional = {name: value for name, value in transaction.items() if value is not None}
    return bytes(sender.sign_transaction(optional).raw_transaction)


def sign_call(nonce: int, to: bytes, data: bytes, **fields: Any) -> bytes:
    """A call of Alice's, without value and with plenty of gas."""
    return sign(nonce=nonce, to=to, data=data, value=0, gas=1_000_000, **fields)
