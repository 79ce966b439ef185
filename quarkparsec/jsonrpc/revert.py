"""The message and the data that a client gets when a contract reverts.

`codec.revert_reason` finds the contract's own reason. One reason doesn't exist in geth: the call needs a contract
that has another shard key. The caller can't know that, so the message explains it. If there is no return data, the
explanation is put there, too.
"""

from __future__ import annotations

from quarkparsec.codec.quantities import data
from quarkparsec.codec.revert_reason import encode_reason, reason_of
from quarkparsec.jsonrpc.call_errors import ContractElsewhere


def revert_message(returned: bytes, elsewhere: ContractElsewhere | None = None) -> str:
    """`execution reverted`, the reason in the data, and the contract that couldn't be reached, if any."""
    told = [reason_of(returned), None if elsewhere is None else _cannot_see(elsewhere)]
    reasons = [reason for reason in told if reason is not None]
    return f"execution reverted: {'; '.join(reasons)}" if reasons else "execution reverted"


def revert_data(returned: bytes, elsewhere: ContractElsewhere | None = None) -> bytes:
    """The return data. If it is empty, the contract that couldn't be reached, encoded as `require` would do it.

    An answer always has data, even if it is empty. ethers then shows the reason in the data, and drops the message.
    """
    return returned if returned or elsewhere is None else encode_reason(_cannot_see(elsewhere))


def _cannot_see(elsewhere: ContractElsewhere) -> str:
    return (
        f"{data(elsewhere.recipient)} lives under shard key 0x{elsewhere.shard_key:08x}, "
        f"this call runs under 0x{elsewhere.caller_key:08x}; "
        'see "Where a contract lives" in docs/concepts/contracts.md'
    )
