"""The code and the calls of Safes. Safe's bytecode has its own licence, so it is fetched from npm."""

from functools import cache
from typing import Final

from benchmarks.npm import bytecode_in, packed
from benchmarks.ordinary.abi import (
    calldata,
    words,
)
from quarkparsec.chain.creation import create2_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import Recipient

PACKAGE: Final = "@safe-global/safe-contracts@1.4.1"
OPENING_GAS: Final = 400_000
SENT_BY_OWNER: Final = b"\1"
"""The type of signature that is valid because the owner is the caller."""


def creation_codes() -> tuple[bytes, bytes]:
    """Return the singleton's code, which all Safes run, and the factory's."""
    return code_of("Safe.sol/Safe"), code_of("proxies/SafeProxyFactory.sol/SafeProxyFactory")


def opening(singleton: Recipient, owner: Recipient) -> bytes:
    """Return calldata for the factory, which creates a Safe with this one owner."""
    head = calldata("createProxyWithNonce(address,bytes,uint256)", singleton, 3 * 32, 0)
    return head + _sized(_setup(owner))


def address_of(factory: Recipient, singleton: Recipient, owner: Recipient) -> Recipient:
    """Return the Safe that `opening` creates."""
    salt = int.from_bytes(keccak(words(keccak(_setup(owner)), 0)))
    code = code_of("proxies/SafeProxy.sol/SafeProxy") + words(singleton)
    return create2_address(factory, salt, code)


def _setup(owner: Recipient) -> bytes:
    signature = "setup(address[],uint256,address,bytes,address,address,uint256,address)"
    owners_offset, threshold, data_offset = 8 * 32, 1, 10 * 32
    head = calldata(signature, owners_offset, threshold, 0, data_offset, 0, 0, 0, 0)
    return head + words(1, owner) + _sized(b"")


def execution(owner: Recipient, to: Recipient, value: int, call: bytes = b"") -> bytes:
    """Return calldata that a Safe's owner sends.

    Given no gas limit and no gas price, the Safe reverts if its call fails.
    """
    signature = "execTransaction(address,uint256,bytes,uint8,uint256,uint256,uint256,address,address,bytes)"
    data_offset, content = 10 * 32, _sized(call)
    signatures_offset = data_offset + len(content)
    head = calldata(signature, to, value, data_offset, 0, 0, 0, 0, 0, 0, signatures_offset)
    return head + content + _sized(words(owner, 0) + SENT_BY_OWNER)


def _sized(content: bytes) -> bytes:
    return words(len(content)) + content + bytes(-len(content) % 32)


@cache
def code_of(name: str) -> bytes:
    """Return the creation code of one of Safe's contracts."""
    archive = packed(
        PACKAGE, without_npm="Safe's contracts come from npm; install Node.js with npm"
    )
    return bytecode_in(archive, f"build/artifacts/contracts/{name}.json")
