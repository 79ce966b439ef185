"""The Merkle roots in a root header: of the state, the transactions and the receipts.

Its *state root* commits to every shard's block, to the cluster's money and to the rules. It is the root of a secure
trie of

    shard id, 4 bytes  →  hash of the shard's last block
    b"fees"            →  rlp(fees pending)
    b"supply"          →  rlp(supply)
    b"summaries"       →  keccak256(rlp([summary, …]))
    b"rules"           →  keccak256(rlp([rules, [change, …]])), if the block names its rules

So one proof against a root block shows a shard's block, and another one against that block shows an account. And no
field of a summary can be changed: the burned fees, the created contracts, the number of transactions. The
participants are the shards whose block has the epoch's number.

In a block in execution order, the *roots of transactions and receipts* are Ethereum's, over the list of
`block_order`. No process has that list. Each shard hashes its own parts of the two tries, and the master joins them
(`trie.lists`). In earlier blocks, they are the roots of the lists of the participants' roots.
"""

from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

import msgspec

from quarkparsec.chain.block import (
    BlockEntries,
    BodyEntry,
    ShardBlock,
    ShardSummary,
    encode_schedule,
    encode_summaries,
)
from quarkparsec.chain.block_order import BlockOrder
from quarkparsec.chain.receipt import BlockReceipts, Receipt
from quarkparsec.chain.rules import ChainRules, RuleChange
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import InvalidInput, malformed_as
from quarkparsec.limits import SHARDS_MAX
from quarkparsec.trie.lists import Part, hash_parts, join_parts
from quarkparsec.trie.memoized import memoized_root
from quarkparsec.trie.nodes import NodeCache, hash_reference
from quarkparsec.trie.trie import Trie
from quarkparsec.types import SHARD_KEY_BYTES, Hash32, ShardId, Wei

FEES_KEY: Final = b"fees"
SUPPLY_KEY: Final = b"supply"
SUMMARIES_KEY: Final = b"summaries"
RULES_KEY: Final = b"rules"

_FEES_PATH, _SUPPLY_PATH, _SUMMARIES_PATH, _RULES_PATH = map(
    keccak, (FEES_KEY, SUPPLY_KEY, SUMMARIES_KEY, RULES_KEY)
)

_PARTS: Final = msgspec.msgpack.Decoder(tuple[list[Part], list[Part]])


class ListRoots(NamedTuple):
    """The roots of a block's transactions and receipts."""

    transactions: Hash32
    receipts: Hash32


EMPTY_LISTS: Final = ListRoots(EMPTY_TRIE_ROOT, EMPTY_TRIE_ROOT)


def root_state_root(
    summaries: Sequence[ShardSummary],
    fees_pending: Wei,
    supply: Wei,
    rules: ChainRules | None = None,
    upcoming: tuple[RuleChange, ...] = (),
) -> Hash32:
    """Return the state root of a root block with these fields."""
    return _state_root(tuple(summaries), fees_pending, supply, rules, upcoming)


@lru_cache(maxsize=2)
def _state_root(summaries: tuple[ShardSummary, ...], *rest: Any) -> Hash32:
    """Compute `root_state_root`. Cached, because consecutive empty blocks have the same root."""
    return memoized_root(_state_leaves(summaries, *rest).items())


def root_state_trie(
    summaries: Sequence[ShardSummary],
    fees_pending: Wei,
    supply: Wei,
    rules: ChainRules | None,
    upcoming: tuple[RuleChange, ...],
) -> Trie:
    """Build in memory the trie whose root is `root_state_root`, so that its entries can be proved."""
    leaves = _state_leaves(tuple(summaries), fees_pending, supply, rules, upcoming)
    cache = NodeCache(2 * len(leaves))
    root, nodes = Trie(_nothing_stored, EMPTY_TRIE_ROOT, cache).update(leaves)
    return Trie(nodes.get, root, cache)


@lru_cache(maxsize=SHARDS_MAX)
def _shard_path(shard_id: ShardId) -> bytes:
    return keccak(shard_id.to_bytes(SHARD_KEY_BYTES, "big"))


def _state_leaves(
    summaries: tuple[ShardSummary, ...],
    fees_pending: Wei,
    supply: Wei,
    rules: ChainRules | None,
    upcoming: tuple[RuleChange, ...],
) -> dict[bytes, bytes]:
    """Return the leaves of a root block's state trie, by their hashed keys."""
    leaves: dict[bytes, bytes] = {
        _shard_path(summary.shard_id): summary.block_hash for summary in summaries
    }
    leaves[_FEES_PATH] = rlp.encode_scalar(fees_pending)
    leaves[_SUPPLY_PATH] = rlp.encode_scalar(supply)
    leaves[_SUMMARIES_PATH] = keccak(encode_summaries(summaries))
    if rules is not None:
        leaves[_RULES_PATH] = keccak(rlp.wrap_list(encode_schedule(rules, upcoming)))
    return leaves


def list_parts(
    order: BlockOrder, shard_id: ShardId, entries: Sequence[BodyEntry], receipts: Sequence[Receipt]
) -> bytes:
    """Hash one shard's subtrees of the root block's transaction and receipt tries, and encode them for `list_roots`.

    `order` gives each transaction its index and its cumulative gas in the root block. Returns b"" if the shard has no
    transactions.
    """
    indexes, gas_shifts = list[int](), list[int]()
    for _, positions, shift in order.runs_of(shard_id):
        indexes += range(positions.start + shift.transactions, positions.stop + shift.transactions)
        gas_shifts += [shift.gas] * len(positions)
    totals = [
        receipt.cumulative_gas_used + gas_shift
        for receipt, gas_shift in zip(receipts, gas_shifts, strict=False)
    ]
    raws = dict(zip(indexes, BlockEntries.of(entries).raws, strict=False))
    encoded = dict(zip(indexes, BlockReceipts.of(receipts).encode(totals), strict=False))
    count = order.total.transactions
    parts = hash_parts(count, raws), hash_parts(count, encoded)
    return msgspec.msgpack.encode(parts) if raws else b""


def whole_lists(block: ShardBlock) -> bytes:
    """Return the equivalent of `list_parts` if `block` is the epoch's only shard block with transactions.

    The root block's two tries then equal the shard's, so the roots are taken from its header without hashing.
    """
    roots = block.header.transactions_root, block.header.receipts_root
    return msgspec.msgpack.encode(
        [[(0, len(block.entries), hash_reference(root))] for root in roots]
    )


def list_roots(count: int, parts_of_shards: Iterable[bytes]) -> ListRoots:
    """Compute the transactions root and the receipts root of a root block with `count` transactions.

    `parts_of_shards` are the subtrees that the shards have hashed with `list_parts`. Raises InvalidInput.
    """
    with malformed_as(InvalidInput, "the parts of a block's roots are malformed"):
        pairs = list(map(_PARTS.decode, filter(None, parts_of_shards)))
    return ListRoots(
        join_parts(count, [part for parts, _ in pairs for part in parts]),
        join_parts(count, [part for _, parts in pairs for part in parts]),
    )


def _nothing_stored(_: bytes) -> None:
    return None
