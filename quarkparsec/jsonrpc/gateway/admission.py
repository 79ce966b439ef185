"""Admission control at a gateway: backpressure on batches of transactions, the cap on fees, and refused retries.

A gateway can admit calls of contracts faster than the shards execute them. Then each block would be larger than the
last, and a wallet's transaction would wait for two very long ones. So when the next block is late, batches wait for
it at the gateway, where single transactions pass them. The shards lose nothing: their pools already have
enough for the block after that.

There is at most one pause for each block. So a chain that makes no blocks still fills its pools. Refused transactions
don't count: they cost their sender nothing, and make no block longer.
"""

from decimal import Decimal
from typing import Final

from quarkparsec.chain.transaction import Transaction
from quarkparsec.errors import Rejected
from quarkparsec.limits import (
    BACKPRESSURE_FREE_TRANSACTIONS,
    BACKPRESSURE_INTAKE_MS,
    BACKPRESSURE_PAUSE_MS,
)
from quarkparsec.operator_limits import Limits
from quarkparsec.types import Epoch, Stage

_WEI_PER_ETHER: Final = 10**18


class Backpressure:
    """Counts the batched transactions that one gateway has admitted since the last block, and pauses further
    batches.
    """

    def __init__(self) -> None:
        self._head: Epoch | None = None
        self._since_ms = 0
        self._count = 0

    def pause_ms(self, now_ms: int, head: Epoch, backlog_ms: int = 0) -> int:
        """Return how long a batch must wait, unless the child of `head` comes sooner. The master plans that block
        `backlog_ms` later than usual.
        """
        if head != self._head:
            self._head, self._since_ms, self._count = head, now_ms, 0
        paused_ms = now_ms - self._since_ms - BACKPRESSURE_INTAKE_MS - backlog_ms
        if (
            self._count >= BACKPRESSURE_FREE_TRANSACTIONS
            and 0 <= paused_ms < BACKPRESSURE_PAUSE_MS
        ):
            return BACKPRESSURE_PAUSE_MS - paused_ms
        return 0

    def accepted(self, count: int) -> None:
        """Record that the txpools have accepted `count` transactions of a batch."""
        self._count += count


def check_fee(transaction: Transaction, limits: Limits) -> None:
    """Raise Rejected, in geth's words, if `transaction` could pay more in fees than the operator's cap. This protects
    senders from their own mistakes.
    """
    if not limits.fee_ether:
        return
    fee = transaction.gas_limit * transaction.max_fee_per_gas
    if fee > Decimal(str(limits.fee_ether)) * _WEI_PER_ETHER:  # 0.3 is no exact float
        raise Rejected(
            f"tx fee ({fee / _WEI_PER_ETHER:.2f} ether) exceeds the configured cap "
            f"({limits.fee_ether:.2f} ether); {limits.cite('rpc.txfeecap')}"
        )


def may_be_from_request(stage: Stage, epoch: Epoch, head_at_request: Epoch) -> bool:
    """Return whether a transaction that is at `stage` in `epoch` may have entered a txpool through a request that
    arrived at block `head_at_request`.

    A retry after a lost answer is refused as "already known" or "nonce too low" if the first attempt got through, and
    the client must then get the hash. But a transaction of an older block is a replay, and keeps its refusal.
    """
    return stage is not Stage.REFUSED and (stage < Stage.SEALED or epoch > head_at_request)
