"""The Ethereum fork whose rules a chain follows. The genesis file sets the first one (`rules`).

A fork is a row of `FEATURES`. Other code asks for a feature, and never for a fork's name. So a new fork is a name, a
row that says how it differs from the one before, and the code of its new features.

Blocks have the same format in all forks: headers have Prague's 21 fields.
"""

from collections.abc import Mapping
from typing import Final, Literal, NamedTuple

from quarkparsec.limits import BLOCK_GAS_MAX, OSAKA_BLOCK_GAS_MAX, OSAKA_TRANSACTION_GAS_MAX
from quarkparsec.types import Recipient

Fork = Literal["cancun", "prague", "osaka"]


class BlobSchedule(NamedTuple):
    """Ethereum's blob parameters (EIP-7840). This node has no blobs, but tools and other nodes request them."""

    target: int
    most: int
    fee_update_fraction: int


class Features(NamedTuple):
    """Everything in which forks differ. The defaults are Cancun's."""

    precompiles: frozenset[Recipient]
    """The contracts that are built into the EVM. They exist in every shard and have no shard key."""
    blobs: BlobSchedule
    has_delegations: bool = False
    """Whether accounts can run another account's code (EIP-7702)."""
    has_floor_gas: bool = False
    """Whether a transaction pays a minimum for its data (EIP-7623)."""
    has_history_contract: bool = False
    """Whether a contract serves the hashes of earlier blocks (EIP-2935)."""
    has_requests: bool = False
    """Whether Ethereum's nodes read requests from system contracts (EIP-7685). Only an export needs this."""
    has_clz: bool = False
    """Whether there is an instruction that counts leading zeros (EIP-7939)."""
    has_dearer_modexp: bool = False
    """Whether MODEXP has the prices of EIP-7883."""
    block_gas_max: int = BLOCK_GAS_MAX
    """The highest gas limit of a shard's block, which bounds its size (EIP-7934)."""
    transaction_gas_max: int = BLOCK_GAS_MAX
    """The highest gas limit of a transaction (EIP-7825)."""


def _precompiles(*numbers: int) -> frozenset[Recipient]:
    return frozenset(Recipient(number.to_bytes(20, "big")) for number in numbers)


_CANCUN: Final = Features(_precompiles(*range(1, 0x0B)), BlobSchedule(3, 6, 3_338_477))
_PRAGUE: Final = _CANCUN._replace(
    precompiles=_CANCUN.precompiles | _precompiles(*range(0x0B, 0x12)),  # BLS12-381 (EIP-2537)
    blobs=BlobSchedule(6, 9, 5_007_716),
    has_delegations=True,
    has_floor_gas=True,
    has_history_contract=True,
    has_requests=True,
)
_OSAKA: Final = _PRAGUE._replace(
    precompiles=_PRAGUE.precompiles | _precompiles(0x100),  # P256VERIFY (EIP-7951)
    has_clz=True,
    has_dearer_modexp=True,
    block_gas_max=OSAKA_BLOCK_GAS_MAX,
    transaction_gas_max=OSAKA_TRANSACTION_GAS_MAX,
)

FEATURES: Final[Mapping[Fork, Features]] = {"cancun": _CANCUN, "prague": _PRAGUE, "osaka": _OSAKA}
"""The features of each fork, oldest first."""

FORKS: Final[tuple[Fork, ...]] = tuple(FEATURES)

PRECOMPILES: Final[dict[Fork, frozenset[Recipient]]] = {
    fork: features.precompiles for fork, features in FEATURES.items()
}
"""The precompiled contracts of each fork."""
