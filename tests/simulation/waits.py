"""Checks that no payment starves: few epochs may pass over a payment that has its sender's next nonce.

Clients stop sending at some point, so every transaction is executed in the end. A chain that serves some clients only
when the others are idle would keep all other promises. An epoch counts as passing over a payment if it could have
included it:

- during faults, if the shards that the payment needs took part;
- once the faults are over and every process has had time to return, in any case, because the master must let shards
  with work take part.

The payment's fee cap must cover the base fee. Full blocks don't count, because other transactions came first. Calls
and creations aren't checked, because they may wait for locks.
"""

from collections import Counter
from typing import Final

from quarkparsec.chain.block import RootBlock
from quarkparsec.shard.machine import ShardMachine
from quarkparsec.shard.txpool.pooled import Pooled
from quarkparsec.types import Hash32, ShardId, shard_of
from tests.serializability.violation import require

FULL: Final = 0.75
"""The share of the gas limit at which a block counts as full. The next transaction may be a creation that doesn't
fit; those behind it wait, too."""

EPOCHS_MAX: Final = 12
"""In a correct run, hardly any payment is passed over twice: once by an epoch that had already begun."""


class Waits:
    """Counts how often each payment was passed over."""

    def __init__(self) -> None:
        self._with_its_shards: Final[Counter[Hash32]] = Counter()
        self._in_calm: Final[Counter[Hash32]] = Counter()

    def shard_at(
        self,
        shard_id: ShardId,
        machine: ShardMachine,
        root: RootBlock,
        *,
        is_calm: bool,
    ) -> None:
        """A shard has applied a root block. Count the payments that it could have included but didn't."""
        block = root.summaries[shard_id].shard_header()
        if shard_id in root.participants and block.gas_used > FULL * block.gas_limit:
            return
        for item in machine.pool:
            if not _could_be_in(item, machine, root):
                continue
            payment = item.transaction.hash
            needed = {shard_id, shard_of(item.candidate.frame_key, root.shard_count)}
            if needed <= set(root.participants):
                self._with_its_shards[payment] += 1
            if is_calm:
                self._in_calm[payment] += 1
            longest = max(self._with_its_shards[payment], self._in_calm[payment])
            require(longest <= EPOCHS_MAX, f"a payment is passed over by {longest} epochs")


def _could_be_in(item: Pooled, machine: ShardMachine, root: RootBlock) -> bool:
    transaction, runs_code = item.transaction, item.candidate.runs_code
    account = machine.shard_state.account(transaction.sender)
    is_payment = transaction.to is not None and not transaction.data and not runs_code
    is_next = account is not None and account.nonce == transaction.nonce
    is_fair = transaction.max_fee_per_gas >= root.header.base_fee
    return is_payment and is_next and is_fair and item.epoch <= root.number
