"""A light client: checks a node's answer against a block that the producer has signed, or that the members have
certified. It needs only the genesis file.

The proofs are checked by the `trie` package, not by the code that has made them. A wrong one is InvalidInput.
"""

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
_INVALID_DATA: Final = (
    BadTrieProof,
    InvalidNode,
    ValidationError,
    rlp.RLPException,
    TypeError,
    ValueError,
    IndexError,
)
"""The exceptions that `trie` and `rlp` raise for invalid data."""


class _AccountProof(msgspec.Struct, rename="camel"):
    """An account proof in the answer to `eth_getProof`."""

    account_proof: _Nodes


class _SlotProof(msgspec.Struct):
    """The proof of one slot. For a spread contract, `part` proves the storage partition that holds it."""

    proof: _Nodes
    part: _AccountProof | None = None


class _Proof(_AccountProof, rename="camel"):
    """The answer to `eth_getProof`. `home` proves the forwarding pointer, if the account lives in another shard."""

    storage_proof: list[_SlotProof]
    home: _AccountProof | None = None


class _ReceiptLocation(msgspec.Struct, rename="camel"):
    block_number: Quantity


class ProvenReceipt(NamedTuple):
    """A transaction and its receipt, as proved by the roots of a block."""

    proven: Proven
    raw: bytes
    """The signed transaction."""
    position: int
    status: int
    gas_used: int
    logs: list[Any]


class SavedReceipt(msgspec.Struct, frozen=True):
    """A receipt with its complete proof, as `--save` writes it. Bytes are in Base64."""

    kind: Literal["receipt"]
    chain: str
    transaction: str
    """The transaction's hash."""
    position: int
    transaction_nodes: list[bytes]
    receipt_nodes: list[bytes]
    """The nodes of this receipt, and of the one before it, whose gas is subtracted."""
    block: BlockProof

    def encode(self) -> bytes:
        """Return the contents of the JSON file."""
        return msgspec.json.format(msgspec.json.encode(self)) + b"\n"

    def check(
        self, genesis: Genesis, trusted: Recipient | None, anchor: Hash32 | None = None
    ) -> ProvenReceipt:
        """Verify the proof offline, and return the receipt. Raises InvalidInput, Unavailable."""
        proven, position = self.block.check(genesis, trusted, anchor), self.position
        header = proven.block.header
        raw = _proven_item(header.transactions_root, position, self.transaction_nodes)
        if not proven.block.is_true or data(keccak(raw)) != self.transaction:
            raise InvalidInput(f"block {header.number} doesn't have the transaction")
        status, gas, _, logs = _receipt_fields(
            _proven_item(header.receipts_root, position, self.receipt_nodes)
        )
        before = b""
        if position:
            before = _receipt_fields(
                _proven_item(header.receipts_root, position - 1, self.receipt_nodes)
            )[1]
        gas_used = int.from_bytes(gas, "big") - int.from_bytes(before, "big")
        return ProvenReceipt(proven, raw, position, int.from_bytes(status, "big"), gas_used, logs)


class LightClient:
    """A light client of one node. Its methods also raise RpcError and Unavailable."""

    def __init__(self, prover: Prover, client: SourceClient) -> None:
        self._prover, self._client = prover, client

    async def account(
        self, block: RootBlock, recipient: Recipient, slots: Sequence[int]
    ) -> tuple[Account | None, list[int]]:
        """Fetch and verify the account `recipient` after `block`, and the values of its `slots`.

        The account is None if it doesn't exist.
        """
        wanted = data(recipient), list(map(quantity, slots)), quantity(block.number)
        proof = await self._client.call(_Proof, "eth_getProof", *wanted)
        at_home = _proven_account(block, recipient, home_key(recipient), proof.home or proof)
        account = _proven_account(block, recipient, at_home.shard_key, proof) if at_home else None
        if at_home is None or account is None or account.shard_key != at_home.shard_key:
            return None, [0] * len(slots)
        if len(proof.storage_proof) != len(slots):
            raise InvalidInput("it left out the proof of a slot")
        return account, [
            _proven_slot(block, recipient, account, Slot(slot.to_bytes(32, "big")), slot_proof)
            for slot, slot_proof in zip(slots, proof.storage_proof, strict=True)
        ]

    async def receipt(self, transaction_hash: Hash32) -> SavedReceipt:
        """Fetch the receipt of a transaction, and build its proof.

        The transaction and receipt tries of its block are rebuilt, and compared with the header.
        """
        place = await self._client.find(
            _ReceiptLocation, "eth_getTransactionReceipt", data(transaction_hash)
        )
        if place is None:
            raise Unavailable(
                "the node has no receipt for this transaction, so there is nothing to verify"
            )
        proof, (block, *_) = await self._prover.prove(self._client, int(place.block_number, 16))
        if not block.is_true:
            raise Unavailable(
                f"block {block.number} predates data format 6, so its roots can't prove receipts"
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
                transaction if isinstance(transaction, bytes) else rlp.encode(transaction)
                for transaction in rlp.decode(raw_block)[1]
            ]
        except _INVALID_DATA as error:
            raise InvalidInput("its block is malformed") from error
        tries = _list_trie(raws), _list_trie(receipts)
        if tuple(trie.root_hash for trie in tries) != (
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
            _proof_nodes(tries[0], [position]),
            _proof_nodes(tries[1], [max(0, position - 1), position]),
            proof,
        )


def is_history_contract(genesis: Genesis, block: RootBlock, recipient: Recipient) -> bool:
    """Return whether `recipient` is EIP-2935's history contract after `block`.

    The state trie has only its balance.
    """
    fork = rules_after(genesis, block).fork
    return recipient == HISTORY_ADDRESS and FEATURES[fork].has_history_contract


def _proven_account(
    block: RootBlock, recipient: Recipient, key: int, proof: _AccountProof
) -> Account | None:
    """Verify `proof`, and return the entry for `recipient` in the shard of `key`; None if there is none."""
    root = block.summaries[key % block.shard_count].shard_header().state_root
    found = _look_up(root, recipient, proof.account_proof)
    return Account.decode(found) if found else None


def _proven_slot(
    block: RootBlock, recipient: Recipient, account: Account, slot: Slot, proof: _SlotProof
) -> int:
    """Verify `proof`, and return the value in `slot` of `account`.

    A spread contract has it in a storage partition.
    """
    holder: Account | None = account
    if account.spread is Spread.STORAGE:
        if proof.part is None:
            raise InvalidInput(
                "it left out the storage partition that holds a slot of this spread contract"
            )
        partition = part_of(recipient, slot)
        holder = _proven_account(block, partition, home_key(partition), proof.part)
    word = _look_up(holder.storage_root, slot, proof.proof) if holder else b""
    return int.from_bytes(rlp.decode(word), "big") if word else 0


def _look_up(root: bytes, key: bytes, nodes: list[str]) -> bytes:
    """Return the value of `key` in the secure trie with `root`, proved by the hexadecimal `nodes`."""
    return _proven_value(root, keccak(key), list(map(parse_data, nodes)))


def _proven_item(root: bytes, index: int, nodes: list[bytes]) -> bytes:
    """Return the item at `index` of the transaction or receipt trie with `root`. Raises InvalidInput."""
    if index < 0 or not (found := _proven_value(root, rlp.encode(index), nodes)):
        raise InvalidInput(f"the block has no transaction {index}")
    return found


def _proven_value(root: bytes, path: bytes, nodes: list[bytes]) -> bytes:
    """Return the value at `path` in the trie with `root`, proved by `nodes`; empty if absent. Raises InvalidInput."""
    try:
        return bytes(HexaryTrie.get_from_proof(root, path, list(map(rlp.decode, nodes))))
    except _INVALID_DATA as error:
        raise InvalidInput("its proof doesn't lead to the signed block") from error


def _list_trie(items: Sequence[bytes]) -> HexaryTrie:
    """Build the trie of a block's transactions or receipts, keyed by index."""
    trie = HexaryTrie({})
    with trie.squash_changes() as changed:
        for index, item in enumerate(items):
            changed[rlp.encode(index)] = item
    return trie


def _proof_nodes(trie: HexaryTrie, indexes: Sequence[int]) -> list[bytes]:
    """Return the nodes of `trie` that prove the items at `indexes`, without duplicates."""
    nodes = (node for index in indexes for node in trie.get_proof(rlp.encode(index)))
    return list(dict.fromkeys(bytes(rlp.encode(node)) for node in nodes))


def _receipt_fields(receipt: bytes) -> Any:
    """Decode the RLP fields of a legacy or typed `receipt`."""
    return rlp.decode(receipt if receipt[0] >= 0xC0 else receipt[1:])
