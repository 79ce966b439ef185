"""Arguments as hardhat, foundry, ethers and viem send them: numbers in JSON or as quantities, words of any length."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

import msgspec

from quarkparsec.errors import MALFORMED, InvalidInput
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.call import CallObject, parse_call
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_count,
    parse_hash,
    parse_recipient,
    parse_uint64,
    parse_uint256,
)
from quarkparsec.jsonrpc.methods.development.typed_data import hash_typed_data
from quarkparsec.limits import CHOSEN_TIME_S_MAX
from quarkparsec.types import Hash32


class Sending(NamedTuple):
    """The transaction object of eth_sendTransaction. What is None is chosen here."""

    call: CallObject
    nonce: int | None
    gas_limit: int | None
    has_fees: bool
    has_sender: bool
    has_gas_price: bool
    """Whether it has the one price of the types before EIP-1559."""
    tip: int | None


class Mining(NamedTuple):
    """The argument of evm_mine."""

    blocks: int = 1
    timestamp: int | None = None


def parse_number(value: object) -> int:
    """Read a number of blocks, or a time in seconds or milliseconds."""
    number = parse_count(value)
    if number >= CHOSEN_TIME_S_MAX:
        raise InvalidInput("the number is too large")
    return number


def parse_sending(value: object) -> Sending:
    """Read the transaction object. Raises InvalidInput."""
    call = parse_call(value)
    members = _object(value)
    nonce, gas_limit = members.get("nonce"), members.get("gas")
    tip = members.get("maxPriorityFeePerGas")
    fees = members.get("gasPrice"), members.get("maxFeePerGas")
    return Sending(
        call,
        None if nonce is None else parse_uint64(nonce),
        None if gas_limit is None else parse_uint64(gas_limit),
        fees != (None, None),
        members.get("from") is not None,
        fees[0] is not None,
        None if tip is None else parse_uint256(tip),
    )


def parse_mining(value: object) -> Mining:
    """Read the time of the block, as hardhat sends it, or an object with `blocks` and `timestamp`, as for anvil."""
    if type(value) is not dict:
        return Mining(timestamp=parse_number(value))
    blocks, timestamp = value.get("blocks"), value.get("timestamp")
    return Mining(
        1 if blocks is None else parse_number(blocks),
        None if timestamp is None else parse_number(timestamp),
    )


def parse_snapshot(value: object) -> int:
    """Read the number of a snapshot. An unknown one isn't an error, and neither is one that can't exist."""
    try:
        return parse_number(value)
    except InvalidInput:
        return 0


def parse_typed_data(value: object) -> Hash32:
    """Read structured data, or the text of its JSON, and return what is to be signed."""
    if type(value) is not str:
        return hash_typed_data(value)
    try:
        return hash_typed_data(msgspec.json.decode(value))
    except MALFORMED as error:
        raise InvalidInput(f"typed data: {error}") from error


def parse_wei(value: object) -> int:
    """Read an amount of wei."""
    return parse_uint256(hex(value) if type(value) is int else value)


def parse_reset(value: object) -> None:
    """Read the argument of hardhat_reset: forks of other chains can't be made."""
    if _object(value).get("forking") is not None:
        raise InvalidInput("this chain can't fork another one")


def _object(value: object) -> dict[str, Any]:
    if type(value) is not dict:
        raise InvalidInput("expected an object")
    return value


ADDRESS: Final = Argument("address", parse_recipient)
HASH: Final = Argument("transaction hash", parse_hash)
