"""A light client: checks a node's answer against a block that the producer has signed, or that the members have
certified. It needs only the genesis file.

The proofs are checked by the `trie` package, not by the code that has made them. A wrong one is InvalidInput.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, Final, Literal, NamedTuple

import msgspec
import rlp
from trie import HexaryTrie
from trie.exceptions import BadTrieProof, InvalidNode, ValidationError

from cluster.network.fetching import Quantity
from cluster.network.proving import Prover
from cluster.network.source_client import SourceClient
from quarkparsec.chain.block import RootBlock
from quarkparsec.chain.fork import FEATURES
from quarkparsec.chain.genesis import Genesis
from quarkparsec.chain.signed import rules_after
from quarkparsec.codec.quantities import data, parse_data, quantity
from quarkparsec.crypto.keccak import keccak
from quarkparsec.errors import InvalidInput, Unavailable
from quarkparsec.jsonrpc.limits import RPC_RESPONSE_BYTES_MAX
from quarkparsec.network.block_proof import BlockProof, Proven
from quarkparsec.state.account import Account, Spread
from quarkparsec.state.history_contract import HISTORY_ADDRESS
from quarkparsec.state.spreading import part_of
from quarkparsec.types import Hash32, Recipient, Slot, home_key

_Nodes = Annotated[list[str], msgspec.Meta(max_length=65)]
_WRONG: Final = (
    BadTrieProof,
    InvalidNode,
    ValidationError,
    rlp.RLPException,
    TypeError,
    ValueError,
    IndexError,
)


class _Home(msgspec.Struct, rename="camel"):
    account_proof: _Nodes


class _Word(msgspec.Struct):
    proof: _Nodes
    part: _Home | None = None


class _Proof(_Home, rename="camel"):
    storage_proof: list[_Word]
    home: _Home | None = None


class _Place(msgspec.Struct, rename="camel"):
    block_number: Quantity


class ProvenReceipt(NamedTuple):
    """What the roots of a block say about a transaction."""

    proven: Proven
    raw: bytes
    """The signed transaction."""
    position: int
    status: int
    gas_used: int
    logs: list[Any]


class SavedReceipt(msgspec.Struct, frozen=True):
    """A receipt with all that proves it, as a file has it. Bytes are in Base64."""

    kind: Literal["receipt"]
    chain: str
    transaction: str
    """The hash."""
    position: int
    transaction_nodes: list[bytes]
    receipt_nodes: list[bytes]
    """The nodes of this receipt, and of the one before it, whose gas is subtracted."""
    block: BlockProof

    def encode(self) -> bytes:
        """The text of the file."""
        return msgspec.json.format(msgspec.json.encode(self)) + b"\n"

    def check(
        self, genesis: Genesis, trusted: Recipient | None, anchor: Hash32 | None = None
    ) -> ProvenReceipt:
        """The receipt, without asking anybody. Raises InvalidInput, Unavailable."""
        proven, position = self.block.check(genesis, trusted, anchor), self.position
        header = proven.block.header
        raw = _member(header.transactions_root, position, self.transaction_nodes)
        if not proven.block.is_true or data(keccak(raw)) != self.transaction:
            raise InvalidInput(f"block {header.number} doesn't have the transaction")
        status, gas, _, logs = _fields(_member(header.receipts_root, position, self.receipt_nodes))
        before = b""
        if position:
            before = _fields(_member(header.receipts_root, position - 1, self.receipt_nodes))[1]
        gas_used = int.from_bytes(gas, "big") - int.from_bytes(before, "big")
        return ProvenReceipt(proven, raw, position, int.from_bytes(status, "big"), gas_used, logs)


class LightClient:
    """A light client of one node. Its methods also raise RpcError and Unavailable."""

    def __init__(self, prover: Prover, client: SourceClient) -> None:
        self._prover, self._client = prover, client

    async def account(
        self, block: RootBlock, recipient: Recipient, slots: Sequence[int]
    ) -> tuple[Account | None, list[int]]:
        """An account after a block, or None if it doesn't exist, and the words in some of its slots."""
        wanted = data(recipient), list(map(quantity, slots)), quantity(block.number)
        proof = await self._client.call(_Proof, "eth_getProof", *wanted)
        at_home = _entry(block, recipient, home_key(recipient), proof.home or proof)
        account = _entry(block, recipient, at_home.shard_key, proof) if at_home else None
        if at_home is None or account is None or account.shard_key != at_home.shard_key:
            return None, [0] * len(slots)
        if len(proof.storage_proof) != len(slots):
            raise InvalidInput("it left out the proof of a slot")
        return account, [
            _word(block, recipient, account, Slot(slot.to_bytes(32, "big")), each)
            for slot, each in zip(slots, proof.storage_proof, strict=True)
        ]

    async def receipt(self, transaction_hash: Hash32) -> SavedReceipt:
        """The receipt of a transaction with its proof. Both lists of its block are hashed again."""
        place = await self._client.find(
            _Place, "eth_getTransactionReceipt", data(transaction_hash)
        )
        if place is None:
            raise Unavailable(
                "the node has no receipt for this transaction, which can't be proved"
            )
        proof, (block, *_) = await self._prover.prove(self._client, int(place.block_number, 16))
        if not block.is_true:
            raise Unavailable(
                f"block {block.number} is older than true blocks, whose roots prove receipts"
            )
        number, limit = quantity(block.number), RPC_RESPONSE_BYTES_MAX
        raw_block = parse_data(
            await self._client.call(str, "debug_getRawBlock", number, bytes_max=limit)
        )
        receipts = list(
            map(
                parse_data,
                await self._client.call(
                    list[str], "debug_getRawReceipts", number, bytes_max=limit
                ),
            )
        )
        try:
            raws = [
                each if isinstance(each, bytes) else rlp.encode(each)
                for each in rlp.decode(raw_block)[1]
            ]
        except _WRONG as error:
            raise InvalidInput("its block is malformed") from error
        tries = _list_trie(raws), _list_trie(receipts)
        if tuple(each.root_hash for each in tries) != (
            block.header.transactions_root,
            block.header.receipts_root,
        ):
            raise InvalidInput(
                f"its transactions and receipts don't give the roots of block {block.number}"
            )
        hashes = list(map(keccak, raws))
        if transaction_hash not in hashes:
            raise InvalidInput(f"block {block.number} doesn't have the transaction")
        position = hashes.index(transaction_hash)
        return SavedReceipt(
            "receipt",
            data(self._prover.first.genesis.hash),
            data(transaction_hash),
            position,
            _nodes(tries[0], [position]),
            _nodes(tries[1], [max(0, position - 1), position]),
            proof,
        )


def is_history_contract(genesis: Genesis, block: RootBlock, recipient: Recipient) -> bool:
    """Whether an account is the history contract after a block, so that a trie has nothing of it but its balance."""
    fork = rules_after(genesis, block).fork
    return recipient == HISTORY_ADDRESS and FEATURES[fork].has_history_contract


def _entry(block: RootBlock, recipient: Recipient, key: int, proof: _Home) -> Account | None:
    """What the shard of a key has of a recipient."""
    root = block.summaries[key % block.shard_count].shard_header().state_root
    found = _look_up(root, recipient, proof.account_proof)
    return Account.decode(found) if found else None


def _word(
    block: RootBlock, recipient: Recipient, account: Account, slot: Slot, proof: _Word
) -> int:
    """The word in a slot. That of a spread contract is in one of its parts."""
    holder: Account | None = account
    if account.spread is Spread.STORAGE:
        if proof.part is None:
            raise InvalidInput("it left out the part that has a slot of this spread contract")
        part = part_of(recipient, slot)
        holder = _entry(block, part, home_key(part), proof.part)
    word = _look_up(holder.storage_root, slot, proof.proof) if holder else b""
    return int.from_bytes(rlp.decode(word), "big") if word else 0


def _look_up(root: bytes, key: bytes, nodes: list[str]) -> bytes:
    return _value(root, keccak(key), list(map(parse_data, nodes)))


def _member(root: bytes, index: int, nodes: list[bytes]) -> bytes:
    """The member of a block's list at an index."""
    if index < 0 or not (found := _value(root, rlp.encode(index), nodes)):
        raise InvalidInput(f"the block has no transaction {index}")
    return found


def _value(root: bytes, path: bytes, nodes: list[bytes]) -> bytes:
    try:
        return bytes(HexaryTrie.get_from_proof(root, path, list(map(rlp.decode, nodes))))
    except _WRONG as error:
        raise InvalidInput("its proof doesn't lead to the signed block") from error


def _list_trie(members: Sequence[bytes]) -> HexaryTrie:
    trie = HexaryTrie({})
    with trie.squash_changes() as changed:
        for index, member in enumerate(members):
            changed[rlp.encode(index)] = member
    return trie


def _nodes(trie: HexaryTrie, indexes: Sequence[int]) -> list[bytes]:
    nodes = (node for index in indexes for node in trie.get_proof(rlp.encode(index)))
    return list(dict.fromkeys(bytes(rlp.encode(each)) for each in nodes))


def _fields(receipt: bytes) -> Any:
    return rlp.decode(receipt if receipt[0] >= 0xC0 else receipt[1:])
