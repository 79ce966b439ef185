"""The checksum of an address, which is in the case of its letters (EIP-55)."""

from __future__ import annotations

from quarkparsec.crypto.keccak import keccak


def with_checksum(digits: str) -> str:
    """The 40 digits of a recipient in mixed case."""
    lower = digits.lower()
    marks = zip(lower, keccak(lower.encode()).hex(), strict=False)
    return "".join(digit.upper() if mark >= "8" else digit for digit, mark in marks)


def is_mistyped(digits: str) -> bool:
    """Whether the 40 digits of a recipient are in mixed case, and that isn't their checksum."""
    return digits not in (digits.lower(), digits.upper(), with_checksum(digits))
