"""How a shard tells the master that it has work. It repeats the report until an epoch opens.

Work is any transaction in the pool that a block could include, and what a split has left behind: entries to sweep and
rows to delete. Rows are deleted only when a block commits, so the deletion doesn't delay clients' transactions.
"""

from collections.abc import Iterable
from typing import Any, Final

from quarkparsec.chain.block import SWEPT
from quarkparsec.limits import RESEND_MS
from quarkparsec.primitives.effects import Effects
from quarkparsec.shard.shard_chain import ShardChain
from quarkparsec.shard.txpool.pool import Pool
from quarkparsec.types import Recipient
from quarkparsec.wire.epoch import Committed, HasWork, Work


class WorkReport:
    """Sends a shard's work reports to the master, and remembers the last one."""

    def __init__(self, chain: ShardChain, pool: Pool, effects: Effects[Any]) -> None:
        self._chain: Final = chain
        self._pool: Final = pool
        self._effects: Final = effects
        self._reported = Work.NONE

    def admitted(self, now_ms: int, term: int, senders: Iterable[Recipient]) -> None:
        """Send HasWork if the newly admitted transactions of `senders` are more urgent than the work
        last reported.
        """
        for sender in senders:
            if self._reported == Work.READY:
                break
            work = self._pool.work_of(sender, self._chain.root_head.base_fee)
            if work > self._reported:
                self._report(now_ms, term, work)

    def repeat(self, now_ms: int, term: int) -> None:
        """Send HasWork again if the idle shard has any work, and set a timer for the next repetition."""
        self._report(now_ms, term, self._work())

    def committed(self, now_ms: int, term: int) -> None:
        """Report that the shard has applied the root chain's head, and what work waits."""
        self._reported = self._work()
        shard_id, epoch = self._chain.state.shard_id, self._chain.root_head.epoch
        self._effects.send(Committed(shard_id, term, epoch, self._reported))
        if self._reported != Work.NONE:
            self._effects.wake_at(now_ms + RESEND_MS)

    def _work(self) -> Work:
        """Return the most urgent work that waits here: transactions in the pool, or garbage collection
        after a split.
        """
        state = self._chain.state
        if state.sweep != SWEPT:
            return Work.READY
        garbage = Work.STUCK if state.has_garbage else Work.NONE
        return max(garbage, self._pool.work(self._chain.root_head.base_fee))

    def _report(self, now_ms: int, term: int, work: Work) -> None:
        self._reported = work
        if work != Work.NONE:
            self._effects.send(HasWork(self._chain.state.shard_id, term, work))
            self._effects.wake_at(now_ms + RESEND_MS)
