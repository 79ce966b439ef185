"""The exchange of exchange.sol. A swap uses four contracts: a router, a pair and two coins.

exchange.json is exchange.sol as solc compiled it, so the tests need no compiler.
"""

import json
from pathlib import Path
from typing import Final, NamedTuple

from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import Recipient

_ARTIFACT: Final = json.loads(Path(__file__).with_name("exchange.json").read_text())

CREATION_CODE: Final = bytes.fromhex(_ARTIFACT["bytecode"].removeprefix("0x"))
"""Creates a router, with a pair and two coins beside it."""

DEPLOY_GAS: Final = 1_500_000
SWAP_GAS: Final = 300_000
"""The first swap of a market writes six new words, which cost 22,100 each."""

_SWAP: Final = keccak(b"swap(address,address,address,uint256,uint128)")[:4]


class Exchange(NamedTuple):
    """The contracts that a swap uses."""

    router: Recipient
    pair: Recipient
    sold: Recipient
    bought: Recipient

    @classmethod
    def created_with(cls, router: Recipient) -> Exchange:
        """The router and the contracts that its constructor has created."""
        return cls(router, *[create_address(router, nonce) for nonce in (1, 2, 3)])

    def swap_call(self, market: int, amount: int) -> bytes:
        """Calldata for the router."""
        contracts = [each.rjust(32, b"\0") for each in self[1:]]
        numbers = [each.to_bytes(32, "big") for each in (market, amount)]
        return _SWAP + b"".join(contracts + numbers)
