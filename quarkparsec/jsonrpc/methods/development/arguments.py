"""Arguments as hardhat, foundry, ethers and viem send them: numbers in JSON or as quantities, words of any length."""

from typing import Any, Final, NamedTuple

from quarkparsec.codec.json_text import read_typed_json
from quarkparsec.errors import InvalidInput, malformed_as
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.call import parse_loose_count, unpadded
from quarkparsec.jsonrpc.arguments.scalars import (
    parse_hash,
    parse_recipient,
    parse_uint64,
    parse_uint256,
)
from quarkparsec.jsonrpc.methods.development.typed_data import hash_typed_data
from quarkparsec.limits import CHOSEN_TIME_S_MAX
from quarkparsec.types import Hash32

_SECONDS_MAX: Final = 10**12
"""A greater time is in milliseconds. As those, it is in 2001; as seconds, in 30,000 years."""


class Mining(NamedTuple):
    """The argument of evm_mine."""

    blocks: int = 1
    timestamp: int | None = None


def parse_number(value: object) -> int:
    """Read a number of blocks, or a time in seconds or milliseconds."""
    number = parse_loose_count(value)
    if number >= CHOSEN_TIME_S_MAX:
        raise InvalidInput("the number is too large")
    return number


def parse_moment_ms(value: object) -> int:
    """Read a time since 1970, and return its milliseconds. Ganache's users send those, and anvil's seconds."""
    number = parse_number(value)
    return number if number > _SECONDS_MAX else 1_000 * number


def parse_interval(value: object) -> int:
    """Read milliseconds, or the least and the most of them. The chain has no randomness, so it takes their mean."""
    if type(value) is not list:
        return parse_number(value)
    bounds = [parse_number(bound) for bound in value]
    if len(bounds) != 2 or bounds[0] > bounds[1]:
        raise InvalidInput("expected the shortest and the longest interval")
    return (sum(bounds) + 1) // 2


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
    with malformed_as(InvalidInput, "typed data"):
        return hash_typed_data(read_typed_json(value.encode(), object))


def parse_wei(value: object) -> int:
    """Read an amount of wei, or another word."""
    return parse_uint256(unpadded(hex(value) if type(value) is int else value))


def parse_reset(value: object) -> None:
    """Read the argument of hardhat_reset: forks of other chains can't be made."""
    if _object(value).get("forking") is not None:
        raise InvalidInput("this chain can't fork another one")


def parse_nonce(value: object) -> int:
    """Read a nonce."""
    return parse_uint64(hex(parse_wei(value)))


def _object(value: object) -> dict[str, Any]:
    if type(value) is not dict:
        raise InvalidInput("expected an object")
    return value


ADDRESS: Final = Argument("address", parse_recipient)
HASH: Final = Argument("transaction hash", parse_hash)
