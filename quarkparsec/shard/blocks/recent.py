"""The transactions of a shard's last blocks, as the shard has built them.

Wallets ask for a receipt as soon as its block exists. From here, that needs no read of the database, and a gateway
gets the receipt's fields and its bloom filter without decoding RLP.
"""

from collections.abc import Sequence
from itertools import accumulate, count, repeat
from typing import Final

from msgspec import msgpack

from quarkparsec.chain.block import BlockEntries, BodyEntry, ShardBlock
from quarkparsec.chain.receipt import BlockReceipts, Receipt
from quarkparsec.primitives.cache import ExpiringCache
from quarkparsec.types import Hash32, ShardId
from quarkparsec.wire.queries import FoundTransaction

TRANSACTIONS_MAX: Final = 8_192
"""The transactions that one shard keeps: about 10 MB of token transfers."""

BLOCK_GAS_MAX: Final = 2**26
"""A block that has used more gas isn't kept. Gas bounds the size of data and logs: here to about 10 MB."""

GAS_MAX: Final = 2**19
"""A transaction that has used more gas is read from the database, because its receipt may be long."""

_PRICE_MAX: Final = 2**64 - 1
"""The largest number in MessagePack."""

_pack: Final = msgpack.Encoder().encode

unpack: Final = msgpack.Decoder(tuple[BodyEntry, Receipt]).decode
"""Decodes `FoundTransaction.packed`."""


class RecentTransactions:
    """The last transactions of one shard, by hash."""

    def __init__(self, shard_id: ShardId) -> None:
        self._shard_id: Final = shard_id
        self._kept: Final[ExpiringCache[Hash32, tuple[int, int, int, BodyEntry, Receipt]]] = (
            ExpiringCache(TRANSACTIONS_MAX)
        )
        """The epoch, the position, the earlier logs in the block, the entry and the receipt."""

    def add(self, block: ShardBlock, receipts: Sequence[Receipt]) -> None:
        """Keep the transactions of the committed `block`."""
        if 0 < len(receipts) < TRANSACTIONS_MAX // 2 and block.header.gas_used <= BLOCK_GAS_MAX:
            entries = BlockEntries.of(block.entries)
            logs_before = accumulate(BlockReceipts.of(receipts).log_counts, initial=0)
            kept = zip(repeat(block.number), count(), logs_before, entries, receipts)
            self._kept.put_all(dict(zip(entries.hashes, kept, strict=False)))

    def expire(self, second: int) -> None:
        """Forget what has been neither added nor found in the last one or two seconds. `second` is a clock's."""
        self._kept.expire(second)

    def find(self, transaction_hash: Hash32) -> FoundTransaction | None:
        """Return a kept transaction, or None."""
        if (kept := self._kept.get(transaction_hash)) is None:
            return None
        epoch, position, logs_before, entry, receipt = kept
        if receipt.gas_used > GAS_MAX or receipt.effective_gas_price > _PRICE_MAX:
            return None
        packed = _pack((entry, receipt))
        return FoundTransaction(self._shard_id, epoch, position, logs_before, b"", b"", packed)
