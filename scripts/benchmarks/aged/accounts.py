"""The accounts and contracts of an aged chain. They are the same on every such chain."""

from itertools import islice
from typing import Final

from benchmarks.assembler import assemble
from cluster.commands.loadtest.signing import wallets
from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import RECIPIENT_BYTES, Recipient


def _named(name: str) -> Recipient:
    return Recipient(keccak(f"aged {name}".encode())[:RECIPIENT_BYTES])


SHARDS: Final = 4

OWNER, RARE_SENDER, *SENDERS = islice(wallets(b"aged"), 66)

TOKEN: Final = create_address(OWNER.recipient, 0)
"""The load test's ERC-20, which the senders hold."""
AIRDROPS: Final = [Recipient(_named("airdrop")[:-1] + bytes([shard])) for shard in range(SHARDS)]
"""One on each shard. It emits Transfer(caller, holder, 1) for each 20 bytes of its input, and keeps no balances."""
ROUTER: Final = _named("router")
"""Calls RARE_CONTRACT. Only RARE_SENDER uses it."""
RARE_CONTRACT: Final = _named("rare contract")
"""Counts its calls in slot 0, and emits RARE_EVENT with the count. No transaction calls it directly."""
RARE_HOLDER: Final = _named("rare holder")
"""Is in one airdrop for each rare call."""

TRANSFER: Final = keccak(b"Transfer(address,address,uint256)")
RARE_EVENT: Final = keccak(b"Counted(uint256)")

_AIRDROP_CODE: Final = assemble(
    # The loop begins at byte 7, with the offset of the next holder on the stack.
    f"1 0 MSTORE 0 JUMPDEST DUP1 CALLDATALOAD 96 SHR CALLER 0x{TRANSFER.hex()} 32 0 LOG3 "
    f"{RECIPIENT_BYTES} ADD DUP1 CALLDATASIZE GT 7 JUMPI"
)

CODES: Final = {
    **dict.fromkeys(AIRDROPS, _AIRDROP_CODE),
    ROUTER: assemble(f"0 0 0 0 0 0x{RARE_CONTRACT.hex()} GAS CALL"),
    RARE_CONTRACT: assemble(
        f"0 SLOAD 1 ADD DUP1 0 SSTORE 0 MSTORE 0x{RARE_EVENT.hex()} 32 0 LOG1"
    ),
}


def holder(number: int) -> Recipient:
    """Return the airdrop recipient with this `number`."""
    return _named(f"holder {number}")
