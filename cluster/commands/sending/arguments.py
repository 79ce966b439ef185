"""Types of command-line arguments: amounts, shard keys, addresses, data."""

import re
from fractions import Fraction
from typing import Final, NamedTuple

import click

from cluster.command_line.options import ValueType
from quarkparsec.codec.quantities import parse_data
from quarkparsec.crypto.checksum import is_mistyped
from quarkparsec.errors import InvalidInput
from quarkparsec.types import ADDRESS_BYTES, RECIPIENT_BYTES, Address, Recipient, ShardKey

_UNITS: Final = {"wei": 0, "gwei": 9, "ether": 18}
_AMOUNT: Final = re.compile(r"(\d+(?:\.\d+)?) *(wei|gwei|ether)?", re.ASCII)
_KEY: Final = re.compile(r"(?:0x)?([0-9a-fA-F]{1,8})", re.ASCII)


class Destination(NamedTuple):
    """The account that a transaction goes to, with its shard key if the user named it."""

    recipient: Recipient
    shard_key: ShardKey | None


class Amount(ValueType[int]):
    """An amount such as 5, 5wei, 2gwei or 1.5ether, converted to wei."""

    name = "amount"

    def convert(
        self, value: object, param: click.Parameter | None, ctx: click.Context | None
    ) -> int:
        if isinstance(value, int):
            return value
        match = _AMOUNT.fullmatch(str(value))
        if match is None:
            self.fail(f"{value} is not an amount such as 5, 2gwei or 1.5ether", param, ctx)
        wei: Fraction = Fraction(match[1]) * 10 ** _UNITS[match[2] or "wei"]
        if wei.denominator != 1:
            self.fail(f"{value} is not a whole number of wei", param, ctx)
        return int(wei)


class Key(ValueType[ShardKey]):
    """A shard key of up to eight hexadecimal digits."""

    name = "hex"

    def convert(
        self, value: object, param: click.Parameter | None, ctx: click.Context | None
    ) -> ShardKey:
        match = _KEY.fullmatch(str(value))
        if match is None:
            self.fail(f"{value} is not a shard key of up to 8 hexadecimal digits", param, ctx)
        return ShardKey(int(match[1], 16))


class Data(ValueType[bytes]):
    """Hexadecimal data such as 0x12ab, converted to bytes."""

    name = "hex"

    def convert(
        self, value: object, param: click.Parameter | None, ctx: click.Context | None
    ) -> bytes:
        try:
            return value if isinstance(value, bytes) else parse_data(value)
        except InvalidInput as error:
            self.fail(f"{value}: {error}", param, ctx)


class AddressOrRecipient(ValueType[Destination]):
    """An address: 0x and 40 digits, or 48 with the shard key."""

    name = "address"

    def convert(
        self, value: object, param: click.Parameter | None, ctx: click.Context | None
    ) -> Destination:
        try:
            given = parse_data(value)
        except InvalidInput as error:
            self.fail(f"{value}: {error}", param, ctx)
        if len(given) in (RECIPIENT_BYTES, ADDRESS_BYTES) and is_mistyped(str(value)[2:42]):
            self.fail(
                f"{value} has a wrong checksum (EIP-55), so it is probably mistyped", param, ctx
            )
        if len(given) == RECIPIENT_BYTES:
            return Destination(Recipient(given), None)
        if len(given) != ADDRESS_BYTES:
            reason = f"{value} has {len(given)} bytes; an address has 20, or 24 with its shard key"
            self.fail(reason, param, ctx)
        return Destination(*Address.decode(given))
