"""Single values: numbers, bytes, switches, and the names of slaves and hosts.

`codec.quantities` decides which numbers and bytes are accepted. This module only explains a refusal, with geth's
messages (common/hexutil).
"""

import re
from typing import Final

from quarkparsec.chain.creation import KEY_CHOICES, KeyChoice
from quarkparsec.codec import quantities
from quarkparsec.errors import InvalidInput
from quarkparsec.jsonrpc.rpc_error import invalid_params
from quarkparsec.types import ADDRESS_BYTES, RECIPIENT_BYTES, Address, Hash32, Recipient, Slot

_PORT_MAX: Final = 65_535

_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}")
"""The name of a slave, which is also that of its folder."""
_HOST: Final = re.compile(r"[A-Za-z0-9:][A-Za-z0-9:.%-]{0,252}")
"""A DNS name, or an IPv4 or IPv6 address."""

_DIGITS: Final = re.compile(r"[0-9a-fA-F]*", re.ASCII)
_SLOT: Final = re.compile(r"0x[0-9a-fA-F]*", re.ASCII)
_SLOT_TEXT_MAX: Final = 66
_SHOWN_MAX: Final = 80
"""Characters of a refused value that are shown in the message."""


def parse_bool(value: object) -> bool:
    """Read true or false."""
    if type(value) is not bool:
        raise InvalidInput("expected true or false")
    return value


def parse_json(value: object) -> object:
    """Return `value` unparsed, for a method that interprets it according to its other arguments."""
    return value


def parse_text(value: object) -> str:
    """Read a string."""
    if type(value) is not str:
        raise InvalidInput("expected a string")
    return value


def parse_uint64(value: object) -> int:
    """Read a quantity below 2^64."""
    return _parse_quantity(value, 64)


def parse_uint256(value: object) -> int:
    """Read a quantity below 2^256."""
    return _parse_quantity(value, 256)


def parse_count(value: object, bits: int = 64) -> int:
    """Read a quantity that some wallets send as a JSON number."""
    if type(value) is int and value >= 0:
        return value
    if type(value) in (int, float):
        raise InvalidInput(f"expected a whole number that isn't negative, not {value}")
    return _parse_quantity(value, bits)


def parse_bytes(value: object) -> bytes:
    """Read any number of bytes."""
    try:
        return quantities.parse_data(value)
    except InvalidInput:
        digits = _digits(value)
        reason = "hex string of odd length" if len(digits) % 2 else "invalid hex string"
        raise InvalidInput(reason) from None


def parse_recipient(value: object) -> Recipient:
    """Read a 20-byte address, in upper or lower case. EIP-55 checksums aren't checked."""
    return Recipient(_parse_fixed(value, RECIPIENT_BYTES))


def parse_address(value: object) -> Address:
    """Read a 24-byte address: recipient and shard key."""
    return Address.decode(_parse_fixed(value, ADDRESS_BYTES))


def parse_hash(value: object) -> Hash32:
    """Read 32 bytes."""
    return Hash32(_parse_fixed(value, 32))


def parse_index_or_hash(value: object) -> int | Hash32:
    """Read the index of a transaction or, as many versions of Remix send, its hash."""
    is_hash = type(value) is str and len(value) == len("0x") + 2 * 32
    return parse_hash(value) if is_hash else parse_count(value)


def parse_slot(value: object) -> Slot:
    """Read a storage key of up to 64 digits, as a number. Like geth, it raises RpcError."""
    if type(value) is not str:
        raise InvalidInput("expected a hex string")
    if len(value) > _SLOT_TEXT_MAX:
        shown = value[:_SHOWN_MAX]
        raise invalid_params(f'storage key too long (want at most 32 bytes): "{shown}"')
    if not _SLOT.fullmatch(value):
        raise invalid_params(f'invalid hex in storage key: "{value}"')
    return Slot(int(value[2:] or "0", 16).to_bytes(32, "big"))


def parse_key_choice(value: object) -> KeyChoice:
    """Read how a shard key is chosen."""
    for choice in KEY_CHOICES:
        if value == choice:
            return choice
    raise InvalidInput(f"expected one of {', '.join(KEY_CHOICES)}")


def parse_slave_name(value: object) -> str:
    """Read the name of a slave."""
    if type(value) is not str or _NAME.fullmatch(value) is None:
        raise InvalidInput("a slave's name has letters, digits, dots, dashes and underscores")
    return value


def parse_host(value: object) -> str:
    """Read a host name or an IP address."""
    if type(value) is not str or _HOST.fullmatch(value) is None:
        raise InvalidInput("expected a host name or an IP address")
    return value


def parse_port(value: object) -> int:
    """Read a TCP port."""
    port = parse_count(value)
    if not 1 <= port <= _PORT_MAX:
        raise InvalidInput(f"a port is a number from 1 to {_PORT_MAX}")
    return port


def _parse_quantity(value: object, bits: int) -> int:
    try:
        return quantities.parse_quantity(value, bits=bits)
    except InvalidInput:
        raise InvalidInput(_why_no_quantity(_digits(value), bits)) from None


def _why_no_quantity(digits: str, bits: int) -> str:
    if not digits:
        return 'hex string "0x"'
    if not _DIGITS.fullmatch(digits):
        return "invalid hex string"
    if digits[0] == "0":
        return "hex number with leading zero digits"
    return f"hex number > {bits} bits"


def _parse_fixed(value: object, size: int) -> bytes:
    try:
        return quantities.parse_data(value, size=size)
    except InvalidInput:
        digits = _digits(value)
        reason = f"hex string has length {len(digits)}, want {2 * size}"
        raise InvalidInput(reason if len(digits) != 2 * size else "invalid hex string") from None


def _digits(value: object) -> str:
    """Return the digits of `value` after its 0x prefix. Raises InvalidInput if it has no such prefix."""
    if type(value) is not str:
        raise InvalidInput("expected a hex string")
    if not value:
        raise InvalidInput("empty hex string")
    if value[:2] != "0x":
        raise InvalidInput("hex string without 0x prefix")
    return value[2:]
