"""Uniswap's published bytecode, and calls of its router of v2.

The code has its own licences, so it is fetched from npm when it is first needed.
"""

from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any, Final

from benchmarks.npm import artifact_in, bytecode_in, packed
from benchmarks.ordinary.abi import calldata
from quarkparsec.types import Recipient

VERSIONS: Final = {
    "v2-core": "1.0.1",
    "v2-periphery": "1.1.0-beta.0",
    "v4-core": "1.0.2",
}
LIQUIDITY, HOLDING, AMOUNT = 10**27, 10**24, 10**18
"""Units of a token: in each pair, with each user, and about in a swap."""
UNLIMITED: Final = 2**256 - 1
"""An allowance that is never written again, and a deadline that never comes."""
LIQUIDITY_GAS: Final = 900_000


@cache
def creation_code(package: str, name: str) -> bytes:
    """Return the code of a contract in a package, which is fetched if it is missing. Raises Unavailable."""
    folder = "build" if package.startswith("v2") else f"out/{name}.sol"
    return bytecode_in(_archive(package), f"{folder}/{name}.json")


@cache
def deployed_v2(package: str, name: str) -> Any:
    """Return solc's `deployedBytecode` of a contract of v2: its code, and where its immutables are.

    Raises Unavailable.
    """
    return artifact_in(_archive(package), f"build/{name}.json")["evm"]["deployedBytecode"]


def _archive(package: str) -> Path:
    advice = "the swaps need Uniswap's contracts; install Node.js with npm"
    return packed(f"@uniswap/{package}@{VERSIONS[package]}", without_npm=advice)


def adding_liquidity(first: Recipient, second: Recipient, owner: Recipient) -> bytes:
    """Return calldata for the router, which fills a pair with the owner's tokens."""
    signature = "addLiquidity(address,address,uint256,uint256,uint256,uint256,address,uint256)"
    return calldata(signature, first, second, LIQUIDITY, LIQUIDITY, 0, 0, owner, UNLIMITED)


def swap_along(path: Sequence[Recipient], amount: int, to: Recipient) -> bytes:
    """Return calldata for the router, which swaps each token of the path for the next."""
    signature = "swapExactTokensForTokens(uint256,uint256,address[],address,uint256)"
    path_offset = 5 * 32
    return calldata(signature, amount, 1, path_offset, to, UNLIMITED, len(path), *path)
