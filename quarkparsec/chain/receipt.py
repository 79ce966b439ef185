"""Receipts, which record the result of a transaction. They have two encodings.

The *consensus* encoding, to which the receipts trie commits, is `type ‖ rlp([status, cumulative gas used, bloom,
logs])`, without the type byte for legacy transactions (EIP-658, EIP-2718). The *stored* encoding also has fields that
clients ask for but that aren't in the trie: the gas used, the price paid and the created contract. It has no bloom,
because that follows from the logs.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from itertools import accumulate

from msgspec import Struct

from quarkparsec.chain.log import Log, bloom
from quarkparsec.codec import rlp
from quarkparsec.errors import InvalidInput
from quarkparsec.types import RECIPIENT_BYTES, Gas, Recipient, Wei


class Receipt(Struct, frozen=True, gc=False):
    """The result of one transaction. `cumulative_gas_used` counts from the beginning of the shard block."""

    type: int
    status: int
    """1 if the transaction succeeded, 0 if it failed: then it was reverted, but paid for."""
    cumulative_gas_used: Gas
    bloom: bytes
    logs: tuple[Log, ...]
    gas_used: Gas
    effective_gas_price: Wei
    contract: Recipient | None
    """The contract that was created, if any."""

    def encode(self, gas_before: int = 0) -> bytes:
        """The consensus encoding. `gas_before` is what other shards have used earlier in the block."""
        body = rlp.wrap_list(
            rlp.encode_scalar(self.status)
            + rlp.encode_scalar(gas_before + self.cumulative_gas_used)
            + rlp.encode_bytes(self.bloom)
            + _encode_logs(self.logs)
        )
        return bytes((self.type,)) + body if self.type else body

    def encode_stored(self) -> bytes:
        """The stored encoding."""
        return rlp.wrap_list(
            rlp.encode_scalar(self.type)
            + rlp.encode_scalar(self.status)
            + rlp.encode_scalar(self.cumulative_gas_used)
            + rlp.encode_scalar(self.gas_used)
            + rlp.encode_scalar(self.effective_gas_price)
            + rlp.encode_bytes(self.contract or b"")
            + _encode_logs(self.logs)
        )

    @classmethod
    def decode_stored(cls, encoded: bytes) -> Receipt:
        """Read what `encode_stored` wrote. Raises InvalidInput for anything else."""
        fields = rlp.decode_list(encoded)
        if len(fields) != 7:
            raise InvalidInput("a stored receipt has seven fields")
        kind, status, cumulative_gas_used, gas_used, price, contract, logs_item = fields
        logs = _decode_logs(logs_item)
        return cls(
            rlp.scalar(kind, bits=8),
            rlp.scalar(status, bits=8),
            Gas(rlp.scalar(cumulative_gas_used, bits=64)),
            bloom(logs),
            logs,
            Gas(rlp.scalar(gas_used, bits=64)),
            Wei(rlp.scalar(price)),
            _decode_contract(contract),
        )


def in_one_block(receipts: Sequence[Receipt]) -> list[bytes]:
    """The consensus encodings of the receipts of several shards, with the gas counted in this order."""
    totals = accumulate(receipt.gas_used for receipt in receipts)
    return [
        receipt.encode(total - receipt.cumulative_gas_used)
        for receipt, total in zip(receipts, totals, strict=True)
    ]


class BlockLogs(tuple[Log, ...]):
    """The logs of a receipt in a new block. Two tries and the database need their encoding, so it is kept."""

    @cached_property
    def encoded(self) -> bytes:
        return _encode_logs(tuple(self))


def _encode_logs(logs: tuple[Log, ...]) -> bytes:
    if isinstance(logs, BlockLogs):
        return logs.encoded
    return rlp.wrap_list(b"".join(map(Log.encode, logs)))


def _decode_logs(item: rlp.Item) -> tuple[Log, ...]:
    if not isinstance(item, list):
        raise InvalidInput("logs are a list")
    return tuple(map(Log.from_item, item))


def _decode_contract(item: rlp.Item) -> Recipient | None:
    if not isinstance(item, bytes) or len(item) not in (0, RECIPIENT_BYTES):
        raise InvalidInput("a created contract has 20 bytes")
    return Recipient(item) if item else None
