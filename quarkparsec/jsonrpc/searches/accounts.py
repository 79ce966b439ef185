"""Finds the transaction that has used a nonce, or has created a contract. The history of states gives its block."""

from collections.abc import Callable, Iterator, Sequence
from typing import Final

from quarkparsec.chain.block import BodyEntry, RootBlock
from quarkparsec.chain.chain_ids import split_chain_id
from quarkparsec.chain.receipt import Receipt
from quarkparsec.chain.transaction import decode_transaction
from quarkparsec.codec.json_text import read_json
from quarkparsec.codec.quantities import data
from quarkparsec.crypto.keccak import keccak
from quarkparsec.jsonrpc.arguments.scalars import parse_recipient
from quarkparsec.jsonrpc.block_contents import read_entries, read_receipts
from quarkparsec.jsonrpc.method import Client, Cost
from quarkparsec.jsonrpc.node import Node
from quarkparsec.jsonrpc.quotas import TraceResults
from quarkparsec.jsonrpc.views.marks import log_count, transaction_count
from quarkparsec.shard.queries.accounts import FindNonce, ReadCode
from quarkparsec.shard.queries.blocks import BlockId, MinedTransaction
from quarkparsec.state.account import delegate_of
from quarkparsec.types import Epoch, Hash32, Recipient, ShardKey, home_key
from quarkparsec.wire.traces import Trace, TraceOptions

_NONCE_MAX: Final = 2**64 - 1
"""No transaction has this nonce or a higher one (EIP-2681)."""

_CREATIONS: Final = (2, 3)
"""CREATE and CREATE2 among the operations of `shard/calls/tracers/otterscan.py`."""


class AccountSearch:
    """The search of one request. Its client pays for each block that is read or traced."""

    def __init__(self, node: Node, client: Client, recipient: Recipient) -> None:
        self._node: Final = node
        self._client: Final = client
        self._recipient: Final = recipient

    async def sent(self, nonce: int) -> Hash32 | None:
        """Return the hash of the account's committed transaction with `nonce`, or None. Raises PrunedHistory."""

        def is_wanted(mined: MinedTransaction) -> bool:
            if mined.entry.sender != self._recipient:
                return False
            entry = mined.entry
            transaction = decode_transaction(
                entry.raw, entry.sender, cluster=self._node.cluster_id
            )
            return (transaction.nonce, transaction.origin_key) == (nonce, self._key)

        epoch = await self._epoch_of(min(nonce, _NONCE_MAX))
        if epoch is None:
            return None
        found = await self._select(*await self._read(epoch), is_wanted)
        return keccak(found[0].entry.raw) if found else None

    async def creation(self) -> tuple[Hash32, Recipient] | None:
        """Return the hash of the transaction that created the contract, and its creator, or None. Raises
        PrunedHistory.
        """
        code = await self._node.request(ReadCode(self._recipient, self._node.head().number))
        if not code or delegate_of(code) is not None:
            return None
        epoch = await self._epoch_of(0)  # a contract begins with nonce 1 (EIP-161)
        if epoch is None:
            return None
        block, mined = await self._read(epoch)
        for creation in await self._select(block, mined, self._is_created):
            return keccak(creation.entry.raw), creation.entry.sender
        traces = await self._operations(block)
        return await self._node.render_view(_items_of(traces), lambda: self._factory(traces))

    # --- which blocks

    @property
    def _key(self) -> ShardKey:
        """The key of the URL, or else the home key."""
        _, key = split_chain_id(self._node.chain_id, self._node.cluster_id)
        return home_key(self._recipient) if key is None else key

    async def _epoch_of(self, nonce: int) -> Epoch | None:
        return await self._node.request(
            FindNonce(self._recipient, self._node.head().number, nonce)
        )

    # --- which transactions

    async def _read(self, epoch: Epoch) -> tuple[RootBlock, list[MinedTransaction]]:
        self._client.pay(Cost.BLOCK)
        (block,) = await self._node.root_blocks([epoch])
        entries = await read_entries(self._node, block)
        receipts = await read_receipts(self._node, block)
        return block, await self._node.render_view(
            transaction_count(block), lambda: list(_mined(block, entries, receipts))
        )

    async def _select(
        self,
        block: RootBlock,
        mined: Sequence[MinedTransaction],
        is_wanted: Callable[[MinedTransaction], bool],
    ) -> list[MinedTransaction]:
        return await self._node.render_view(
            len(mined) + log_count(block), lambda: list(filter(is_wanted, mined))
        )

    def _is_created(self, mined: MinedTransaction) -> bool:
        return mined.receipt.contract == self._recipient

    def _factory(self, traces: Sequence[Trace]) -> tuple[Hash32, Recipient] | None:
        """Find in `traces` the transaction and the contract that created the account. The last creation counts: an
        earlier one was deleted by its own transaction (EIP-6780).
        """
        shown = data(self._recipient)
        for trace in reversed(traces):
            for operation in read_json(trace.json):
                if operation["type"] in _CREATIONS and operation["to"] == shown:
                    return Hash32(trace.transaction_hash), parse_recipient(operation["from"])
        return None

    async def _operations(self, block: RootBlock) -> Sequence[Trace]:
        self._client.pay(Cost.TRACE)
        options = TraceOptions("otsOperations")
        results = TraceResults(self._client.network_address, self._client.add_bytes)
        return await self._node.traces(block, None, options, results)


def _mined(
    block: RootBlock, entries: Sequence[BodyEntry], receipts: Sequence[Receipt]
) -> Iterator[MinedTransaction]:
    logs = 0
    for shard_id, positions, shift in block.order.runs:
        block_id = BlockId(shard_id, block.number)
        for position in positions:
            index = position + shift.transactions
            yield MinedTransaction(
                block_id, position, logs - shift.logs, entries[index], receipts[index]
            )
            logs += len(receipts[index].logs)


def _items_of(traces: Sequence[Trace]) -> int:
    """Return the size of `traces` for `Node.render_view`: a KB counts as a transaction."""
    return sum(len(trace.json) for trace in traces) // 1024
