"""The Ethereum fork whose rules a chain follows. The genesis file sets the first one (`rules`).

The fork decides the transaction types, the gas schedule and the precompiled contracts. Blocks have the same format in
all forks: headers have Prague's 21 fields.
"""

from __future__ import annotations

from typing import Final, Literal

from quarkparsec.types import Recipient

Fork = Literal["cancun", "prague", "osaka"]

FORKS: Final[tuple[Fork, ...]] = ("cancun", "prague", "osaka")


def _precompiles(*numbers: int) -> frozenset[Recipient]:
    return frozenset(Recipient(number.to_bytes(20, "big")) for number in numbers)


PRECOMPILES: Final[dict[Fork, frozenset[Recipient]]] = {
    "cancun": _precompiles(*range(1, 0x0B)),  # up to the KZG point evaluation of EIP-4844
    "prague": _precompiles(*range(1, 0x12)),  # and the seven BLS12-381 operations of EIP-2537
    "osaka": _precompiles(*range(1, 0x12), 0x100),  # and P256VERIFY of EIP-7951
}
"""Contracts that are built into the EVM. They exist in every shard and have no shard key."""
