"""eth_*: accounts, code and storage, in the state after a block."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from quarkparsec.codec.quantities import data, quantity
from quarkparsec.errors import PrunedHistory
from quarkparsec.jsonrpc.arguments.argument import Argument
from quarkparsec.jsonrpc.arguments.block import (
    BLOCK,
    BlockReference,
    Tag,
    number_at,
    read_together,
    resolve_epoch,
    resolve_state,
)
from quarkparsec.jsonrpc.arguments.lists import ProofKey, parse_proof_keys, parse_storage_slots
from quarkparsec.jsonrpc.arguments.scalars import parse_recipient, parse_slot
from quarkparsec.jsonrpc.limits import STORAGE_VALUES_MAX
from quarkparsec.jsonrpc.method import Client, Cost, Method
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.proofs import prove_at, prove_latest, prove_parts
from quarkparsec.jsonrpc.rpc_error import (
    CLIENT_LIMIT_EXCEEDED,
    PRUNED_HISTORY,
    RpcError,
    invalid_params,
)
from quarkparsec.jsonrpc.views.proof import proof_view
from quarkparsec.shard.queries.accounts import (
    Lend,
    ReadCode,
    ReadStorage,
)
from quarkparsec.state.spreading import by_part
from quarkparsec.types import Recipient, Slot, home_key

_ADDRESS: Final = Argument("address", parse_recipient)


async def get_balance(node: Node, recipient: Recipient, block: BlockReference) -> str:
    """The balance of an account in wei."""
    account = await node.account(recipient, await resolve_state(node, block))
    return quantity(account.balance if account else 0)


async def get_balances(
    node: Node, requests: Sequence[tuple[Recipient, BlockReference]]
) -> list[str | None]:
    """Answer many eth_getBalance `requests` together. A postponed one gets None."""
    infos = await read_together(node, requests, node.account_infos)
    return [None if info is None else quantity(info.balance) for info in infos]


async def get_transaction_count(node: Node, recipient: Recipient, block: BlockReference) -> str:
    """The nonce of an account; with "pending", the nonce after its transactions in the pool."""
    if block is Tag.PENDING:
        return quantity(await node.pending_nonce(recipient))
    account = await node.account(recipient, await resolve_state(node, block))
    return quantity(account.nonce if account else 0)


async def get_transaction_counts(
    node: Node, requests: Sequence[tuple[Recipient, BlockReference]]
) -> list[str | None]:
    """Answer many eth_getTransactionCount `requests` together. A postponed one gets None."""
    infos = await read_together(node, requests, node.account_infos)
    return [None if info is None else quantity(info.nonce) for info in infos]


async def get_code(node: Node, recipient: Recipient, block: BlockReference) -> str:
    """The code of a contract, or the delegation of a user account (EIP-7702)."""
    return data(await node.request(ReadCode(recipient, await resolve_state(node, block))))


async def get_storage_at(
    node: Node, recipient: Recipient, slot: Slot, block: BlockReference
) -> str:
    """The 32-byte word in a storage slot."""
    epoch = await resolve_state(node, block)
    query = ReadStorage(recipient, epoch, (slot,))
    (word,) = await node.request(query) or await _spread_words(node, query)
    return data(word.to_bytes(32, "big"))


async def get_storage_values(
    node: Node, wanted: Mapping[Recipient, Sequence[Slot]], block: BlockReference
) -> dict[str, list[str]]:
    """The 32-byte words in some storage slots of several accounts."""
    count = sum(map(len, wanted.values()))
    if not count:
        raise invalid_params("empty request")
    if count > STORAGE_VALUES_MAX:
        raise RpcError(CLIENT_LIMIT_EXCEEDED, f"too many slots (max {STORAGE_VALUES_MAX})")
    epoch = await resolve_state(node, block)
    queries = [ReadStorage(recipient, epoch, tuple(slots)) for recipient, slots in wanted.items()]
    return {
        data(query.recipient): [
            data(word.to_bytes(32, "big")) for word in words or await _spread_words(node, query)
        ]
        for query, words in zip(queries, await node.request_all(queries), strict=True)
    }


async def _spread_words(node: Node, query: ReadStorage) -> list[int]:
    """Read the words of `query` from the storage partitions of a spread contract."""
    parts = by_part(query.recipient, dict.fromkeys(query.slots))
    copies = await node.request_all(
        [Lend(part, home_key(part), query.epoch, tuple(slots)) for part, slots in parts.items()]
    )
    words = {slot: word for copy in copies for slot, word in copy.slots}
    return [int.from_bytes(words[slot], "big") for slot in query.slots]


async def get_proof(
    node: Node,
    client: Client,
    recipient: Recipient,
    keys: tuple[ProofKey, ...],
    block: BlockReference,
) -> dict[str, Any]:
    """Merkle proofs from the state root of a recent block to an account and some of its slots."""
    slots = tuple(key.slot for key in keys)
    is_latest = isinstance(block, Tag) and number_at(node, block) == node.head().number
    client.pay(Cost.SEARCH * len(slots) + (0 if is_latest else Cost.TRACE))
    if is_latest:
        proven = await prove_latest(node, recipient, slots)
    else:
        (found,) = await node.root_blocks([await resolve_epoch(node, block)])
        try:
            proven = await prove_at(node, found, recipient, slots)
        except PrunedHistory as error:
            # Without the state, no option would help. This raises the usual refusal then.
            await node.request(ReadCode(recipient, found.number))
            raise RpcError(
                PRUNED_HISTORY,
                "pruned history unavailable: this block is too old for a proof; "
                "the node's --history.proofs says how long later ones can be proved",
            ) from error
    parts = await prove_parts(node, proven, recipient, slots)
    return await node.render_view(len(keys), lambda: proof_view(recipient, keys, proven, parts))


METHODS: Final = (
    Method(
        "eth_getBalance", get_balance, (_ADDRESS, BLOCK), Cost.LOOKUP, get_balances, is_read=True
    ),
    Method(
        "eth_getTransactionCount",
        get_transaction_count,
        (_ADDRESS, BLOCK),
        Cost.LOOKUP,
        get_transaction_counts,
        is_read=True,
    ),
    Method("eth_getCode", get_code, (_ADDRESS, BLOCK), Cost.LOOKUP),
    Method(
        "eth_getStorageAt",
        get_storage_at,
        (_ADDRESS, Argument("slot", parse_slot), BLOCK),
        Cost.LOOKUP,
    ),
    Method(
        "eth_getStorageValues",
        get_storage_values,
        (Argument("slots by address", parse_storage_slots), BLOCK),
        Cost.BLOCK,
    ),
    Method(
        "eth_getProof",
        get_proof,
        (_ADDRESS, Argument("slots", parse_proof_keys), BLOCK),
        Cost.BLOCK,
        sees_client=True,
    ),
)
