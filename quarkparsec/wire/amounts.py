"""Amounts of wei in messages: big-endian bytes, because msgpack's integers end at 2^64 wei, or 18 ether."""

from typing import Annotated, NewType

from msgspec import Meta

from quarkparsec.types import Wei

Amount = NewType("Amount", bytes)
"""Wei as big-endian bytes, at most 32."""

AmountField = Annotated[Amount, Meta(max_length=32)]


def to_amount(wei: int) -> Amount:
    """Encode an amount of wei."""
    return Amount(wei.to_bytes((wei.bit_length() + 7) >> 3, "big"))


def from_amount(amount: bytes) -> Wei:
    """Decode an amount of wei."""
    return Wei(int.from_bytes(amount, "big"))
