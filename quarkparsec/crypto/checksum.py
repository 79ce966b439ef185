"""The checksum of an address, which is in the case of its letters (EIP-55)."""

from quarkparsec.crypto.keccak import keccak


def with_checksum(digits: str) -> str:
    """Return the 40 hexadecimal `digits` of an address in the mixed case of EIP-55."""
    lower = digits.lower()
    marks = zip(lower, keccak(lower.encode()).hex(), strict=False)
    return "".join(digit.upper() if mark >= "8" else digit for digit, mark in marks)


def is_mistyped(digits: str) -> bool:
    """Return whether the 40 `digits` of an address are in mixed case, but not in that of their checksum."""
    return digits not in (digits.lower(), digits.upper(), with_checksum(digits))
