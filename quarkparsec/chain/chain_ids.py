"""Chain ids: one for the cluster, and one for each shard key as a network of its own.

The genesis file gives the cluster a chain id C. A transaction that is signed for C leaves it to the cluster where
accounts live. If C is below 2^20, a transaction that is signed for `C · 2^32 + k` uses the accounts of sender and
target under the shard key k. These ids are below 2^52, so wallets accept them (MetaMask's highest is 2^52 - 20).

No two pairs (C, k) have the same id. So a signature is valid on only one network (EIP-155). A cluster with a larger
id has no such networks, and its id stands for no key, even if it looks like that of a pair.
"""

from typing import Final

from quarkparsec.errors import InvalidInput
from quarkparsec.types import SHARD_KEY_MAX, ShardKey

CLUSTER_BITS: Final = 20
"""The most bits that a cluster's chain id may have if its shard keys are to have chain ids, too."""

CHAIN_ID_MAX: Final = 2**52 - 20
"""The highest id that MetaMask accepts."""

_KEY_BITS: Final = 32


def is_cluster_chain_id(chain_id: int) -> bool:
    """Return whether `chain_id` is small enough for each shard key of its cluster to have a chain id, too."""
    return 0 < chain_id < 1 << CLUSTER_BITS


def key_chain_id(cluster: int, key: ShardKey) -> int:
    """Return the chain id of the shard key `key` in the cluster whose chain id is `cluster`.

    Raises InvalidInput if either is out of range.
    """
    if not is_cluster_chain_id(cluster):
        raise InvalidInput(
            f"shard keys have networks of their own only if the chain id is between 1 and 2^{CLUSTER_BITS} - 1, "
            f"not {cluster}"
        )
    if not 0 <= key <= SHARD_KEY_MAX:
        raise InvalidInput(f"a shard key must fit in {_KEY_BITS} bits, but got {key}")
    return cluster << _KEY_BITS | key


def split_chain_id(chain_id: int, own: int | None = None) -> tuple[int, ShardKey | None]:
    """Split `chain_id` into the chain id of a cluster and a shard key: the inverse of `key_chain_id`.

    The id of a cluster or of another chain stands for no shard key, and is returned unchanged, with None. `own` is
    the caller's chain id, which is never split.
    """
    cluster = chain_id >> _KEY_BITS
    if cluster and chain_id != own and is_cluster_chain_id(cluster):
        return cluster, ShardKey(chain_id & SHARD_KEY_MAX)
    return chain_id, None
