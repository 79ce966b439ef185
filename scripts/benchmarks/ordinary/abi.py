"""Encodes calls of contracts."""

from quarkparsec.crypto.keccak import keccak


def calldata(signature: str, *arguments: int | bytes) -> bytes:
    return keccak(signature.encode())[:4] + words(*arguments)


def words(*values: int | bytes) -> bytes:
    return b"".join(
        (value % 2**256).to_bytes(32) if isinstance(value, int) else value.rjust(32, b"\0")
        for value in values
    )
