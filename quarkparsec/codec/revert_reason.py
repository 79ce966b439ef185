"""Decodes revert reasons, in geth's wording (accounts/abi: UnpackRevert), because libraries show them.

Solidity encodes the reason as a call of a function that doesn't exist: `Error(string)` for `require` and `revert`,
and `Panic(uint256)` for the compiler's own checks.
"""

from typing import Final

_ERROR: Final = bytes.fromhex("08c379a0")
"""The selector of Error(string)."""

_PANIC: Final = bytes.fromhex("4e487b71")
"""The selector of Panic(uint256)."""

_PANIC_REASONS: Final = {
    b"\x00": "generic panic",
    b"\x01": "assert(false)",
    b"\x11": "arithmetic underflow or overflow",
    b"\x12": "division or modulo by zero",
    b"\x21": "enum overflow",
    b"\x22": "invalid encoded storage byte array accessed",
    b"\x31": "out-of-bounds array access; popping on an empty array",
    b"\x32": "out-of-bounds access of an array or bytesN",
    b"\x41": "out of memory",
    b"\x51": "uninitialized function",
}
"""Messages by the last byte of the code (Solidity, "Panic via assert and Error via require")."""

_WORD: Final = 32


def reason_of(returned: bytes) -> str | None:
    """Decode the revert reason in the return data `returned`, or return None if it has none."""
    selector, arguments = returned[:4], returned[4:]
    if selector == _ERROR:
        return _decode_string(arguments)
    if selector == _PANIC and len(arguments) >= _WORD:
        return _panic_reason(arguments[:_WORD])
    return None


def _panic_reason(code: bytes) -> str:
    reason = None if any(code[:-1]) else _PANIC_REASONS.get(code[-1:])
    return reason or f"unknown panic code: {int.from_bytes(code, 'big'):#x}"


def encode_reason(reason: str) -> bytes:
    """Return the return data of a contract that reverts with `Error(reason)`."""
    text = reason.encode()
    head = _WORD.to_bytes(_WORD, "big") + len(text).to_bytes(_WORD, "big")
    return _ERROR + head + text + bytes(-len(text) % _WORD)


def _decode_string(arguments: bytes) -> str | None:
    """Decode the ABI encoding of a single string, or return None if it is malformed."""
    start = int.from_bytes(arguments[:_WORD], "big") + _WORD
    if start > len(arguments):
        return None
    size = int.from_bytes(arguments[start - _WORD : start], "big")
    if start + size > len(arguments):
        return None
    return arguments[start : start + size].decode("utf-8", "replace")
