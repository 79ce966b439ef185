"""Merkle proofs in JSON: the AccountProof of execution-apis, and the steps to it from the block's header."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT
from quarkparsec.jsonrpc.arguments.lists import ProofKey
from quarkparsec.jsonrpc.proofs import Proven, RootTrie
from quarkparsec.types import Recipient, ShardId, home_key, shard_of


def proof_view(recipient: Recipient, keys: Sequence[ProofKey], proven: Proven) -> dict[str, Any]:
    """A proof of an account and some of its slots, or of their absence."""
    proof, account = proven.proof, proven.proof.account
    return {
        "address": data(recipient),
        "accountProof": [data(node) for node in proof.nodes],
        "balance": quantity(account.balance if account else 0),
        "nonce": quantity(account.nonce if account else 0),
        "codeHash": data(account.code_hash if account else EMPTY_HASH),
        "storageHash": data(account.storage_root if account else EMPTY_TRIE_ROOT),
        "storageProof": [
            {
                "key": key.shown,
                "value": quantity(word),
                "proof": [data(node) for node in nodes],
            }
            for key, (word, nodes) in zip(keys, proof.slots, strict=True)
        ],
        **_steps_view(recipient, proven),
    }


def _steps_view(recipient: Recipient, proven: Proven) -> dict[str, Any]:
    """The way from the state root of the block to those of the account's shard and of its home."""
    block, trie = proven.block, RootTrie(proven.block)
    if not trie.is_in_header:
        return {}

    def shard_view(shard_id: ShardId) -> dict[str, Any]:
        return {
            "shardId": quantity(shard_id),
            "shardProof": list(map(data, trie.prove(shard_id))),
            "shardHeader": data(block.summaries[shard_id].header),
        }

    count, home = block.shard_count, None
    if proven.home is not None:
        home = shard_view(shard_of(home_key(recipient), count))
        home["accountProof"] = list(map(data, proven.home.nodes))
    return {
        "blockNumber": quantity(block.number),
        "blockHash": data(block.hash),
        "shardCount": quantity(count),
        "shardCountProof": [list(map(data, trie.prove(each))) for each in (count - 1, count)],
        **shard_view(proven.shard_id),
        "home": home,
    }
