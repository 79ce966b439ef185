"""Merkle proofs in JSON: the AccountProof of execution-apis, and the steps to it from the block's header."""

from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Any

from quarkparsec.chain.block import RootBlock
from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.jsonrpc.arguments.lists import ProofKey
from quarkparsec.jsonrpc.proofs import Proven, RootTrie
from quarkparsec.state.spreading import part_of
from quarkparsec.types import Recipient, ShardId, Slot, home_key, shard_of


def proof_view(
    recipient: Recipient,
    keys: Sequence[ProofKey],
    proven: Proven,
    parts: Mapping[Slot, Proven] = MappingProxyType({}),
) -> dict[str, Any]:
    """Render the proof of an account and its slots `keys`, or of their absence. `parts` has the proofs in a spread
    contract's partitions.
    """
    proof, account, trie = proven.proof, proven.proof.account, RootTrie(proven.block)

    def slot_view(key: ProofKey, own: tuple[int, list[bytes]]) -> dict[str, Any]:
        part = parts.get(key.slot)
        word, nodes = own if part is None else part.proof.slots[0]
        view = {"key": key.shown, "value": quantity(word), "proof": list(map(data, nodes))}
        return view if part is None else view | {"part": part_view(key.slot, part)}

    def part_view(slot: Slot, part: Proven) -> dict[str, Any]:
        return {
            "address": data(part_of(recipient, slot)),
            "accountProof": list(map(data, part.proof.nodes)),
            **_shard_view(part.block, trie, part.shard_id),
        }

    return {
        "address": data(recipient),
        "accountProof": [data(node) for node in proof.nodes],
        "balance": quantity(account.balance if account else 0),
        "nonce": quantity(account.nonce if account else 0),
        "codeHash": data(account.code_hash if account else EMPTY_HASH),
        "storageHash": data(account.storage_root if account else EMPTY_TRIE_ROOT),
        "storageProof": [slot_view(*pair) for pair in zip(keys, proof.slots, strict=True)],
        **(_steps_view(recipient, proven, trie) if trie.is_in_header else {}),
    }


def _steps_view(recipient: Recipient, proven: Proven, trie: RootTrie) -> dict[str, Any]:
    """Render the proofs from the block's state root to the state roots of the account's shard and of its home."""
    block, count, home = proven.block, proven.block.shard_count, None
    if proven.home is not None:
        home = _shard_view(block, trie, shard_of(home_key(recipient), count))
        home["accountProof"] = list(map(data, proven.home.nodes))
    return {
        "blockNumber": quantity(block.number),
        "blockHash": data(block.hash),
        "shardCount": quantity(count),
        "shardCountProof": [list(map(data, trie.prove(shard))) for shard in (count - 1, count)],
        **_shard_view(block, trie, proven.shard_id),
        "home": home,
    }


def _shard_view(block: RootBlock, trie: RootTrie, shard_id: ShardId) -> dict[str, Any]:
    return {
        "shardId": quantity(shard_id),
        "shardProof": list(map(data, trie.prove(shard_id))),
        "shardHeader": data(block.summaries[shard_id].header),
    }
