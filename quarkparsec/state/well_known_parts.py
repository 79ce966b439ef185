"""Where data format 2 kept the state of a predeploy.

Such a contract had an entry in every shard, which only held its code. What it stored and owned was separate for each
shard key, in a *part*: an entry without code, at an address that follows from the contract and the key.
"""

from quarkparsec.crypto.keccak import keccak
from quarkparsec.types import RECIPIENT_BYTES, SHARD_KEY_BYTES, Recipient, ShardKey


def part_of(contract: Recipient, key: ShardKey) -> Recipient:
    """Return the address at which data format 2 kept the state of the predeploy `contract` for the shard key `key`.
    The address ends with `key`, so that is its home key."""
    suffix = key.to_bytes(SHARD_KEY_BYTES, "big")
    return Recipient(keccak(contract + suffix)[: RECIPIENT_BYTES - SHARD_KEY_BYTES] + suffix)
