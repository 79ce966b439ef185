"""Merkle proofs from a root header to an account (EIP-1186, and the steps before it).

    state root ──▶ hash of the shard's block ──▶ its header ──▶ the shard's state root ──▶ account ──▶ slot

That alone would let a node answer from any shard, and most shards have nothing of an account. So the number of shards
is proved, too, which gives the account's home. If the account lives elsewhere, the home's forwarding pointer is
proved the same way (`state/visibility.py`). The slots of a spread contract are proved in its partitions
(`state/spreading.py`).
"""

from contextlib import suppress
from typing import Final, NamedTuple, Self

from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.chain_ids import split_chain_id
from quarkparsec.chain.commitments import root_state_trie
from quarkparsec.crypto.keccak import EMPTY_TRIE_ROOT, keccak
from quarkparsec.errors import PrunedHistory, Unavailable
from quarkparsec.jsonrpc.node import Node
from quarkparsec.shard.queries.accounts import Prove, ProveBeforeSplit
from quarkparsec.state.account import Spread
from quarkparsec.state.proof import Proof
from quarkparsec.state.spreading import by_part
from quarkparsec.types import (
    SHARD_KEY_BYTES,
    Epoch,
    Hash32,
    Recipient,
    ShardId,
    ShardKey,
    Slot,
    home_key,
    shard_of,
)

ATTEMPTS_MAX: Final = 4
"""Attempts at a proof of the latest state, while shards are ahead of the gateway with blocks too large to undo."""


class Proven(NamedTuple):
    """The proof of an account after a block, and the shard that has made it."""

    block: RootBlock
    shard_id: ShardId
    proof: Proof
    home: Proof | None
    """The proof of the account's forwarding pointer in its home shard, if it lives in another shard."""


class RootTrie:
    """The trie under the state root of a root block."""

    def __init__(self, block: RootBlock) -> None:
        self._trie: Final = root_state_trie(
            block.summaries, block.fees_pending, block.supply, block.rules, block.upcoming
        )
        self.is_in_header: Final = self._trie.root == block.header.state_root
        """False for a block from before a migration, whose header commits to other leaves."""

    def prove(self, shard_id: int) -> list[bytes]:
        """Return the trie nodes that lead to the hash of a shard's block, or show that there is no such shard."""
        return self._trie.prove(keccak(shard_id.to_bytes(SHARD_KEY_BYTES, "big")))


class _AtHome(Prove, frozen=True, tag="Prove"):
    """A `Prove` that the gateway sends to the account's home, wherever the account lives. A slave sees no
    difference."""

    @property
    def place(self) -> ShardKey:  # type: ignore[override]
        return home_key(self.recipient)

    def under(self, key: ShardKey) -> Self:
        return self


class _AtHomeBeforeSplit(ProveBeforeSplit, frozen=True, tag="ProveBeforeSplit"):
    """A `ProveBeforeSplit` that the gateway sends to the account's home."""

    @property
    def place(self) -> ShardKey:  # type: ignore[override]
        return home_key(self.recipient)

    def under(self, key: ShardKey) -> Self:
        return self


async def prove_at(
    node: Node, block: RootBlock, recipient: Recipient, slots: tuple[Slot, ...]
) -> Proven:
    """Prove an account and some of its slots after a block. Raises PrunedHistory, Rejected, Unavailable."""
    epoch, roots = block.number, _roots_if_split(node, block)
    query = Prove(recipient, slots, epoch)
    home_query: Prove = _AtHome(recipient, (), epoch)
    if roots:
        query = ProveBeforeSplit(recipient, slots, epoch, roots=roots)
        home_query = _AtHomeBeforeSplit(recipient, (), epoch, roots=roots)
    proof = await node.request(query)
    shard_id = _shard_of(node, block, recipient, proof)
    is_away = _is_away(block, recipient, shard_id, proof)
    return Proven(block, shard_id, proof, await node.request(home_query) if is_away else None)


async def prove_latest(node: Node, recipient: Recipient, slots: tuple[Slot, ...]) -> Proven:
    """Prove an account and some of its slots after the latest block. Raises Rejected, Unavailable."""
    for _ in range(ATTEMPTS_MAX):
        first = node.head()
        with suppress(PrunedHistory):
            return await prove_at(node, first, recipient, slots)
        # A shard already has a later block that it can't undo, so that one is the latest.
        proof = await node.request(Prove(recipient, slots))
        home = await node.request(_AtHome(recipient, ()))
        epochs = range(node.head().number, first.number - 1, -1)
        for block in await node.root_blocks(list(map(Epoch, epochs))):
            shard_id = _shard_of(node, block, recipient, proof)
            is_away = _is_away(block, recipient, shard_id, proof)
            fits_home = _matches_root(
                block, shard_of(home_key(recipient), block.shard_count), home
            )
            if _matches_root(block, shard_id, proof) and (fits_home or not is_away):
                return Proven(block, shard_id, proof, home if is_away else None)
    raise Unavailable("the shards keep changing while the proof is built, try again in a moment")


async def prove_parts(
    node: Node, contract: Proven, recipient: Recipient, slots: tuple[Slot, ...]
) -> dict[Slot, Proven]:
    """Prove each of `slots` in its storage partition, after the block of `contract`. Return {} unless the account is
    spread. Raises as `prove_at`.
    """
    account, block = contract.proof.account, contract.block
    if account is None or account.spread is not Spread.STORAGE:
        return {}
    roots, found = _roots_if_split(node, block), {}
    parts = by_part(recipient, dict.fromkeys(slots))
    queries = [
        _AtHomeBeforeSplit(part, tuple(partition_slots), block.number, roots=roots)
        if roots
        else _AtHome(part, tuple(partition_slots), block.number)
        for part, partition_slots in parts.items()
    ]
    for part, proof in zip(parts, await node.request_all(queries), strict=True):
        shard_id = shard_of(home_key(part), block.shard_count)
        for slot, word in zip(parts[part], proof.slots, strict=True):
            found[slot] = Proven(block, shard_id, proof._replace(slots=[word]), None)
    return found


def _roots_if_split(node: Node, block: RootBlock) -> tuple[Hash32, ...]:
    """Return the state roots of all shards after `block` if a split may have moved its state since, or else ()."""
    head, is_swept = node.head(), not any(summary.sweep for summary in block.summaries)
    if block.number == head.number or (is_swept and block.shard_count == head.shard_count):
        return ()
    return tuple([summary.shard_header().state_root for summary in block.summaries])


def _shard_of(node: Node, block: RootBlock, recipient: Recipient, proof: Proof) -> ShardId:
    """Return the shard that has made `proof`: that of the URL's key or the home shard, unless it is about a
    contract.
    """
    (_, key), account = split_chain_id(node.chain_id, node.cluster_id), proof.account
    asked = shard_of(home_key(recipient) if key is None else key, block.shard_count)
    if account is None:
        return asked
    own = shard_of(account.shard_key, block.shard_count)
    # Just after a split, two shards have the same state.
    likely, other = (own, asked) if key is None or account.has_code else (asked, own)
    return likely if _matches_root(block, likely, proof) else other


def _is_away(block: RootBlock, recipient: Recipient, shard_id: ShardId, proof: Proof) -> bool:
    return proof.account is not None and shard_id != shard_of(
        home_key(recipient), block.shard_count
    )


def _matches_root(block: RootBlock, shard_id: ShardId, proof: Proof) -> bool:
    """Return whether `proof` starts at the state root of a shard in `block`."""
    root = keccak(proof.nodes[0]) if proof.nodes else EMPTY_TRIE_ROOT
    return root == block.summaries[shard_id].shard_header().state_root
